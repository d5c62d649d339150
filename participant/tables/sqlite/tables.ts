/** nemcon's own tables in the SQLite file: nemcon_keys, nemcon_messages and others (participant/tables). */

import type Database from "better-sqlite3";
import type { TransactionId } from "../../../protocols/index.ts";
import {
  limits,
  type ConsumerLane,
  type ParkedMessage,
  type ParkedPlace,
  type StoredMessage,
} from "../../../runtime/base/values/index.ts";
import {
  columnsOf,
  definitionsOf,
  keyText,
  MessageOrder,
  NAME_BYTES,
  sizeOfMessage,
  ownTables,
  type Columns,
  type KeyOf,
  type OwnTableName,
  type ParkedKeys,
  type StoredTables,
  type TableChange,
  type ValuesOf,
} from "../index.ts";
import { type KeyRow, SqliteKeys } from "./keys.ts";
import { SqliteParked } from "./parked.ts";
import { quoteName } from "../../sql/tokens.ts";
import { SqliteTopics, TOPIC_TABLES } from "./topics.ts";

interface Statements {
  readonly get: Database.Statement;
  readonly put: Database.Statement;
  readonly remove: Database.Statement;
}

/** One row: how long this participant has run, and what is known of its idempotency keys and locks as a whole. */
const STATE_TABLE = `
CREATE TABLE main.nemcon_state (
  id INTEGER PRIMARY KEY CHECK (id = 1), age INTEGER NOT NULL, key_bytes INTEGER NOT NULL, keys_deleted_to INTEGER NOT NULL,
  last_lost_number INTEGER NOT NULL
) STRICT;
INSERT INTO main.nemcon_state VALUES (1, 0, 0, 0, 0);
CREATE INDEX main.nemcon_keys_age ON nemcon_keys (age);`;

export interface EndedBranch {
  readonly transaction: TransactionId;
  readonly changes: readonly TableChange[];
}

/** A lock that is held. */
export interface Lease {
  readonly lock: string;
  readonly holder: string;
  readonly token: number;
  /** How long it is held if it is not renewed, in milliseconds. */
  readonly leftMs: number;
}

/** The age is written with other changes when it is so much later than the one on disk, in milliseconds. */
const AGE_MS = 1_000;

/** Works on the journal's connection: reads in its snapshot, and writes inside its transaction. */
export class SqliteTables implements StoredTables {
  readonly service: string;
  lastLostNumber = 0;
  /** The age at the last `noteRewind`. */
  rewoundAtMs = Number.NEGATIVE_INFINITY;
  private readonly database: Database.Database;
  readonly topics: SqliteTopics;
  readonly keys: SqliteKeys;
  private readonly ofParked: SqliteParked;
  readonly order = new MessageOrder();
  private readonly statements = new Map<OwnTableName, Statements>();
  private readonly stops = new Map<string, number>();
  private readonly nowMs: () => number;
  private readonly startedMs: number;
  private firstAgeMs = 0;
  /** The age on disk, or a later one if a transaction was rolled back. */
  private savedAgeMs = 0;
  private consumersOf: Database.Statement<[topic: string], KeyOf<"consumers">> | null = null;
  private firstParked: Database.Statement<unknown[], number> | null = null;
  private fences: Database.Statement<[at: string], { lock: string; token: number }> | null = null;
  private saveAgeNow: Database.Statement<[age: number]> | null = null;

  /** @param nowMs a monotonic clock, in milliseconds @param service the name by which clients know this participant */
  constructor(database: Database.Database, nowMs: () => number, service: string) {
    this.database = database;
    this.nowMs = nowMs;
    this.service = service;
    this.startedMs = nowMs();
    this.topics = new SqliteTopics(database);
    this.keys = new SqliteKeys(database);
    this.ofParked = new SqliteParked(database);
    this.load();
  }

  /** Creates the tables that are missing. */
  create(): void {
    const names = Object.keys(ownTables) as OwnTableName[];
    if (!hasTables(this.database))
      this.database.transaction(() => {
        for (const name of names) this.database.exec(definitionOf(name));
        this.database.exec(TOPIC_TABLES);
        this.database.exec(STATE_TABLE);
      })();
    this.load();
  }

