/** The values that SQLite would store for a planned statement, as far as they need no conversion that only SQLite can do. */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { Refusal } from "../../../sql/refusal.ts";
import type { FullRow, RowKey } from "../rows/rows.ts";
import { valueOf } from "../statements/comparisons.ts";
import type { Bound } from "../statements/parameters.ts";
import type { NewValue } from "../statements/plan.ts";
import type { Column, Table } from "../statements/schema.ts";

/** Thrown where a statement can't be planned. The planner catches it. */
export const beyond = new Refusal("STATEMENT_FAILED", "to be tried out");

/** Longer values and rows are SQLite's to refuse. */
const MOST_BYTES = 1024 * 1024;

/** The row's columns; a table with generated ones is never planned, so that this is its image too. */
export function imageIn(table: Table, row: readonly SqlValue[]): FullRow {
  const image = row.length === table.columns.length ? row : row.slice(0, table.columns.length);
  checkImage(image);
  return image;
}

export function keyIn(table: Table, row: readonly SqlValue[]): RowKey {
  if (table.rowid === null) return table.key.map((at) => row[at] ?? null);
  return [row[table.rowidColumn ?? table.columns.length] ?? null];
}

/** Rows with text that may not be UTF-8, or too large, can't be planned: their statements are tried out. */
export function checkImage(image: FullRow): void {
  let bytes = 0;
  for (const value of image) {
    if (typeof value === "string" && value.includes("\uFFFD")) throw beyond;
    if (typeof value === "string" || value instanceof Uint8Array) bytes += value.length;
  }
  if (bytes > MOST_BYTES) throw beyond;
}

/** @param row what the planned SELECT found: columns, the rowid where it is none of them, the values that it computed */
export function withSets(
  table: Table,
  before: FullRow,
  sets: readonly NewValue[],
  row: readonly SqlValue[],
  bound: Bound,
): FullRow {
  const after = [...before];
  let computed = table.columns.length + (table.rowid !== null && table.rowidColumn === null ? 1 : 0);
  for (const { column, operand } of sets) {
    const value = operand === null ? row[computed++] : lasting(valueOf(operand, bound));
    after[column] = asStored(table.columns[column], value ?? null);
  }
  checkImage(after);
  return after;
}

/** What the work's bytes lend is not kept. */
export function lasting(value: SqlValue): SqlValue {
  return value instanceof Uint8Array ? Buffer.from(value) : value;
}

function isOfType(value: SqlValue, strictType: string): boolean {
  if (typeof value === "bigint") return strictType.startsWith("INT") || strictType === "REAL";
  if (typeof value === "number") return strictType === "REAL";
  return strictType === (typeof value === "string" ? "TEXT" : "BLOB");
}

/** What the column would hold, where that takes no conversion which is SQLite's to do. @throws beyond */
export function asStored(column: Column | undefined, value: SqlValue): SqlValue {
  if (column === undefined) throw beyond;
  const { affinity, strictType } = column;
  if (value === null) {
    if (column.notNull) throw beyond;
    return null;
  }
  if (strictType !== null && !isOfType(value, strictType)) throw beyond;
  if (value instanceof Uint8Array) return value;
  if (typeof value === "bigint") {
    if (affinity === "text") throw beyond;
    return affinity === "real" ? Number(value) : value;
  }
  if (typeof value === "string") {
    if (affinity !== "text" && affinity !== "blob") throw beyond;
    return value;
  }
  if (Number.isNaN(value) || Object.is(value, -0) || affinity === "text") throw beyond;
  // 5.0 becomes 5 there.
  if ((affinity === "integer" || affinity === "numeric") && Number.isInteger(value)) throw beyond;
  return value;
}
