/** Foreign keys of touched rows: which parent each child leans on, and what a deferred check would find at commit. */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { isSame, keysOf } from "./keys.ts";
import { type Lock, rowLock, tableLock, valueLock } from "./locks.ts";
import { isParentIndex, searchCollation } from "../statements/parent-keys.ts";
import { comparesAsIs } from "../statements/point.ts";
import { type FullRow, keyNames, rowKeyText, type Rows } from "./rows.ts";
import { columnAt, type ForeignKey, isNumeric, type Schema, type Table } from "../statements/schema.ts";
import { quoteName } from "../../../sql/tokens.ts";

export interface TouchedRow {
  readonly table: Table;
  readonly before: FullRow | null;
  readonly after: FullRow | null;
}

export interface ForeignKeyCheck {
  readonly locks: readonly Lock[];
  /** The first row that has no parent, for people; null: there is none. */
  readonly violation: string | null;
}

/** The values of the columns, or null where one is NULL (then the key refers to nothing) or there is no row. */
function valuesAt(row: FullRow | null, columns: readonly number[]): SqlValue[] | null {
  if (row === null) return null;
  const values = columns.map((at) => row[at] ?? null);
  return values.some((value) => value === null) ? null : values;
}

/** A change of type counts: in a parent of text, 3 refers to '3' and 3.0 to '3.0'. */
function changed(row: TouchedRow, columns: readonly number[]): boolean {
  const [before, after] = [row.before, row.after];
  if (before === null || after === null) return true;
  return columns.some((at) => !isSame(before[at] ?? null, after[at] ?? null));
}

/** The parent's own key values that a child's values find, by the parent's affinity and collation as SQLite compares. */
function parentValues(rows: Rows, key: ForeignKey, parent: Table, values: readonly SqlValue[]): SqlValue[] | null {
  return rows.prepare(parentQueryOf(key, parent)).get(...values) ?? null;
}

const parentQueries = new WeakMap<ForeignKey, string>();

function parentQueryOf(key: ForeignKey, parent: Table): string {
  const known = parentQueries.get(key);
  if (known !== undefined) return known;
  const names = key.parentColumns.map((name) => parent.columns[columnAt(parent, name)]?.name ?? name);
  const equal = names.map((name, part) => {
    const collation = key.collations?.[part];
    return `${quoteName(name)} = ?${collation === undefined ? "" : ` COLLATE ${collation}`}`;
  });
  const sql = `SELECT ${names.map(quoteName).join(", ")} FROM main.${quoteName(parent.name)} WHERE ${equal.join(" AND ")} LIMIT 1`;
  parentQueries.set(key, sql);
  return sql;
}

/**
 * SQLite checks immediate keys itself; deferred ones it would check at a COMMIT that never comes here.
 *
 * Children share a lock on their parent's key, whether the parent is there or not, and a child that lost its parent is
 * locked itself. So no other branch can mend or break what was found here, and nothing has to be looked at again when
 * the branch is prepared: by then other branches of its transaction may have released their locks.
 *
 * @param rows a connection that sees the rows as the branch leaves them
 */
export function checkForeignKeys(rows: Rows, schema: Schema, touched: readonly TouchedRow[]): ForeignKeyCheck {
  const locks: Lock[] = [];
  let violation: string | null = null;
  for (const row of touched) {
    for (const key of row.table.foreignKeys) {
      const values = valuesAt(row.after, key.columns);
      if (values === null || !changed(row, key.columns)) continue;
      const parent = schema.tables.get(key.parent);
      const found = parent === undefined ? null : parentValues(rows, key, parent, values);
      if (found === null) violation ??= describeOrphan(row.table, key, values);
      if (parent !== undefined)
        locks.push(...(found === null ? missingParentLock(key, parent, values) : parentLock(key, parent, found)));
    }
    for (const key of row.table.referencedBy) {
      const orphan = orphanOf(rows, schema, row, key);
      if (orphan === null) continue;
      violation ??= describeOrphan(orphan.table, key, orphan.values);
      locks.push(orphan.lock);
    }
  }
  return { locks, violation };
}