  private load(): void {
    if (!hasTables(this.database)) return;
    const state = this.database.prepare<[], [number, number]>("SELECT age, last_lost_number FROM main.nemcon_state");
    [this.savedAgeMs, this.lastLostNumber] = state.raw().get() ?? [0, 0];
    // The saved age lags. From before a lock's last change, a lock that was given back would count as held.
    const granted = this.database.prepare<[], number | null>("SELECT max(granted) FROM main.nemcon_locks");
    this.firstAgeMs = Math.max(this.savedAgeMs, granted.pluck().get() ?? 0);
    for (const held of this.topics.heldKeys()) this.order.wasHeld(held, held.rank);
  }

  get ageMs(): number {
    return this.firstAgeMs + this.nowMs() - this.startedMs;
  }

  /** How much of the age is not on disk, in milliseconds: a crash loses it. */
  get unsavedAgeMs(): number {
    return this.ageMs - this.savedAgeMs;
  }

  /** Inside the journal's transaction. */
  saveAge(): void {
    this.saveAgeNow ??= this.database.prepare("UPDATE main.nemcon_state SET age = max(age, ?)");
    this.savedAgeMs = Math.floor(this.ageMs);
    this.saveAgeNow.run(this.savedAgeMs);
  }

  get keysDeletedTo(): number {
    return this.keys.deletedTo;
  }

  get<T extends OwnTableName>(table: T, key: KeyOf<T>): ValuesOf<T> | null {
    const row = this.of(table).get.get(...Object.values(key));
    return (row ?? null) as ValuesOf<T> | null;
  }

  consumers(topic?: string): KeyOf<"consumers">[] {
    const sql = "SELECT topic, consumer FROM main.nemcon_consumers";
    if (topic === undefined) return this.database.prepare<[], KeyOf<"consumers">>(sql).all();
    this.consumersOf ??= this.database.prepare(`${sql} WHERE topic = ?`);
    return this.consumersOf.all(topic);
  }

  /** The consumers that most likely need a person: those with parked messages, then those of the fullest topics. */
  neediestConsumers(most: number): (KeyOf<"consumers"> & { readonly kept: number; readonly parked: number })[] {
    const own = (table: string): string =>
      `main.nemcon_${table} own WHERE own.topic = c.topic AND own.consumer = c.consumer`;
    const sql = `SELECT topic, consumer, coalesce(messages, 0) AS kept, (SELECT count(*) FROM ${own("parked")}) AS parked
      FROM main.nemcon_consumers c LEFT JOIN main.nemcon_topics USING (topic)
      ORDER BY parked > 0 DESC, kept DESC, (SELECT min(position) FROM ${own("cursors")}), topic, consumer LIMIT ?`;
    return this.database.prepare<[number], KeyOf<"consumers"> & { kept: number; parked: number }>(sql).all(most);
  }

  /** The parked messages that are to be tried again. */
  toTryAgain(topic: string, consumer: string): [position: number, key: string][] {
    const sql = "SELECT position, key FROM main.nemcon_parked WHERE topic = ? AND consumer = ? AND again = 1";
    return this.database.prepare<[string, string], [number, string]>(sql).raw().all(topic, consumer);
  }

  firstRestored(topic: string): number | null {
    return this.ofParked.firstRestored(topic);
  }

  fencesAt(at: string): ReturnType<StoredTables["fencesAt"]> {
    this.fences ??= this.database.prepare("SELECT lock, token FROM main.nemcon_fences WHERE at = ?");
    return this.fences.all(at);
  }

  noteStop({ topic, consumer }: KeyOf<"consumers">, isStopped: boolean): void {
    if (isStopped) this.stops.getOrInsert(keyText({ topic, consumer }), this.ageMs);
    else this.stops.delete(keyText({ topic, consumer }));
  }

  /** For how long a consumer has been stopped; null: it is not. */
  stoppedForMs(topic: string, consumer: string): number | null {
    const sinceMs = this.stops.get(keyText({ topic, consumer }));
    return sinceMs === undefined ? null : Math.floor(this.ageMs - sinceMs);
  }

  noteRewind(): void {
    this.rewoundAtMs = this.ageMs;
  }

