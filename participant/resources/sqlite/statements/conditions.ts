/** A search: the rows of a table that meet some conditions, whether they are there or not. */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import type { Sign } from "./comparisons.ts";
import type { Affinity, Collation, Table } from "./schema.ts";

/** Stands for the position of a rowid that is no column. */
export const ROWID = -1;

export interface Condition {
  /** The position among the table's columns, or `ROWID`. The column is not generated. */
  readonly column: number;
  readonly sign: Sign;
  /** The condition holds for any of these. SQLite would convert none of them. */
  readonly values: readonly NonNullable<SqlValue>[];
  readonly collation: Collation;
}

export interface Search {
  readonly table: Table;
  /** Without any, the search has the whole table. */
  readonly conditions: readonly Condition[];
}

export function rowidColumnOf(table: Table): number {
  return table.rowidColumn ?? ROWID;
}

function affinityAt(table: Table, column: number): Affinity {
  return table.columns[column]?.affinity ?? "integer";
}

export function collationAt(table: Table, column: number): Collation | null {
  return column === ROWID ? "BINARY" : (table.columns[column]?.collation ?? null);
}

/** SQLite compares two columns of one class without converting either. */
export function affinityClassOf(table: Table, column: number): "text" | "blob" | "numeric" {
  const affinity = affinityAt(table, column);
  return affinity === "text" || affinity === "blob" ? affinity : "numeric";
}

/** @returns no condition where only SQLite can tell which rows meet it */
export function conditionOn(
  table: Table,
  column: number,
  sign: Sign,
  given: readonly SqlValue[],
  collation = collationAt(table, column),
): Condition[] {
  if (collation === null || table.columns[column]?.generated === true) return [];
  const values: NonNullable<SqlValue>[] = [];
  for (const each of given) {
    if (each === null) continue;
    const value = asCompared(each, affinityAt(table, column));
    if (value === null) return [];
    // The bytes of a request are only lent.
    values.push(value instanceof Uint8Array ? Buffer.from(value) : value);
  }
  return [{ column, sign, values, collation }];
}

const PLAIN_INTEGER = /^-?\d{1,18}$/;
const MAY_BE_NUMBER = /^\s*[+-]?[\d.]+(e[+-]?\d*)?\s*$|\0/i;

/** The value that a column of this affinity is compared with. @returns null: it is NULL, or its conversion is SQLite's to do */
export function asCompared(value: SqlValue, affinity: Affinity): SqlValue {
  if (typeof value === "object") return value;
  if (typeof value === "string") {
    // The driver stores and reads broken text as other characters.
    if (value.includes("\uFFFD") || !value.isWellFormed()) return null;
    if (affinity === "text" || affinity === "blob" || !MAY_BE_NUMBER.test(value)) return value;
    return PLAIN_INTEGER.test(value) ? asCompared(BigInt(value), affinity) : null;
  }
  if (affinity === "text") return typeof value === "bigint" ? String(value) : null;
  // better-sqlite3 binds every number as REAL.
  if (typeof value === "number")
    return Number.isSafeInteger(value) ? BigInt(value) : Number.isNaN(value) ? null : value;
  return affinity === "real" && !Number.isSafeInteger(Number(value)) ? null : value;
}
