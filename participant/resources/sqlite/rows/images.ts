/** Images onto rows, so that no unique key is ever in the way: all touched rows go first, then the final ones come. */

import { assert } from "../../../../protocols/index.ts";
import { isSame } from "./keys.ts";
import { changedAt, type Changes, type RowChange } from "./redo.ts";
import { type Image, imageOf, type Rows, type RowUpdate } from "./rows.ts";
import type { Schema, Table } from "../statements/schema.ts";
import { isError } from "../../../../runtime/base/errors/index.ts";
import { codeOf, isUncomputable } from "../statements/failure.ts";
import { Refusal } from "../../../sql/refusal.ts";

/** The table of a change; the signature was checked before. */
export function tableOf(schema: Schema, change: RowChange): Table {
  const table = schema.tables.get(change.table);
  assert(table !== undefined, "the table of a change is there");
  return table;
}

/**
 * Writes what branches would change, on a connection that fires no triggers and checks no foreign keys. AUTOINCREMENT
 * high values end as the larger of what was there and what they say: an insert of an image may raise one where the user's
 * statement did not.
 *
 * @param branches their locks keep them apart, so that it does not matter whose rows are written first
 * @returns how many rows must have been changed, for `counted`
 */
export function writeImages(rows: Rows, schema: Schema, branches: readonly Changes[]): number {
  const inPlace: RowUpdate[] = [];
  let written = 0;
  for (const changes of branches) {
    const moved: RowChange[] = [];
    for (const change of changes.rows) {
      const update = isUpdate(change) ? updateOf(tableOf(schema, change), change) : null;
      if (update === null) moved.push(change);
      else inPlace.push(update);
    }
    if (moved.length > 0 || changes.highValues.size > 0) written += writeMoved(rows, schema, changes, moved);
  }
  for (const alike of grouped(inPlace)) rows.update(alike);
  return written + inPlace.length;
}

type Insert = RowChange & { readonly after: Image };
/** A change of a row that stays. */
type Update = RowChange & { readonly before: Image; readonly after: Image };

export function isUpdate(change: RowChange): change is Update {
  return change.before !== null && change.after !== null && change.isReplaced !== true;
}

/** Whether the commit sets only the changed columns. Otherwise it may delete the row, and insert it again. */
export function isWrittenInPlace(table: Table, change: RowChange): boolean {
  return isUpdate(change) && updateOf(table, change) !== null;
}

/** Updates of the same columns of a table are written together. */
function grouped(updates: readonly RowUpdate[]): RowUpdate[][] {
  const groups: [RowUpdate, ...RowUpdate[]][] = [];
  for (const update of updates) {
    const group = groups.find((each) => isAlike(each[0], update));
    if (group === undefined) groups.push([update]);
    else group.push(update);
  }
  return groups;
}

function isAlike(a: RowUpdate, b: RowUpdate): boolean {
  if (a.table !== b.table) return false;
  // Lists of one column are shared (`changedAt`).
  return a.columns === b.columns || (a.columns.length > 1 && a.columns.join() === b.columns.join());
}

function writeMoved(rows: Rows, schema: Schema, changes: Changes, moved: readonly RowChange[]): number {
  const highValues = rows.isBare ? [] : highValuesAfter(rows, schema, changes);
  const old = moved.filter((change) => change.before !== null);
  const updated = new Set<RowChange>();
  let written = old.length;
  // Deletes come first, since they free unique values.
  for (const change of old.toSorted((a, b) => Number(isUpdate(a)) - Number(isUpdate(b))))
    if (isUpdate(change) && tryUpdate(rows, tableOf(schema, change), change)) updated.add(change);
    else rows.delete(tableOf(schema, change), change.key);
  const inserted = moved.filter((change): change is Insert => change.after !== null && !updated.has(change));
  for (const [table, changes] of Map.groupBy(inserted, (change) => tableOf(schema, change)))
    rows.insertAll(table, changes);
  written += inserted.length;
  for (const [name, highValue] of highValues) written += rows.setSequence(name, highValue);
  return written;
}

/** A search index should see an update as an update. @returns false: the row has to be deleted and inserted */
function tryUpdate(rows: Rows, table: Table, { key, before, after }: Update): boolean {
  const { indexing, stored } = table;
  if (indexing === null) return false;
  const columns = changedAt(before, after);
  if (columns.length === 0 || indexing.unfollowed.some((at) => columns.includes(stored.indexOf(at)))) return false;
  try {
    rows.update([{ table, key, after, columns }]);
    return true;
  } catch (error) {
    // Another row of the branch still has the value.
    if (isError(error) && /^SQLITE_CONSTRAINT_(UNIQUE|PRIMARYKEY)$/.test(codeOf(error))) return false;
    throw error;
  }
}

