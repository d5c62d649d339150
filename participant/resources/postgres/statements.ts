/** Callers' statements for PostgreSQL. */

import type { SqlOperation } from "../../../runtime/values/index.ts";
import type { CallerStatement } from "../external/sql-server.ts";
import { isSqlWord, remembered, withPlaceholders, type SqlPiece } from "../external/sql-text.ts";
import { isList, Refusal } from "../sqlite/index.ts";

const PIECE = new RegExp(
  [
    String.raw`--[^\n\r]*`,
    String.raw`[eE]'(?:[^'\\]|\\[^]|'')*'?`,
    String.raw`'[^']*'?|"[^"]*"?|::`,
    String.raw`(?<tag>\$(?:[A-Za-z_]\w*)?\$)[^]*?(?:\k<tag>|$)`,
    String.raw`(?<comment>/\*)`,
    // The colon of a slice, as in list[1:n], follows a word or a number.
    String.raw`(?<piece>[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*|\$\d+|\?|(?<!\w):[A-Za-z_]\w*)`,
  ].join("|"),
  "g",
);

export function piecesOf(sql: string): SqlPiece[] {
  const pieces: SqlPiece[] = [];
  PIECE.lastIndex = 0;
  for (let match = PIECE.exec(sql); match !== null; match = PIECE.exec(sql))
    if (match.groups?.["comment"] !== undefined) PIECE.lastIndex = endOfComment(sql, PIECE.lastIndex);
    else if (match.groups?.["piece"] !== undefined) pieces.push({ text: match[0], start: match.index });
  return pieces;
}

/** Comments nest. */
function endOfComment(sql: string, from: number): number {
  let [at, depth] = [from, 1];
  while (depth > 0 && at < sql.length) {
    const step = sql.startsWith("/*", at) ? 1 : sql.startsWith("*/", at) ? -1 : 0;
    depth += step;
    at += step === 0 ? 1 : 2;
  }
  return at;
}

/** These would end the branch, outlast it in the session, or need a stream. The server runs one statement of a text only. */
const REFUSED =
  /^(ABORT|BEGIN|COMMIT|COPY|DEALLOCATE|DECLARE|DISCARD|END|EXECUTE|LISTEN|PREPARE|RELEASE|RESET|ROLLBACK|SAVEPOINT|START|SET(?! LOCAL$| CONSTRAINTS$)) /;
/** The protocol counts parameters in 16 bits. */
const MOST_VALUES = 65_535;

const recentPieces = remembered(piecesOf);

export function translate(operation: Pick<SqlOperation, "statement" | "parameters">): CallerStatement {
  const { statement, parameters } = operation;
  const pieces = recentPieces(statement);
  const [verb = "", second = ""] = pieces
    .values()
    .filter(isSqlWord)
    .map(({ text }) => text.toUpperCase());
  if (verb === "" || statement.includes("\0"))
    throw new Refusal("STATEMENT_FAILED", "The statement is empty, or has a NUL character.");
  if (REFUSED.test(`${verb} ${second}`))
    throw new Refusal(
      "STATEMENT_REFUSED",
      `${verb} is not allowed in a branch: the participant begins and ends the transaction, and other transactions use the same session.${verb === "SET" ? " Use SET LOCAL." : ""}`,
    );
  // Beside $1, or without values, a question mark is an operator of jsonb.
  const isNative = isList(parameters) && (parameters.length === 0 || pieces.some(({ text }) => text.startsWith("$")));
  const bound = isNative
    ? { text: statement, values: parameters }
    : withPlaceholders(operation, pieces, (number) => ` $${number} `);
  if (bound.values.length > MOST_VALUES)
    throw new Refusal("LIMIT_EXCEEDED", `A statement has at most ${MOST_VALUES} parameters.`);
  // A plan that is kept converts its parameters to the old type of a column after ALTER TABLE, and so stores wrong values.
  return { ...bound, verb, isReused: false, changesSession: /advisory_lock/i.test(statement) };
}
