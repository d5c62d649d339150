/** Callers' statements for MariaDB and MySQL. */

import type { SqlOperation } from "../../../runtime/values/index.ts";
import type { CallerStatement } from "../external/sql-server.ts";
import { isSqlWord, remembered, withPlaceholders, type SqlPiece } from "../external/sql-text.ts";
import { Refusal } from "../sqlite/index.ts";

const PIECE = new RegExp(
  [
    // The server runs what stands in a comment that begins with an exclamation mark.
    String.raw`(?<piece>/\*M?!|[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*|[?@]|:[A-Za-z_]\w*)`,
    String.raw`(?:--(?=[\0- \x7f])|#)[^\n]*|/\*[^]*?(?:\*/|$)`,
    String.raw`'(?:[^'\\]|\\[^])*'?|"(?:[^"\\]|\\[^])*"?|\x60[^\x60]*\x60?`,
  ].join("|"),
  "g",
);

export function piecesOf(sql: string): SqlPiece[] {
  return [...sql.matchAll(PIECE)]
    .filter(({ groups }) => groups?.["piece"] !== undefined)
    .map((match) => ({ text: match[0], start: match.index }));
}

/** Other statements commit by themselves, could end the branch, or change the session. */
const VERBS = ["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "VALUES", "CALL", "SHOW"];

const recentPieces = remembered(piecesOf);

export function translate(operation: Pick<SqlOperation, "statement" | "parameters">): CallerStatement {
  const pieces = recentPieces(operation.statement);
  const [first] = pieces;
  const verb = first !== undefined && isSqlWord(first) ? first.text.toUpperCase() : "";
  if (!VERBS.includes(verb))
    throw new Refusal(
      "STATEMENT_REFUSED",
      `A statement of a branch begins with one of ${VERBS.join(", ")}: MariaDB can't prepare others. Change tables outside of nemcon.`,
    );
  const changesSession = pieces.some(({ text }) => /^(@|GET_LOCK)$/i.test(text));
  return { ...withPlaceholders(operation, pieces, () => "?"), verb, isReused: true, changesSession };
}
