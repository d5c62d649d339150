/**
 * What prepared branches hold, in the database file itself, where the triggers of guard-triggers.ts find it. All that a
 * turn prepared in a table is one row: a row for each branch would cost each branch a statement.
 */

import type Database from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { isSame, textOf } from "./keys.ts";
import type { Changes, RowChange } from "./redo.ts";
import type { Image } from "./rows.ts";
import {
  columnAt,
  type ForeignKey,
  hasHiddenRowid,
  isRowKeyIndex,
  type Schema,
  type Table,
  type UniqueIndex,
} from "../statements/schema.ts";

/** Rows by their key. */
export function rowSpace(table: Table): string {
  return `rows ${table.id}`;
}

/** All of a table, which a part holds. */
export function tableSpace(id: string): string {
  return `table ${id}`;
}

/** Values of a unique index, whose name no other index has. */
export function valueSpace(index: UniqueIndex): string {
  return `values ${index.name}`;
}

/** Parents that must stay, since a branch writes a child of theirs. */
export function neededSpace({ parent, parentColumns }: ForeignKey): string {
  return `needed ${parent} ${parentColumns.join(" ")}`;
}

/** Parents that a branch takes away: they get no child any more. */
export function leavingSpace({ parent, parentColumns }: ForeignKey): string {
  return `leaving ${parent} ${parentColumns.join(" ")}`;
}

/** The unique indexes beside the row's own key. */
export function valuesHeld(table: Table): UniqueIndex[] {
  return table.unique.filter(
    (index) => index.name !== "rowid" && (index.isPartialOrExpression || !isRowKeyIndex(table, index)),
  );
}

/** Stands for every value: JSON would give SQLite another one than this, such as 0.1 or text with a NUL. */
const EVERYTHING = "true";

const [INT64_MIN, INT64_MAX] = [-(2 ** 63), 2 ** 63];

function jsonOf(value: SqlValue): string {
  if (typeof value === "bigint") return textOf(value);
  if (typeof value === "string") return value.includes("\0") ? EVERYTHING : JSON.stringify(value);
  if (value instanceof Uint8Array)
    return `"x${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("hex").toUpperCase()}"`;
  if (value === null) return "null";
  return Number.isInteger(value) && value >= INT64_MIN && value < INT64_MAX ? BigInt(value).toString() : EVERYTHING;
}

function heldKeyText(values: readonly SqlValue[]): string {
  if (values.length < 2) return jsonOf(values[0] ?? null);
  const parts = values.map(jsonOf);
  return parts.includes(EVERYTHING) ? EVERYTHING : `[${parts.join(",")}]`;
}

/** The spaces in which rows of a table hold something, and where in their images it stands. */
interface Holds {
  readonly rows: string;
  readonly values: readonly Place[];
  readonly needed: readonly PlaceOfKey[];
  readonly leaving: readonly PlaceOfKey[];
}

interface Place {
  readonly space: string;
  /** null: only SQLite can compute the values, so that a row holds all of them. */
  readonly at: readonly number[] | null;
}

interface PlaceOfKey extends Place {
  readonly foreignKey: ForeignKey;
}

const holdsOf = new WeakMap<Table, Holds>();

function holdsIn(table: Table): Holds {
  const known = holdsOf.get(table);
  if (known !== undefined) return known;
  const place = (space: string, columns: readonly number[]): Place => {
    const at = columns.map((column) => table.stored.indexOf(column));
    return { space, at: at.includes(-1) ? null : at };
  };
  const made = {
    rows: rowSpace(table),
    values: valuesHeld(table).map((index) =>
      index.isPartialOrExpression ? { space: valueSpace(index), at: null } : place(valueSpace(index), index.columns),
    ),
    needed: table.foreignKeys.map((key) => ({ foreignKey: key, ...place(neededSpace(key), key.columns) })),
    leaving: table.referencedBy.map((key) => ({
      foreignKey: key,
      ...place(
        leavingSpace(key),
        key.parentColumns.map((name) => columnAt(table, name)),
      ),
    })),
  };
  holdsOf.set(table, made);
  return made;
}

type Take = (space: string, key: string) => void;

function takeRow(table: Table, { key, before, after }: RowChange, mayRenumber: boolean, take: Take): void {
  const { rows, values, needed, leaving } = holdsIn(table);
  // An index may refuse a row under another rowid than that of its vote, since it may have a stale entry there.
  const mayMove = mayRenumber && before === null && hasHiddenRowid(table) && table.indexing?.namesRowid !== true;
  if (!mayMove) take(rows, heldKeyText(key));
  // Old values too: a row that REPLACE removes in favour of another one sets off no trigger.
  for (const { space, at } of values) {
    takeValues(space, at, before, null, take);
    takeValues(space, at, after, before, take);
  }
  for (const { space, at } of needed) takeValues(space, at, after, before, take);
  for (const { space, at } of leaving) takeValues(space, at, before, after, take);
}

type TakeOfKey = (foreignKey: ForeignKey, space: string, key: string) => void;

/** Reports each parent key that the changes come to need, and each that they take away. */
function forEachForeignKey({ rows }: Changes, { tables }: Schema, take: Record<"needed" | "leaving", TakeOfKey>): void {
  for (const { table: id, before, after } of rows) {
    const table = tables.get(id);
    if (table === undefined) continue;
    const { needed, leaving } = holdsIn(table);
    for (const { foreignKey, space, at } of needed)
      takeValues(space, at, after, before, (_, key) => take.needed(foreignKey, space, key));
    for (const { foreignKey, space, at } of leaving)
      takeValues(space, at, before, after, (_, key) => take.leaving(foreignKey, space, key));
  }
}

