/** Public API: MariaDB as an external database. */

export { mariadbServer } from "./resource.ts";
