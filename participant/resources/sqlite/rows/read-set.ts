/**
 * What a branch has read, in a form that shows whether another program has changed it since. Locks keep only other
 * branches away, but they name all that was read: a row or a unique value is read again by its key, and a scanned table is
 * judged by its count of outside writes.
 */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { quoteName } from "../../../sql/tokens.ts";
import { isUncomputable, isUnreadable } from "../statements/failure.ts";
import { isParentIndex } from "../statements/parent-keys.ts";
import { type Collation, hasHiddenRowid, type Schema, type Table } from "../statements/schema.ts";
import { isSameImage } from "./images.ts";
import { valuesOfKeys } from "./keys.ts";
import { describe, subjectOf, type Lock } from "./locks.ts";
import { keyNames, type Rows } from "./rows.ts";

/** The committed data. */
export interface FileState {
  readonly schema: Schema;
  readonly rows: Rows;
  /** Differs after each outside write to the table, and may also differ without one. */
  versionOf(table: string): string;
}

/** What the look-up of a unique value finds. */
export const PRESENT: readonly SqlValue[] = [1n];

interface Lookup {
  readonly sql: string;
  /** As in its lock. */
  readonly key: string;
  /** null: no row has the key. */
  readonly found: readonly SqlValue[] | null;
  /** It has found a hidden rowid free. */
  readonly isFreeRowid?: boolean;
}

interface TableReads {
  /** The version at which all of these were last seen unchanged. */
  version: string;
  isScanned: boolean;
  /** By the resource of their lock. */
  readonly lookups: Map<string, Lookup>;
}

export class ReadSet {
  private readonly tables = new Map<string, TableReads>();

  /** @param file as the statements that take these locks have seen it */
  add(locks: readonly Lock[], file: FileState): void {
    // A row is locked as read before it is locked as changed, and the second lock brings its image.
    for (const lock of locks.toReversed()) {
      const subject = lock.mode === "change" ? null : subjectOf(lock);
      const table = subject === null ? undefined : file.schema.tables.get(subject.table);
      if (subject === null || table === undefined) continue;
      const index = table.unique.find(({ name }) => name === subject.index);
      // A parent key goes away only after a search for its children, which takes no lock on their table.
      if (lock.mode === "free" && index !== undefined)
        for (const key of table.referencedBy)
          if (isParentIndex(key, table, index)) this.readsOf(key.child, file).isScanned = true;
      const reads = this.readsOf(table.id, file);
      if (reads.isScanned || reads.lookups.has(lock.resource)) continue;
      const lookup = subject.key === null ? null : lookUp(file.rows, queryOf(table, index), subject.key, lock.found);
      if (lookup === null) reads.isScanned = true;
      else if (lookup.found === null && subject.index === null && hasHiddenRowid(table))
        reads.lookups.set(lock.resource, { ...lookup, isFreeRowid: true });
      else reads.lookups.set(lock.resource, lookup);
    }
  }

  /**
   * @param mayRenumber no statement has relied on which hidden rowids are free
   * @returns the first read that no longer holds, in words; null: all hold
   */
  findChange(file: FileState, mayRenumber: boolean): string | null {
    for (const [table, reads] of this.tables) {
      const version = file.versionOf(table);
      if (version === reads.version) continue;
      if (reads.isScanned) return `the table ${table}, which was read as a whole, may have changed`;
      for (const [resource, { sql, key, found, isFreeRowid }] of reads.lookups) {
        const again = lookUp(file.rows, sql, key);
        if (again !== null && isSameImage(again.found, found)) continue;
        if (!mayRenumber || isFreeRowid !== true) return `${describe(resource)} was changed`;
        reads.lookups.delete(resource);
      }
      reads.version = version;
    }
    return null;
  }

  private readsOf(table: string, file: FileState): TableReads {
    const reads = this.tables.get(table) ?? { version: file.versionOf(table), isScanned: false, lookups: new Map() };
    this.tables.set(table, reads);
    return reads;
  }
}

/** @returns null: SQLite can't answer, as after a migration */
function lookUp(rows: Rows, sql: string, key: string, found?: Lookup["found"]): Lookup | null {
  if (found !== undefined) return { sql, key, found };
  const values = valuesOfKeys(key);
  if (values === null) return null;
  try {
    return { sql, key, found: rows.prepare(sql).get(...values) ?? null };
  } catch (error) {
    if (isUncomputable(error) || isUnreadable(error)) return null;
    throw error;
  }
}

const queries = new WeakMap<object, string>();

/** Reads a row, or asks whether an index has a value. A statement that has read the value's row has locked that too. */
function queryOf(table: Table, index: Table["unique"][number] | undefined): string {
  const known = queries.get(index ?? table);
  if (known !== undefined) return known;
  const namesAt = (columns: readonly number[]): string[] => columns.map((at) => table.columns[at]?.name ?? "");
  const [wanted, condition] =
    index === undefined
      ? [namesAt(table.stored).map(quoteName).join(", "), matching(keyNames(table), table.keyCollations)]
      : ["1", matching(namesAt(index.columns), index.collations)];
  const query = `SELECT ${wanted} FROM main.${quoteName(table.name)} WHERE ${condition}`;
  queries.set(index ?? table, query);
  return query;
}

function matching(names: readonly string[], collations: readonly Collation[]): string {
  return names.map((name, at) => `${quoteName(name)} = ? COLLATE ${collations[at] ?? "BINARY"}`).join(" AND ");
}
