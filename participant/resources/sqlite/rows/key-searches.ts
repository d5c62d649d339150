/** The searches that SQLite makes by itself when it writes a row: for equal unique values, for parents and for children. */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { affinityClassOf, conditionOn, rowidColumnOf, type Search } from "../statements/conditions.ts";
import { searchCollation } from "../statements/parent-keys.ts";
import { columnAt, type ForeignKey, type Schema, type Table, type UniqueIndex } from "../statements/schema.ts";
import { isSame } from "./keys.ts";

/** A row's values by column; undefined: the value is not known. */
export type PartialRow = readonly (SqlValue | undefined)[];

/** One write of one row. */
export interface RowStep {
  readonly before: PartialRow | null;
  readonly after: PartialRow | null;
}

/** The stored columns that these searches need of a row. */
export function keyColumnsOf(table: Table): number[] {
  const columns = new Set([
    ...table.unique.flatMap((index) => index.inputs),
    ...table.foreignKeys.flatMap((key) => key.columns),
  ]);
  return table.stored.filter((column) => columns.has(column));
}

export function searchesOfStep(schema: Schema, table: Table, step: RowStep): Search[] {
  const { before, after } = step;
  const searches: Search[] = [];
  if (after !== null) {
    for (const index of table.unique) if (changesAny(step, index.inputs)) searches.push(equalIn(table, index, after));
    for (const key of table.foreignKeys)
      if (changesAny(step, key.columns)) searches.push(...parentsOf(schema, key, (column) => valuesAt(after, column)));
  }
  if (before !== null)
    for (const key of table.referencedBy) {
      const columns = key.parentColumns.map((name) => columnAt(table, name));
      if (changesAny(step, columns)) searches.push(...childrenOf(schema, table, key, columns, before));
    }
  return searches;
}

/** The rows that may be in the way of a row which an INSERT tries. @param rowid null: the table has none */
export function searchesOfInsert(table: Table, rowid: SqlValue, row: PartialRow): Search[] {
  // REPLACE puts the default in place of such a NULL.
  const known = row.map((value, at) => (value === null && table.columns[at]?.notNull === true ? undefined : value));
  const indexes = table.unique.filter(({ name }) => name !== "rowid");
  // SQLite has not chosen an automatic rowid yet.
  if (rowid === -1n && table.rowidColumn !== null) known[table.rowidColumn] = undefined;
  return [
    { table, conditions: conditionOn(table, rowidColumnOf(table), "=", [rowid]) },
    ...indexes.map((index) => equalIn(table, index, known)),
  ];
}

/** @param valuesOf gives the values that a column of the child may have; undefined: any */
export function parentsOf(
  schema: Schema,
  key: ForeignKey,
  valuesOf: (column: number) => readonly SqlValue[] | undefined,
): Search[] {
  const table = schema.tables.get(key.parent);
  if (table === undefined) return [];
  const conditions = key.columns.flatMap((column, part) => {
    const values = valuesOf(column);
    const at = columnAt(table, key.parentColumns[part] ?? "");
    return values === undefined || at === -1 ? [] : conditionOn(table, at, "=", values, key.collations?.[part]);
  });
  return [{ table, conditions }];
}

function childrenOf(
  schema: Schema,
  parent: Table,
  key: ForeignKey,
  columns: readonly number[],
  row: PartialRow,
): Search[] {
  const table = schema.tables.get(key.child);
  if (table === undefined) return [];
  const conditions = key.columns.flatMap((column, part) => {
    const at = columns[part] ?? -1;
    const values = affinityClassOf(table, column) === affinityClassOf(parent, at) ? valuesAt(row, at) : undefined;
    return values === undefined ? [] : conditionOn(table, column, "=", values, searchCollation(key, parent, part));
  });
  return [{ table, conditions }];
}

export function equalIn(table: Table, { columns, collations }: UniqueIndex, row: PartialRow): Search {
  const conditions = columns.flatMap((column, part) => {
    const values = valuesAt(row, column);
    return values === undefined ? [] : conditionOn(table, column, "=", values, collations[part]);
  });
  return { table, conditions };
}

function valuesAt(row: PartialRow, column: number): SqlValue[] | undefined {
  const value = row[column];
  return value === undefined ? undefined : [value];
}

export function changesAny({ before, after }: RowStep, columns: readonly number[]): boolean {
  if (before === null || after === null) return true;
  return columns.some((at) => before[at] === undefined || !isSame(before[at], after[at] ?? null));
}
