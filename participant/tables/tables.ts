/**
 * nemcon's own tables in a participant's database: idempotency keys, messages, consumers and locks. They change in the
 * same transaction as the application's tables.
 */

import type { ConsumerLane, StoredMessage } from "../../runtime/base/values/index.ts";
import { laneOf } from "./topics.ts";

/**
 * An `age` is the participant's age (`StoredTables.ageMs`) when the change is applied. A branch may be applied long after
 * it was prepared, and after a restart.
 */
const columnTypes = { text: "TEXT", integer: "INTEGER", bytes: "BLOB", age: "INTEGER" } as const;
type ColumnType = keyof typeof columnTypes;
export type Columns = Readonly<Record<string, ColumnType>>;

interface OwnTable {
  /** The columns of the primary key. */
  readonly key: Columns;
  readonly values: Columns;
}

export const ownTables = {
  /** Which transaction used an idempotency key, and what it answered. */
  keys: {
    key: { caller: "text", key: "text" },
    values: { transaction: "text", payload: "bytes", results: "bytes", value: "text", age: "age" },
  },
  consumers: { key: { topic: "text", consumer: "text" }, values: { lanes: "integer" } },
  /** Up to which position a consumer has taken the messages of a lane, and how often the next one has failed. */
  cursors: {
    key: { topic: "text", consumer: "text", lane: "integer" },
    values: { position: "integer", failures: "integer" },
  },
  /** Messages that a consumer could not handle. again: 1 if a worker is to get it once more, 2 if that has failed, and otherwise 0. */
  parked: {
    key: { topic: "text", consumer: "text", position: "integer" },
    values: { key: "text", body: "text", transaction: "text", atMs: "integer", reason: "text", again: "integer" },
  },
  /** Who holds a lock: from `granted` on, for `duration` milliseconds. The row stays when the lock is free. */
  locks: {
    key: { lock: "text" },
    values: { token: "integer", holder: "text", duration: "integer", granted: "age" },
  },
  /** The highest token that was seen here of a lock that another participant keeps, `at`. */
  fences: { key: { at: "text", lock: "text" }, values: { token: "integer" } },
} as const satisfies Readonly<Record<string, OwnTable>>;

export type OwnTableName = keyof typeof ownTables;

interface JavaScriptTypes {
  readonly text: string;
  readonly integer: number;
  readonly bytes: Uint8Array;
  readonly age: number;
}
type RowOf<C extends Columns> = { readonly [Name in keyof C]: JavaScriptTypes[C[Name]] };
export type KeyOf<T extends OwnTableName> = RowOf<(typeof ownTables)[T]["key"]>;
export type ValuesOf<T extends OwnTableName> = RowOf<(typeof ownTables)[T]["values"]>;

export interface NewMessage {
  readonly topic: string;
  readonly key: string;
  readonly body: string;
  readonly delayMs: number;
}

/** A change that a branch makes when it commits. */
export type TableChange =
  | {
      readonly [T in OwnTableName]: { readonly table: T; readonly key: KeyOf<T>; readonly values: ValuesOf<T> | null };
    }[OwnTableName]
  /** A message gets its position when the change is applied, so that positions are in the order of the commits. */
  | { readonly table: "messages"; readonly message: NewMessage };

/** The keys of a consumer's parked messages. Messages without a key hold none. */
export interface ParkedKeys {
  readonly size: number;
  /** The position of the key's first parked message after this position; null: there is none. */
  after(key: string, position: number): number | null;
}

export const NO_PARKED_KEYS: ParkedKeys = { size: 0, after: () => null };

/** What is committed in these tables. */
export interface StoredTables {
  get<T extends OwnTableName>(table: T, key: KeyOf<T>): ValuesOf<T> | null;
  /** The message at a position of a topic; null: there is none, or it is no longer kept. */
  message(topic: string, position: number): StoredMessage | null;
  /** The position of the topic's last message, also if that was deleted; without one: the number before its first. */
  last(topic: string): number;
  /** The position of the lane's first message after a position; null: there is none. */
  nextInLane(lane: ConsumerLane, after: number): number | null;
  /** The same among the messages that the consumer has parked. */
  nextParked(lane: ConsumerLane, after: number): number | null;
  parkedKeys(consumer: KeyOf<"consumers">): ParkedKeys;
  /** The consumers of a topic. */
  consumers(topic: string): readonly KeyOf<"consumers">[];
  /** A branch takes a consumer back to messages that it has found kept, so none is to be deleted for a while. */
  noteRewind(): void;
  /** Lets operators see whether a consumer has stopped, until the participant restarts. */
  noteStop(consumer: KeyOf<"consumers">, isStopped: boolean): void;
  /** The committed fences with this value of `at`. */
  fencesAt(at: string): readonly { readonly lock: string; readonly token: number }[];
  /** How long this participant has run, in milliseconds, over all its starts. A crash may lose the last of it. */
  readonly ageMs: number;
  /** The name by which clients know this participant. */
  readonly service: string;
  /** The latest time that a deleted idempotency key said it was made at; 0: none was deleted that said so. */
  readonly keysDeletedTo: number;
  /** Positions of messages and tokens of locks up to this number may have been used before a copy was restored. */
  readonly lastLostNumber: number;
}

