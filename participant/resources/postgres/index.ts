/** Public API: PostgreSQL as an external database. */

export { postgresServer } from "./resource.ts";