/** The tables with parents that the changes come to need. */
export function neededParentsOf(changes: Changes, schema: Schema): Set<string> {
  const parents = new Set<string>();
  forEachForeignKey(changes, schema, { needed: ({ parent }) => void parents.add(parent), leaving: () => undefined });
  return parents;
}

/** @param other where this image has the same values, nothing more is held */
function takeValues(space: string, at: Place["at"], image: Image | null, other: Image | null, take: Take): void {
  if (image === null) return;
  if (at === null) {
    take(space, EVERYTHING);
    return;
  }
  if (other !== null && at.every((each) => isSame(image[each] ?? null, other[each] ?? null))) return;
  const values = at.map((each) => image[each] ?? null);
  if (!values.includes(null)) take(space, heldKeyText(values));
}

/** One row of the table `nemcon_held`. */
interface Segment {
  readonly space: string;
  readonly turn: number;
  /** Members of a JSON array; null: released. */
  readonly keys: (string | null)[];
  /** How many are not released. */
  count: number;
}

/** What a branch holds: a list, since most hold one key. */
export interface HeldKey {
  readonly segment: Segment;
  readonly at: number;
  readonly next: HeldKey | null;
}

export class HeldKeys {
  private readonly db: Database.Database;
  /** Those with keys. */
  private readonly segments = new Set<Segment>();
  /** Segments that are not in the file yet as they are here. */
  private readonly changed = new Set<Segment>();
  private current = new Map<string, Segment>();
  private turn = 1;
  /** Nobody knows what the table holds, as after a start: it is written anew. */
  isUnknown = true;

  /** @param db the journal's connection */
  constructor(db: Database.Database) {
    this.db = db;
  }

  /** @param mayRenumber the hidden rowids of new rows are not held */
  take(changes: Changes, schema: Schema, mayRenumber: boolean): HeldKey | null {
    let held: HeldKey | null = null;
    const take: Take = (space, key) => {
      held = this.add(space, key, held);
    };
    for (const row of changes.rows) {
      const table = schema.tables.get(row.table);
      if (table !== undefined) takeRow(table, row, mayRenumber, take);
    }
    return held;
  }

  /**
   * For a part, whose tables may have no guards of rows. It holds its tables whole, and those with children of the keys that
   * it takes away. Of a table with the parents that it needs, it holds only their keys if guards compare those.
   */
  takeTables(changes: Changes, schema: Schema, guardsParents: (table: Table) => boolean): HeldKey | null {
    const ids = new Set([
      ...Array.from(changes.highValues.keys(), (name) => name.toLowerCase()),
      ...changes.signatures.keys(),
    ]);
    let held: HeldKey | null = null;
    forEachForeignKey(changes, schema, {
      needed: ({ parent }, space, key) => {
        const table = schema.tables.get(parent);
        if (table !== undefined && guardsParents(table)) held = this.add(space, key, held);
        else ids.add(parent);
      },
      leaving: ({ child }) => void ids.add(child),
    });
    for (const id of ids) held = this.add(tableSpace(id), EVERYTHING, held);
    return held;
  }

  /** For a branch that has only read. No trigger looks here, but writers that take turns wait for any row. */
  takeReads(): HeldKey {
    return this.add("reads", EVERYTHING, null);
  }

  private add(space: string, key: string, next: HeldKey | null): HeldKey {
    const segment = this.current.get(space) ?? this.begin(space);
    segment.keys.push(key);
    segment.count += 1;
    return { segment, at: segment.keys.length - 1, next };
  }

  private begin(space: string): Segment {
    const segment = { space, turn: this.turn, keys: [], count: 0 };
    this.current.set(space, segment);
    this.segments.add(segment);
    this.changed.add(segment);
    return segment;
  }

  /** @param held what `take` returned, once */
  release(held: HeldKey | null): void {
    for (let key = held; key !== null; key = key.next) {
      const { segment, at } = key;
      segment.keys[at] = null;
      segment.count -= 1;
      this.changed.add(segment);
    }
  }

  /** Writes what has changed, inside a transaction. What is taken from now on goes into new rows. */
  write(): void {
    if (this.isUnknown) {
      this.db.prepare("DELETE FROM main.nemcon_held").run();
      for (const segment of this.segments) this.changed.add(segment);
      this.isUnknown = false;
    }
    if (this.changed.size === 0) return;
    const { put, drop } = this.statements();
    for (const segment of this.changed) {
      const { space, turn, keys, count } = segment;
      if (count > 0) put.run(space, turn, `[${keys.filter((key) => key !== null).join(",")}]`);
      else {
        drop.run(space, turn);
        this.segments.delete(segment);
      }
    }
    this.changed.clear();
    this.current = new Map();
    this.turn += 1;
  }

  private known: { readonly put: Database.Statement; readonly drop: Database.Statement } | null = null;

  private statements(): { readonly put: Database.Statement; readonly drop: Database.Statement } {
    return (this.known ??= {
      put: this.db.prepare("INSERT OR REPLACE INTO main.nemcon_held (space, turn, keys) VALUES (?, ?, ?)"),
      drop: this.db.prepare("DELETE FROM main.nemcon_held WHERE space = ? AND turn = ?"),
    });
  }
}