/** The tables as a branch sees them: with what it has changed itself. */
export class BranchView implements StoredTables {
  private readonly stored: StoredTables;
  readonly changes: TableChange[];

  constructor(stored: StoredTables, changes: readonly TableChange[]) {
    this.stored = stored;
    this.changes = [...changes];
  }

  get ageMs(): number {
    return this.stored.ageMs;
  }

  get service(): string {
    return this.stored.service;
  }

  get lastLostNumber(): number {
    return this.stored.lastLostNumber;
  }

  get keysDeletedTo(): number {
    return this.stored.keysDeletedTo;
  }

  get<T extends OwnTableName>(table: T, key: KeyOf<T>): ValuesOf<T> | null {
    const own = this.changes.findLast((change) => change.table === table && isSameKey(change.key, key));
    return own === undefined ? this.stored.get(table, key) : (own as { readonly values: ValuesOf<T> | null }).values;
  }

  message(topic: string, position: number): StoredMessage | null {
    return this.stored.message(topic, position);
  }

  last(topic: string): number {
    return this.stored.last(topic);
  }

  consumers(topic: string): readonly KeyOf<"consumers">[] {
    return this.stored.consumers(topic);
  }

  noteStop(consumer: KeyOf<"consumers">, isStopped: boolean): void {
    this.stored.noteStop(consumer, isStopped);
  }

  noteRewind(): void {
    this.stored.noteRewind();
  }

  fencesAt(at: string): ReturnType<StoredTables["fencesAt"]> {
    return this.stored.fencesAt(at);
  }

  nextInLane(lane: ConsumerLane, after: number): number | null {
    return this.stored.nextInLane(lane, after);
  }

  nextParked(lane: ConsumerLane, after: number): number | null {
    let next = this.stored.nextParked(lane, after);
    for (const change of this.changes) {
      if (change.table !== "consumers" && change.table !== "parked") continue;
      if (change.key.topic !== lane.topic || change.key.consumer !== lane.consumer) continue;
      // A consumer is forgotten with its parked messages.
      if (change.table === "consumers") next = null;
      else if (change.values !== null) {
        const { position } = change.key;
        const isInLane = laneOf({ key: change.values.key, position }, lane.lanes) === lane.lane;
        if (isInLane && position > after) next = Math.min(next ?? position, position);
      }
    }
    return next;
  }

  /** Only committed messages hold their keys, since a worker parks in a transaction of its own. */
  parkedKeys({ topic, consumer }: KeyOf<"consumers">): ParkedKeys {
    const isNew = this.changes.some((each) => each.table === "consumers" && isSameKey(each.key, { topic, consumer }));
    return isNew ? NO_PARKED_KEYS : this.stored.parkedKeys({ topic, consumer });
  }
}

/** The idempotency key that these changes use up; null: none. */
export function keyIn(changes: readonly TableChange[]): KeyOf<"keys"> | null {
  return changes.find((change) => change.table === "keys")?.key ?? null;
}

function isSameKey(a: object, b: object): boolean {
  return keyText(a) === keyText(b);
}

/** A row's key as text, for locks. */
export function keyText(key: object): string {
  return Object.values(key).join("\0");
}

export function columnsOf(table: OwnTableName): {
  readonly key: readonly string[];
  readonly values: readonly string[];
} {
  const { key, values } = ownTables[table];
  return { key: Object.keys(key), values: Object.keys(values) };
}

/** Each column's name and SQL type. */
export function definitionsOf(columns: Columns): string[] {
  return Object.entries(columns).map(([name, type]) => `"${name}" ${columnTypes[type]} NOT NULL`);
}