  /** A page of the messages that consumers could not handle. @param consumer empty: of all consumers */
  parked(topic: string, consumer: string, after: ParkedPlace = { consumer: "", position: 0 }): ParkedMessage[] {
    const sql = `SELECT consumer, position, key, body, "transaction", "atMs", reason, again FROM main.nemcon_parked
      WHERE topic = ? AND (consumer, position) > (?, ?) AND ? IN ('', consumer) ORDER BY consumer, position`;
    const rows = this.database
      .prepare<unknown[], Omit<ParkedMessage, "isAgain" | "hasRetryFailed"> & { readonly again: number }>(sql)
      .iterate(topic, after.consumer, after.position, consumer);
    const page: ParkedMessage[] = [];
    let bytes = 0;
    for (const { again, ...message } of rows) {
      bytes += sizeOfMessage(message) + Buffer.byteLength(message.reason + message.consumer);
      if (page.length === limits.itemsPerPage || (page.length > 0 && bytes > limits.bytesPerPage)) break;
      page.push({ ...message, isAgain: again === 1, hasRetryFailed: again === 2 });
    }
    return page;
  }

  /** The bytes of all parked messages. */
  parkedBytes(): number {
    return this.ofParked.bytes;
  }

  /** The bytes of all names of topics, consumers and locks, as `sizeOfName` counts them. Reads their whole tables. */
  nameBytes(): number {
    const sum = (table: string, name: string, rows = "1"): string =>
      `(SELECT total((octet_length(${name}) + ${NAME_BYTES}) * ${rows}) FROM main.nemcon_${table})`;
    const sums = [
      sum("topics", "topic"),
      sum("consumers", "topic || consumer", "(1 + lanes)"),
      sum("locks", "lock"),
      sum("fences", "at || lock"),
    ];
    return (
      this.database
        .prepare<[], number>(`SELECT ${sums.join(" + ")}`)
        .pluck()
        .get() ?? 0
    );
  }

  /** How many messages each consumer has parked. */
  parkedCounts(topic: string): ReadonlyMap<string, number> {
    const sql = "SELECT consumer, count(*) FROM main.nemcon_parked WHERE topic = ? GROUP BY consumer";
    return new Map(this.database.prepare<[string], [string, number]>(sql).raw().all(topic));
  }

  /** Whether somebody holds a lock that ends by itself. */
  get hasLeases(): boolean {
    const sql = "SELECT EXISTS (SELECT 1 FROM main.nemcon_locks WHERE granted + duration > ?)";
    return this.database.prepare<[number], number>(sql).pluck().get(this.ageMs) === 1;
  }

  /** The locks that are held, after this one by their names. */
  leases(after = "", most = -1): Lease[] {
    const sql = `SELECT lock, holder, token, granted + duration - ? AS "leftMs" FROM main.nemcon_locks
      WHERE "leftMs" > 0 AND token > ? AND lock > ? ORDER BY lock LIMIT ?`;
    return this.database
      .prepare<[number, number, string, number], Lease>(sql)
      .all(this.ageMs, this.lastLostNumber, after, most);
  }

  message(topic: string, position: number): StoredMessage | null {
    return this.topics.message(topic, position);
  }

  last(topic: string): number {
    return this.topics.last(topic);
  }

  nextInLane(lane: ConsumerLane, after: number): number | null {
    return this.topics.nextInLane(lane, after);
  }

  nextParked({ topic, consumer, lane, lanes }: ConsumerLane, after: number): number | null {
    const sql = `SELECT position FROM main.nemcon_parked CROSS JOIN main.nemcon_messages USING (topic, position)
      WHERE topic = ? AND consumer = ? AND position > ? AND slot % ? = ? ORDER BY position LIMIT 1`;
    this.firstParked ??= this.database.prepare<unknown[], number>(sql).pluck();
    return this.firstParked.get(topic, consumer, after, lanes, lane) ?? null;
  }

  parkedKeys(consumer: KeyOf<"consumers">): ParkedKeys {
    return this.ofParked.keysOf(consumer);
  }

  /**
   * Inside the journal's transaction. `order.committed` or `rolledBack` must follow it.
   *
   * @param ended in the order of their decisions; one whose commit has failed has no changes
   * @returns the changes; among them, without a body, one for each key whose held messages may have got their positions
   */
  apply(ended: readonly EndedBranch[]): TableChange[] {
    const { ageMs, topics, order } = this;
    const used: KeyRow[] = [];
    topics.begin();
    for (const { transaction, changes } of ended) {
      const rank = order.end(transaction);
      for (const change of changes)
        if (change.table === "messages")
          topics.append(change.message, transaction, ageMs, order.holds(change.message, rank) ? rank : null);
        else if (change.table === "keys" && change.values !== null)
          used.push({ key: change.key, values: change.values });
        else this.write(change);
    }
    const releases = order.releases();
    for (const release of releases) topics.release(release);
    topics.finish();
    if (used.length > 0) this.keys.add(used, ageMs);
    if (this.unsavedAgeMs > AGE_MS) this.saveAge();
    const released = releases.map(({ topic, key }): TableChange => ({
      table: "messages",
      message: { topic, key, body: "", delayMs: 0 },
    }));
    return [...ended.flatMap(({ changes }) => changes), ...released];
  }

