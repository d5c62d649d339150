/** Public API: PostgreSQL as an external database. */

export { postgresServer } from "./server.ts";
export { piecesOf } from "./statements.ts";
