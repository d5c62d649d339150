/** Idempotency keys in the SQLite file: how many bytes they take, and what becomes of old ones. */

import type Database from "better-sqlite3";
import { timeOfKey } from "../../../runtime/base/values/index.ts";
import type { KeyOf, ValuesOf } from "../index.ts";
import { searchKeys, type KeyUse } from "./key-search.ts";

/** What a key takes besides its texts and bytes. */
const KEY_BYTES = 64;
const SIZE = `octet_length(caller) + octet_length(key) + octet_length("transaction") + octet_length(payload)
  + octet_length(results) + octet_length(value) + ${KEY_BYTES}`;
/** How many keys are deleted in one transaction, which holds up others. */
const MOST_AT_ONCE = 500;
/**
 * A key that says it was made later than so long ago, by this computer's calendar, is kept for longer, in milliseconds:
 * the clock of its client may be ahead. If it were deleted, new keys of other clients would count as old.
 */
const AHEAD_MS = 12 * 3_600_000;
/** How much later such a key is looked at again, in milliseconds. */
const LATER_MS = 3_600_000;

/** So many keys are written by one statement, which costs half as much as one by one. */
const BATCHES = [128, 32, 8, 1] as const;

export interface KeyRow {
  readonly key: KeyOf<"keys">;
  readonly values: ValuesOf<"keys">;
}

interface Totals {
  /** The bytes of all keys, with what is stored with them. */
  readonly bytes: number;
  readonly deletedTo: number;
}

interface OldKey {
  readonly caller: string;
  readonly key: string;
  readonly bytes: number;
}

/** Works on the journal's connection. */
export class SqliteKeys {
  private readonly database: Database.Database;
  private prepared: ReturnType<typeof prepareAll> | null = null;
  private readonly inserts = new Map<string, Database.Statement>();
  private known: Totals | null = null;

  constructor(database: Database.Database) {
    this.database = database;
  }

  private get statements(): ReturnType<typeof prepareAll> {
    return (this.prepared ??= prepareAll(this.database));
  }

  /** Read once; a transaction that changes them and is rolled back ends with `rolledBack`. */
  private get totals(): Totals {
    return (this.known ??= this.statements.totals.get() ?? { bytes: 0, deletedTo: 0 });
  }

  private save(totals: Totals): void {
    this.statements.save.run(totals.bytes, totals.deletedTo);
    this.known = totals;
  }

  rolledBack(): void {
    this.known = null;
  }

  get bytes(): number {
    return this.totals.bytes;
  }

  /** The latest time that a deleted key said it was made at; 0: none was deleted that said so. */
  get deletedTo(): number {
    return this.totals.deletedTo;
  }

  /** The transactions that have used a key, one for each caller. The index begins with the caller, so each is looked up. */
  usersOf(key: string): { readonly caller: string; readonly transaction: string }[] {
    const sql = `WITH RECURSIVE callers (name) AS (SELECT min(caller) FROM main.nemcon_keys UNION ALL
        SELECT (SELECT min(caller) FROM main.nemcon_keys WHERE caller > name) FROM callers WHERE name IS NOT NULL)
      SELECT caller, "transaction" FROM callers CROSS JOIN main.nemcon_keys ON caller = name AND key = ?`;
    return this.database.prepare<[string], { caller: string; transaction: string }>(sql).all(key);
  }

  search(by: "key" | "transaction", wanted: string): Promise<KeyUse[]> {
    return searchKeys(this.database, by, wanted);
  }

  /** Inside the journal's transaction. */
  add(rows: readonly KeyRow[], ageMs: number): void {
    let from = 0;
    for (const size of BATCHES)
      for (; rows.length - from >= size; from += size) this.insert(rows.slice(from, from + size), Math.floor(ageMs));
    this.save({ ...this.totals, bytes: this.totals.bytes + sizeOf(rows) });
  }

  /** To pass a parameter costs more than to store it, so what all rows have in common is passed once. */
  private insert(rows: readonly KeyRow[], age: number): void {
    const [first] = rows;
    if (first === undefined) return;
    const areAlike = rows.every((row) => isAlike(row, first));
    const parameters: unknown[] = [age];
    if (areAlike) parameters.push(first.key.caller, first.values.results, first.values.value);
    for (const { key, values } of rows) {
      parameters.push(key.key, values.transaction, values.payload);
      if (!areAlike) parameters.push(key.caller, values.results, values.value);
    }
    this.insertOf(rows.length, areAlike).run(...parameters);
  }

  private insertOf(size: number, areAlike: boolean): Database.Statement {
    const which = `${size} ${areAlike}`;
    const known = this.inserts.get(which);
    if (known !== undefined) return known;
    const rows = Array.from({ length: size }, () => (areAlike ? "(?, ?, ?)" : "(?, ?, ?, ?, ?, ?)")).join();
    const insert = this.database.prepare(
      `INSERT OR REPLACE INTO main.nemcon_keys (age, caller, results, value, key, "transaction", payload)
      SELECT ?, ${areAlike ? "?, ?, ?" : "column4, column5, column6"}, column1, column2, column3 FROM (VALUES ${rows})`,
    );
    this.inserts.set(which, insert);
    return insert;
  }

  /** The participant's age when the first of the keys was used; null: there is none. */
  get oldestMs(): number | null {
    return this.statements.oldest.get() ?? null;
  }

  /** Deletes keys of this age or older, a limited number at a time. @param calendarMs this computer's calendar */
  deleteOld(ageMs: number, calendarMs: number): void {
    const { old, remove, keepLonger } = this.statements;
    let { bytes, deletedTo } = this.totals;
    for (const key of old.all(ageMs)) {
      const madeMs = timeOfKey(key.key) ?? 0;
      if (madeMs > calendarMs - AHEAD_MS) {
        keepLonger.run(ageMs + LATER_MS, key.caller, key.key);
        continue;
      }
      remove.run(key.caller, key.key);
      bytes -= key.bytes;
      deletedTo = Math.max(deletedTo, madeMs);
    }
    this.save({ bytes, deletedTo });
  }
}

function isAlike(a: KeyRow, b: KeyRow): boolean {
  return a.key.caller === b.key.caller && a.values.results === b.values.results && a.values.value === b.values.value;
}

/** The sum of `SIZE`. Texts are measured all at once, since each measurement is a call into native code. */
function sizeOf(rows: readonly KeyRow[]): number {
  let texts = "";
  let bytes = 0;
  for (const { key, values } of rows) {
    texts += key.caller + key.key + values.transaction + values.value;
    bytes += values.payload.length + values.results.length + KEY_BYTES;
  }
  return bytes + Buffer.byteLength(texts);
}

function prepareAll(database: Database.Database) {
  const one = <Row>(sql: string) => database.prepare<unknown[], Row>(sql).pluck();
  return {
    totals: database.prepare<[], Totals>(
      'SELECT key_bytes AS bytes, keys_deleted_to AS "deletedTo" FROM main.nemcon_state',
    ),
    save: database.prepare("UPDATE main.nemcon_state SET key_bytes = ?, keys_deleted_to = ?"),
    oldest: one<number | null>("SELECT min(age) FROM main.nemcon_keys"),
    old: database.prepare<unknown[], OldKey>(
      `SELECT caller, key, ${SIZE} AS bytes FROM main.nemcon_keys WHERE age <= ? ORDER BY age LIMIT ${MOST_AT_ONCE}`,
    ),
    remove: database.prepare("DELETE FROM main.nemcon_keys WHERE caller = ? AND key = ?"),
    keepLonger: database.prepare("UPDATE main.nemcon_keys SET age = ? WHERE caller = ? AND key = ?"),
  };
}
