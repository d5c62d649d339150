/** Public API: MariaDB as an external database. */

export { mariadbServer } from "./resource.ts";
export { piecesOf } from "./statements.ts";
