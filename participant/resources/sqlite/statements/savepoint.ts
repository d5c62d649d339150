/** SAVEPOINT, RELEASE and ROLLBACK TO, by SQLite's grammar. SQLite never sees them (prepare/savepoints.ts). */

import { isSymbol, isWord, nameOf, tokensOf } from "../../../sql/tokens.ts";

export interface SavepointStatement {
  readonly verb: "savepoint" | "release" | "rollback";
  /** In lower case. */
  readonly name: string;
}

/** @returns null for any other text, which `parseStatement` judges */
export function parseSavepoint(sql: string): SavepointStatement | null {
  if (!/SAVEPOINT|RELEASE|ROLLBACK/i.test(sql) || sql.includes("\0")) return null;
  const tokens = tokensOf(sql);
  while (isSymbol(tokens.at(-1), ";")) tokens.pop();
  const last = tokens.pop();
  const name = last?.kind === "string" ? last.value.toLowerCase() : nameOf(last);
  if (name === null || isWord(last, "SAVEPOINT") || tokens.some(({ kind }) => kind !== "word")) return null;
  const words = tokens.map(({ value }) => value).join(" ");
  if (words === "SAVEPOINT") return { verb: "savepoint", name };
  if (/^RELEASE( SAVEPOINT)?$/.test(words)) return { verb: "release", name };
  return /^ROLLBACK( TRANSACTION)? TO( SAVEPOINT)?$/.test(words) ? { verb: "rollback", name } : null;
}