function parentLock(key: ForeignKey, parent: Table, found: readonly SqlValue[]): Lock[] {
  const index = parent.unique.find((each) => isParentIndex(key, parent, each));
  if (index === undefined) return [tableLock(parent.id, "read")];
  const ordered = index.columns.map(
    (at) => found[key.parentColumns.indexOf(parent.columns[at]?.name.toLowerCase() ?? "")] ?? null,
  );
  return [valueLock(parent.id, index.name, keysOf(ordered, index.collations), "share")];
}

/** The parent's columns may convert the child's values before they compare them, by SQLite's own rules: then the whole table is locked. */
function missingParentLock(key: ForeignKey, parent: Table, values: readonly SqlValue[]): Lock[] {
  const isPlain = key.parentColumns.every((name, part) => {
    const column = parent.columns[columnAt(parent, name)];
    return column !== undefined && comparesAsIs(values[part] ?? null, column.affinity);
  });
  return isPlain ? parentLock(key, parent, values) : [tableLock(parent.id, "read")];
}

/**
 * A condition that finds every child of the parent with these key values, and perhaps other rows. The parent's affinity
 * and collation decide what refers to it: '03' refers to the integer 3, and 'Ann' to 'ann' under NOCASE. An index of the
 * child serves the condition wherever it serves SQLite's own search.
 */
export function childrenOf(
  key: ForeignKey,
  parent: Table,
  child: Table,
  values: readonly SqlValue[],
): { readonly condition: string; readonly parameters: readonly SqlValue[] } {
  const parts = key.columns.map((at, part): [string, ...SqlValue[]] => {
    const [from, to] = [child.columns[at], parent.columns[columnAt(parent, key.parentColumns[part] ?? "")]];
    const value = values[part] ?? null;
    const name = quoteName(from?.name ?? "");
    // A comparison with a numeric CAST converts the column's texts.
    if (typeof value === "number" || typeof value === "bigint")
      return [isNumeric(to) && !isNumeric(from) ? `${name} = CAST(? AS NUMERIC)` : `${name} = ?`, value];
    const collated = `${name} COLLATE ${searchCollation(key, parent, part)}`;
    const mayBeNumber =
      to?.affinity === "text" &&
      from?.affinity === "blob" &&
      typeof value === "string" &&
      /^-?\d[\d.e+-]* *$/i.test(value);
    return mayBeNumber ? [`${collated} IN (?, CAST(? AS NUMERIC))`, value, value] : [`${collated} = ?`, value];
  });
  return { condition: parts.map(([sql]) => sql).join(" AND "), parameters: parts.flatMap(([, ...given]) => given) };
}

interface Orphan {
  readonly table: Table;
  readonly values: readonly SqlValue[];
  readonly lock: Lock;
}

/** A child whose parent key is gone; null: there is none. One is enough: while it is locked, only its own branch can mend the key. */
function orphanOf(rows: Rows, schema: Schema, row: TouchedRow, key: ForeignKey): Orphan | null {
  const columns = key.parentColumns.map((name) => columnAt(row.table, name));
  const old = valuesAt(row.before, columns);
  const child = schema.tables.get(key.child);
  if (old === null || child === undefined || !changed(row, columns)) return null;
  if (parentValues(rows, key, row.table, old) !== null) return null;
  const names = key.columns.map((at) => child.columns[at]?.name ?? "");
  const list = [...names, ...keyNames(child)].map(quoteName).join(", ");
  const each = names.map((name) => `${quoteName(name)} COLLATE BINARY, typeof(${quoteName(name)})`).join(", ");
  const { condition, parameters } = childrenOf(key, row.table, child, old);
  const candidates = rows
    .prepare(`SELECT ${list} FROM main.${quoteName(child.name)} WHERE ${condition} GROUP BY ${each}`)
    .all(...parameters)
    .map((found) => ({ values: found.slice(0, names.length), rowKey: found.slice(names.length) }));
  const orphan = candidates.find(({ values }) => parentValues(rows, key, row.table, values) === null);
  if (orphan === undefined) return null;
  const { values, rowKey } = orphan;
  return { table: child, values, lock: rowLock(child.id, rowKeyText(child, rowKey), "share") };
}

function describeOrphan(child: Table, key: ForeignKey, values: readonly SqlValue[]): string {
  const names = key.columns.map((at) => child.columns[at]?.name ?? "").join(", ");
  return `FOREIGN KEY constraint failed: no row of ${key.parent} for ${child.name}(${names}) = (${values.map(String).join(", ")})`;
}
