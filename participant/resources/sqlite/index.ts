/** Public API: the SQLite resource manager. */

export { skipWhatWasUsed, SqliteTables, type EndedBranch } from "./own-tables.ts";
export { removeGuards } from "./rows/guard-triggers.ts";
export { QueryProcesses } from "./query-processes.ts";
export { tokensOf } from "./statements/tokens.ts";
export { StatementWatch } from "./statement-watch.ts";
export { openSqliteResource, type SqliteResource, type SqliteResourceOptions } from "./resource.ts";
