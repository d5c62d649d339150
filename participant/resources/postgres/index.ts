/** Public API: PostgreSQL as an external database. */

export { postgresServer } from "./resource.ts";
export { piecesOf } from "./statements.ts";