  /** The journal's transaction has not committed, and may be repeated. */
  rolledBack(): void {
    this.keys.rolledBack();
    this.ofParked.clear();
    this.order.rolledBack();
  }

  private write(change: Exclude<TableChange, { readonly table: "messages" }>): void {
    const { put, remove } = this.of(change.table);
    const key = Object.values(change.key);
    if (change.table === "parked") this.ofParked.noteChange(change.key, this.get("parked", change.key), change.values);
    if (change.values === null) remove.run(...key);
    else put.run(...key, ...this.valuesAtCommit(change.table, change.values));
    if (change.table === "consumers" && change.values === null) this.removeParked(change.key);
  }

  private valuesAtCommit(table: OwnTableName, values: object): unknown[] {
    const columns: Columns = ownTables[table].values;
    return Object.entries(values).map(([name, value]) =>
      columns[name] === "age" ? Math.floor(this.ageMs) : (value as unknown),
    );
  }

  private removeParked({ topic, consumer }: KeyOf<"consumers">): void {
    this.database.prepare("DELETE FROM main.nemcon_parked WHERE topic = ? AND consumer = ?").run(topic, consumer);
    this.ofParked.clear();
  }

  private of(table: OwnTableName): Statements {
    const known = this.statements.get(table);
    if (known !== undefined) return known;
    const made = this.prepare(table);
    this.statements.set(table, made);
    return made;
  }

  private prepare(table: OwnTableName): Statements {
    const { key, values } = columnsOf(table);
    const name = `nemcon_${table}`;
    const where = key.map((column) => `${quoteName(column)} = ?`).join(" AND ");
    const all = [...key, ...values];
    const sql = {
      get: `SELECT ${values.map(quoteName).join(", ")} FROM main.${name} WHERE ${where}`,
      put: `INSERT OR REPLACE INTO main.${name} (${all.map(quoteName).join(", ")}) VALUES (${all.map(() => "?").join(", ")})`,
      remove: `DELETE FROM main.${name} WHERE ${where}`,
    };
    return {
      get: this.database.prepare(sql.get).safeIntegers(false),
      put: this.database.prepare(sql.put),
      remove: this.database.prepare(sql.remove),
    };
  }
}

function hasTables(database: Database.Database): boolean {
  return database.prepare("SELECT 1 FROM main.sqlite_schema WHERE name = 'nemcon_state'").get() !== undefined;
}

function definitionOf(name: OwnTableName): string {
  const { key, values } = ownTables[name];
  const columns = [...definitionsOf(key), ...definitionsOf(values)].join(", ");
  const primary = Object.keys(key).map(quoteName).join(", ");
  return `CREATE TABLE main.nemcon_${name} (${columns}, PRIMARY KEY (${primary})) STRICT, WITHOUT ROWID`;
}

/**
 * Prepares a restored copy: the lost database may have used positions and keys that the copy does not know. Positions go
 * on behind all of these, also in topics that the copy does not know, so that nobody takes a new message for an old one. Keys that say that they
 * were made before now are refused, since their requests may have been carried out. No token of a lock is given out or let
 * through that may have been given out before.
 *
 * @param restoredMs when the copy is restored, later than any copy before it; in milliseconds since 1970
 * @returns the last position that may have been used
 */
export function skipWhatWasUsed(database: Database.Database, restoredMs: number): number {
  new SqliteTables(database, () => 0, "").create();
  const last = restoredMs * NUMBERS_PER_MS;
  database.prepare("UPDATE main.nemcon_topics SET last = max(last, ?)").run(last);
  database
    .prepare("UPDATE main.nemcon_state SET keys_deleted_to = max(keys_deleted_to, ?), last_lost_number = ?")
    .run(restoredMs, last);
  return last;
}

/** More tokens of one lock, or messages of one topic, than there can be in a millisecond. */
const NUMBERS_PER_MS = 1_000;
