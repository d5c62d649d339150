/** Tells an UPDATE that stores values of the application from one that computes them from the row. */

import { isSymbol, isWord, listAt, nameOf, type Token } from "./tokens.ts";

const CLAUSES = ["FROM", "WHERE", "RETURNING", "ORDER", "LIMIT"];
const CHANGE_TIME_COLUMN = /^(last_?|date_?)?(updated?|modified)_?(at|on|date|time)?$/;
const OPERATORS = new Set(["+", "-", "*", "/", "%", "|", "||", "&", "#", "^"]);
/** Before a parenthesis, these words only choose or convert a value. */
const CHOOSING = "COALESCE IFNULL NULLIF IF CAST WHEN THEN ELSE IN AND OR VALUES VALUE".split(" ");

/** @param from the index of the token after SET @returns the assignments, and the index of the token after them */
export function assignmentsAt(tokens: readonly Token[], from: number): ReturnType<typeof listAt> {
  return listAt(tokens, from, (at) => {
    if (isWord(tokens[at - 1], "DISTINCT")) return false;
    const isNextArmOfMerge = [tokens[at + 1], tokens[at + 2]].some((token) => isWord(token, "MATCHED"));
    return (
      isWord(tokens[at], ...CLAUSES) || isSymbol(tokens[at], ";") || (isWord(tokens[at], "WHEN") && isNextArmOfMerge)
    );
  });
}

/**
 * One stored value is enough, also beside a relative one. The time of the last change does not count, since ORMs
 * add it to `free = free - 1`.
 *
 * @param proposed the name under which an upsert knows the row that it has tried to insert
 */
export function isOverwrite(assignments: readonly (readonly Token[])[], proposed: string): boolean {
  return assignments.some((assignment) => {
    const sign = assignment.findIndex((token) => isSymbol(token, "="));
    const columns = new Set(
      assignment
        .slice(0, sign)
        .flatMap((token, at) => (isSymbol(assignment[at + 1], ".") ? [] : (nameOf(token) ?? []))),
    );
    const value = assignment.slice(sign + 1);
    const isRelative =
      computes(value) && value.some((token, at) => columns.has(nameOf(token) ?? "") && isOldValue(value, at, proposed));
    return !isRelative && value.some(isData) && !columns.values().every((column) => CHANGE_TIME_COLUMN.test(column));
  });
}

/** `note = coalesce($1, note)` and `free = given.free` name their column too, and compute nothing from it. */
function computes(value: readonly Token[]): boolean {
  return value.some((token, at) =>
    token.kind === "symbol" ? OPERATORS.has(token.value) : isSymbol(value[at + 1], "(") && !isWord(token, ...CHOOSING),
  );
}

function isOldValue(value: readonly Token[], at: number, proposed: string): boolean {
  const isQualified = isSymbol(value[at - 1], ".");
  const [before, after] = [value[at - (isQualified ? 3 : 1)], value[at + 1]];
  const isProposed = isQualified
    ? nameOf(value[at - 2]) === proposed
    : isWord(value[at - 2], "VALUES", "VALUE") && isSymbol(before, "(");
  // A type, a function or a table may have the column's name.
  const isOtherName = isSymbol(before, "::") || isWord(before, "AS") || isSymbol(after, "(") || isSymbol(after, ".");
  // ORMs write several rows back at once, as CASE WHEN id = 1 THEN 5 ELSE free END.
  const isUnchanged = isWord(before, "ELSE") && isWord(after, "END");
  return !isProposed && !isOtherName && !isUnchanged;
}

function isData(token: Token): boolean {
  const name = nameOf(token);
  // A qualified name may stand for a list of values that the statement joins.
  if (name === null) return token.kind !== "symbol" || token.value === ".";
  return isWord(token, "TRUE", "FALSE", "NULL", "VALUES", "VALUE");
}
