/**
 * The comparisons that every row of a WHERE or an ON meets. None of them holds for NULL. A term that is not understood
 * completely is left out, which only widens a lock.
 */

import SqliteDatabase from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { columnNameOf, isSymbol, isWord, nameOf, type Token } from "../../../sql/tokens.ts";
import { isQuery } from "./blocks.ts";
import { isComma, type Nested, splitAt } from "./nesting.ts";
import { type Bound, indexOfParameter } from "./parameters.ts";

export type Sign = "=" | "<" | "<=" | ">" | ">=";

/** A value that the text holds, or the place of one among the parameters. */
export type Operand = { readonly parameter: number } | { readonly value: SqlValue };

/** `c`, `t.c` or `main.t.c`, in lower case. */
export interface ColumnName {
  readonly qualifier: string | null;
  readonly name: string;
  /** The name as written. */
  readonly text: string;
}

export interface ColumnComparison {
  readonly column: ColumnName;
  readonly sign: Sign;
  /** The comparison holds for one of these, or with that other column. */
  readonly to: readonly Operand[] | ColumnName;
}

const MIRRORED = { "=": "=", "==": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<=" } as const;

/** @param statement all tokens of the statement, which number its parameters */
export function comparisonsIn(predicate: readonly Nested[], statement: readonly Token[]): ColumnComparison[] {
  return termsOf(predicate).flatMap((term) => {
    const [first] = term;
    if (term.length > 1 || first?.inner === undefined) return comparisonsOf(term, statement);
    return isQuery(first) ? [] : comparisonsIn(first.inner, statement);
  });
}

function termsOf(predicate: readonly Nested[]): Nested[][] {
  if (predicate.some((token) => isWord(token, "OR"))) return [];
  let openBetweens = 0;
  const terms = splitAt(predicate, (token) => {
    if (isWord(token, "BETWEEN")) openBetweens += 1;
    if (!isWord(token, "AND")) return false;
    if (openBetweens === 0) return true;
    openBetweens -= 1;
    return false;
  });
  // A column may be named `end`, so a CASE has no certain end.
  const firstCase = terms.findIndex((term) => term.some((token) => isWord(token, "CASE")));
  return firstCase === -1 ? terms : terms.slice(0, firstCase);
}

function comparisonsOf(term: readonly Nested[], statement: readonly Token[]): ColumnComparison[] {
  const at = term.findIndex((token) => isWord(token, "IN", "BETWEEN") || Object.hasOwn(MIRRORED, token.text));
  const operator = term[at];
  if (operator === undefined) return [];
  const left = term.slice(0, at);
  const right = term.slice(at + 1);
  const compare = (side: readonly Nested[], sign: Sign, others: readonly (readonly Nested[])[]): ColumnComparison[] => {
    const column = columnOf(side);
    const operands = others.map((other) => operandOf(statement, other));
    return column !== null && operands.every((operand) => operand !== null) ? [{ column, sign, to: operands }] : [];
  };
  if (isWord(operator, "IN"))
    return right.length === 1 ? compare(left, "=", splitAt(right[0]?.inner ?? [], isComma)) : [];
  if (isWord(operator, "BETWEEN")) {
    const and = right.findIndex((token) => isWord(token, "AND"));
    const bounds = [...compare(left, ">=", [right.slice(0, and)]), ...compare(left, "<=", [right.slice(and + 1)])];
    // More after the upper bound, as in `… AND 9 IS FALSE`, would also turn the lower bound around.
    return bounds.length === 2 ? bounds : [];
  }
  const mirrored = MIRRORED[operator.text as keyof typeof MIRRORED];
  const sign = MIRRORED[mirrored];
  const leftColumn = columnOf(left);
  const rightColumn = columnOf(right);
  if (leftColumn === null || rightColumn === null)
    return [...compare(left, sign, [right]), ...compare(right, mirrored, [left])];
  return [
    { column: leftColumn, sign, to: rightColumn },
    { column: rightColumn, sign: mirrored, to: leftColumn },
  ];
}

function columnOf(tokens: readonly Nested[]): ColumnName | null {
  const [first] = tokens;
  if (tokens.length === 1 && first?.inner !== undefined) return columnOf(first.inner);
  const name = nameOf(tokens.at(-1));
  const isPath = tokens.every((token, at) => (at % 2 === 0 ? columnNameOf(token) !== null : isSymbol(token, ".")));
  return name === null || !isPath
    ? null
    : { qualifier: nameOf(tokens.at(-3)), name, text: tokens.at(-1)?.text ?? name };
}

/** @param operand tokens of the statement @returns null where they are more than a value */
export function operandOf(statement: readonly Token[], operand: readonly Token[]): Operand | null {
  const [first, second] = operand;
  if (first === undefined || operand.length > 2) return null;
  if (second !== undefined) {
    const value = isSymbol(first, "-") && second.kind === "number" ? numberOf(second.value) : undefined;
    return value === undefined ? null : { value: -value };
  }
  if (first.kind === "parameter") return { parameter: indexOfParameter(statement, first) };
  if (first.kind === "string") return { value: first.value };
  if (first.kind === "blob") return { value: Buffer.from(first.value, "hex") };
  const value = first.kind === "number" ? numberOf(first.value) : undefined;
  return value === undefined ? null : { value };
}

function numberOf(text: string): bigint | number | undefined {
  if (/^\d{1,18}$/.test(text)) return BigInt(text);
  // Hexadecimal, separators and what overflows are left to SQLite.
  return /^[\d.]+(?:[eE][+-]?\d+)?$/.test(text) && /[.eE]/.test(text) ? realOf(text) : undefined;
}

let toReal: SqliteDatabase.Statement<[string], number> | undefined;

/** SQLite may round digits to another real than JavaScript does. */
function realOf(digits: string): number | undefined {
  toReal ??= new SqliteDatabase(":memory:").prepare<[string], number>("SELECT CAST(? AS REAL)").pluck();
  return toReal.get(digits);
}

export function valueOf(operand: Operand, bound: Bound): SqlValue {
  return "value" in operand ? operand.value : (bound.values[operand.parameter] ?? null);
}
