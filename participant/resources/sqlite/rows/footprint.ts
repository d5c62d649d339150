/** The locks of a branch's changes: its rows, the unique values that come and go, the tables. */

import { isSameImage } from "./images.ts";
import { changesAny } from "./key-searches.ts";
import { keysOf } from "./keys.ts";
import { type Lock, rowLock, tableLock, valueLock } from "./locks.ts";
import type { Point } from "../statements/point.ts";
import type { TouchedRow } from "./foreign-keys.ts";
import type { RowChange } from "./redo.ts";
import { equals, type FullRow, imageOf, keyNames, type RowKey, rowKeyText, type Rows } from "./rows.ts";
import type { Table, UniqueIndex } from "../statements/schema.ts";
import { quoteName } from "../../../sql/tokens.ts";
import { PRESENT } from "./read-set.ts";

export interface ChangedRow extends TouchedRow {
  readonly key: RowKey;
  /** Whether a row has come to this key, which may have had another one. */
  readonly isReplaced?: boolean;
  /** Its row's lock, among those given to `effectOf`: made stronger rather than doubled. */
  readonly looked?: { mode: Lock["mode"] };
}

/** What the rows that a call touched leave of it: changes for the redo, and locks. */
export interface Footprint {
  readonly rows: RowChange[];
  readonly signatures: ReadonlyMap<string, string>;
  readonly locks: Lock[];
}

/**
 * @param changes rows as they are committed and as they would become
 * @param locks what was locked for other reasons; more is added
 */
export function effectOf(changes: readonly ChangedRow[], locks: Lock[]): Footprint {
  const rows: RowChange[] = [];
  let signatures: ReadonlyMap<string, string> = NONE;
  const effective: [ChangedRow, RowChange][] = [];
  for (const change of changes) {
    const { table, key } = change;
    const before = change.before === null ? null : imageOf(table, change.before);
    const after = change.after === null ? null : imageOf(table, change.after);
    if (!isSameImage(before, after)) {
      const images = { table: table.id, key, before, after };
      const row: RowChange =
        change.isReplaced === true && before !== null && after !== null ? { ...images, isReplaced: true } : images;
      rows.push(row);
      if (signatures === NONE) signatures = signatureOf(table);
      else if (!signatures.has(table.id)) signatures = new Map([...signatures, [table.id, table.signature]]);
      effective.push([change, row]);
    } else if (change.looked === undefined) locks.push(rowLock(table.id, rowKeyText(table, key), "share"));
  }
  for (const [change, row] of effective) addLocks(locks, change, row);
  return { rows, signatures, locks };
}

const NONE: ReadonlyMap<string, string> = new Map();
const signatureMaps = new WeakMap<Table, ReadonlyMap<string, string>>();

/** Most branches change one table: they share this. */
function signatureOf(table: Table): ReadonlyMap<string, string> {
  const known = signatureMaps.get(table) ?? new Map([[table.id, table.signature]]);
  signatureMaps.set(table, known);
  return known;
}

function addLocks(locks: Lock[], { table, key, before, after, looked }: ChangedRow, row: RowChange): void {
  const mode = after === null ? "free" : "own";
  locks.push(tableLock(table.id, "change", [{ table, row }]));
  if (looked === undefined) locks.push(rowLock(table.id, rowKeyText(table, key), mode, row.before));
  else looked.mode = mode;
  for (const index of table.unique) addLocksOfIndex(locks, table, index, before, after);
}

function addLocksOfIndex(
  locks: Lock[],
  table: Table,
  index: UniqueIndex,
  before: FullRow | null,
  after: FullRow | null,
): void {
  if (!changesAny({ before, after }, index.inputs)) return;
  // The values of an expression are not computed here, so any change of its columns may be to any of them.
  if (index.columns.some((at) => at < 0)) {
    locks.push(valueLock(table.id, index.name, null, "free"));
    return;
  }
  const old = indexKey(index, before);
  const next = indexKey(index, after);
  // A row may enter or leave a partial index with the same values.
  if (old === next && !index.isPartialOrExpression) return;
  if (old !== null) locks.push(valueLock(table.id, index.name, old, "free"));
  if (next !== null) locks.push(valueLock(table.id, index.name, next, "own"));
}

/** null where no other row can clash: no row, or a NULL among the values. */
function indexKey(index: UniqueIndex, row: FullRow | null): string | null {
  if (row === null) return null;
  const values = index.columns.map((at) => row[at] ?? null);
  return values.some((value) => value === null) ? null : keysOf(values, index.collations);
}

/**
 * The locks of a look at one row by its key: the key itself, found or not, and the row that it leads to.
 *
 * @param rows the committed data
 */
export function locksOfPoint(rows: Rows, point: Point): Lock[] {
  const { table, index, values } = point;
  if (index === null) return [rowLock(table.id, rowKeyText(table, values), "share")];
  const key = rows.prepare(keyQueryOf(table, index)).get(...values);
  const lock = valueLock(
    table.id,
    index.name,
    keysOf(values, index.collations),
    "share",
    key === undefined ? null : PRESENT,
  );
  if (key === undefined) return [lock];
  // The driver replaces bytes that are not UTF-8, and such a key names no row.
  const isExact = !key.some((value) => typeof value === "string" && value.includes("\uFFFD"));
  return [lock, isExact ? rowLock(table.id, rowKeyText(table, key), "share") : tableLock(table.id, "read")];
}

const keyQueries = new WeakMap<object, string>();

function keyQueryOf(table: Table, index: NonNullable<Point["index"]>): string {
  const known = keyQueries.get(index);
  if (known !== undefined) return known;
  const names = index.columns.map((at) => table.columns[at]?.name ?? "");
  const sql = `SELECT ${keyNames(table).map(quoteName).join(", ")} FROM main.${quoteName(table.name)} WHERE ${equals(names)}`;
  keyQueries.set(index, sql);
  return sql;
}
