/** Public API: MariaDB as an external database. */

export { mariadbServer } from "./server.ts";
export { piecesOf } from "./statements.ts";
