/** SAVEPOINT, RELEASE and ROLLBACK TO, by SQLite's grammar. SQLite never sees them (prepare/savepoints.ts). */

import { factsOf, sqlite } from "../../../../runtime/databases/sql/index.ts";

export interface SavepointStatement {
  readonly verb: "savepoint" | "release" | "rollback";
  /** In lower case. */
  readonly name: string;
}

/** @returns null for any other text, which `parseStatement` judges */
export function parseSavepoint(sql: string): SavepointStatement | null {
  // Most statements are none, and need not be read.
  if (!/SAVEPOINT|RELEASE|ROLLBACK/i.test(sql) || sql.includes("\0")) return null;
  const { action, name = null } = factsOf(sql, sqlite).savepoint ?? {};
  return action === undefined || name === null ? null : { verb: action === "set" ? "savepoint" : action, name };
}