export class Miscount extends Error {}

/**
 * What `write` says that it changed, against what SQLite counted. More: a trigger or a cascade ran on a
 * connection that must have none. Fewer: a row was not where it was seen. A search index adds writes of its own to SQLite's
 * total, at times of its own. So beside one only direct changes count, and the connection has to prove that it fires no other triggers.
 */
export function counted(rows: Rows, schema: Schema, write: () => number): void {
  const hasIndexes = schema.indexTriggers.length > 0;
  const count = (): number => (hasIndexes ? rows.directChanges : Number(rows.totalChanges()));
  const start = count();
  const expected = write();
  const changed = count() - start;
  if (hasIndexes && !rows.areTriggersHidden()) throw new Error("images were written on a connection with triggers");
  if (changed !== expected) throw new Miscount(`${expected} row(s) were to change and ${changed} did`);
}

/** An update of columns that no unique key holds: no other row can be in its way. null: it is more than that. */
function updateOf(table: Table, { key, before, after }: Update): RowUpdate | null {
  if (before.length !== after.length) return null;
  const fixed = fixedColumns(table);
  if (fixed === null) return null;
  const columns = changedAt(before, after);
  return columns.length === 0 || columns.some((at) => fixed.has(at)) ? null : { table, key, after, columns };
}

const fixedOf = new WeakMap<Table, { readonly fixed: ReadonlySet<number> | null }>();

/** Positions in images; null: a unique index depends on a generated column, and so on any other. */
function fixedColumns(table: Table): ReadonlySet<number> | null {
  const known = fixedOf.get(table);
  if (known !== undefined) return known.fixed;
  const isWhole = table.unique.some((index) => index.inputs.some((at) => table.columns[at]?.generated));
  const columns = [
    ...table.key,
    ...table.unique.flatMap((index) => index.inputs),
    ...(table.indexing?.unfollowed ?? []),
  ];
  const fixed = isWhole ? null : new Set(columns.map((at) => table.stored.indexOf(at)));
  fixedOf.set(table, { fixed });
  return fixed;
}

/** The AUTOINCREMENT high values that the changes leave, by name as written; null: the table has none. To be read before they are written. */
function highValuesAfter(rows: Rows, schema: Schema, changes: Changes): [name: string, highValue: bigint | null][] {
  const names = new Set(changes.highValues.keys());
  for (const change of changes.rows) {
    const table = tableOf(schema, change);
    if (table.autoincrement) names.add(table.name);
  }
  // A VACUUM removes sqlite_sequence once a migration has removed the last AUTOINCREMENT table.
  return Array.from(schema.hasSequences ? names : [], (name) => {
    const old = rows.sequence(name);
    const highValue = changes.highValues.get(name) ?? old;
    return [name, old !== null && highValue !== null && old > highValue ? old : highValue];
  });
}

/** The first touched row that is not what the branch saw, in words; null where all are. */
export function differenceFrom(rows: Rows, schema: Schema, changes: Changes): string | null {
  for (const [id, signature] of changes.signatures) {
    const table = schema.tables.get(id);
    if (table === undefined) return `the table ${id} is gone`;
    if (table.signature !== signature)
      return `the columns of the table ${table.name} were changed, and not only by new ones that an INSERT may leave out`;
  }
  try {
    const changed = changes.rows.find((change) => !isAsSeen(rows, tableOf(schema, change), change));
    return changed === undefined
      ? null
      : `the row ${changed.key.map(String).join(", ")} of ${tableOf(schema, changed).name} was changed`;
  } catch (error) {
    if (isUncomputable(error)) return needsMore(error);
    throw error;
  }
}

/** For a table that was given a column or an index, after the branch's work, which nemcon can't compute. */
export function needsMore(error: Error): string {
  return `a table was changed so that its rows can't be computed here (${error.message})`;
}

function isAsSeen(rows: Rows, table: Table, change: RowChange): boolean {
  try {
    const row = rows.read(table, change.key);
    return isSameImage(row === null ? null : imageOf(table, row), change.before);
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}

export function isSameImage(a: Image | null, b: Image | null): boolean {
  if (a === null || b === null) return a === b;
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at += 1) if (!isSame(a[at] ?? null, b[at] ?? null)) return false;
  return true;
}
