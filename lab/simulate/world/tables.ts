/**
 * nemcon's own tables (participant/tables) in the data of a simulated participant. They are never changed in place, as
 * everything in its image.
 */

import {
  NO_PARKED_KEYS,
  ownTables,
  slotOf,
  type Columns,
  type KeyOf,
  type NewMessage,
  type OwnTableName,
  type StoredTables,
  type StoredTopics,
  type TableChange,
  type ValuesOf,
} from "../../../participant/tables/index.ts";
import type { DeliveriesOptions } from "../../../participant/messaging/deliveries.ts";
import type { TransactionId } from "../../../protocols/index.ts";
import type { ConsumerLane, StoredMessage } from "../../../runtime/base/values/index.ts";

export interface SimulatedTopic {
  /** The position of its last message, also if that was deleted. */
  readonly last: number;
  /** By position. */
  readonly messages: ReadonlyMap<number, StoredMessage>;
}

export interface HeldMessage {
  readonly message: NewMessage;
  readonly transaction: TransactionId;
  readonly rank: number;
}

export interface SimulatedTables {
  /** By `rowName`. */
  readonly rows: ReadonlyMap<string, object>;
  readonly topics: ReadonlyMap<string, SimulatedTopic>;
  /** Committed messages that wait for an earlier branch (participant/tables/order.ts), in the order of their ranks. */
  readonly held: readonly HeldMessage[];
  /** How long the participant had run when they changed last. A crash loses the time since then. */
  readonly ageMs: number;
}

export const noTables: SimulatedTables = { rows: new Map(), topics: new Map(), held: [], ageMs: 0 };

/** The name of a row, for locks too. */
export function rowName(table: string, key: string): string {
  return `${table}\0${key}`;
}

/** The name of a row by its columns. */
export function nameOf(table: string, key: object): string {
  return rowName(table, Object.values(key).join("\0"));
}

export function rowIn<T extends OwnTableName>({ rows }: SimulatedTables, table: T, key: KeyOf<T>): ValuesOf<T> | null {
  return (rows.get(nameOf(table, key)) ?? null) as ValuesOf<T> | null;
}

/**
 * @param ageMs for how long the participant has run, over all its starts
 * @param service the name by which clients know it
 */
export function storedTables(tables: SimulatedTables, ageMs: number, service: string): StoredTables {
  return {
    ageMs,
    service,
    keysDeletedTo: 0,
    lastLostNumber: 0,
    get: (table, key) => rowIn(tables, table, key),
    // Only a coordinator's service sends receipts, and the simulator's clients enter below it.
    fencesAt: () => [],
    consumers: () => [],
    noteRewind: () => undefined,
    noteStop: () => undefined,
    ...messagesIn(() => tables),
    last: (topic) => tables.topics.get(topic)?.last ?? 0,
  };
}

function messagesIn(
  tables: () => SimulatedTables,
): Pick<StoredTables, "message" | "nextInLane" | "nextParked" | "parkedKeys"> {
  const later = (lane: ConsumerLane, after: number): number[] =>
    storedTopics(tables)
      .read(lane, after, Number.POSITIVE_INFINITY)
      .messages.map(({ position }) => position);
  const isParked = ({ topic, consumer }: ConsumerLane, position: number): boolean =>
    rowIn(tables(), "parked", { topic, consumer, position }) !== null;
  return {
    message: (topic, position) => tables().topics.get(topic)?.messages.get(position) ?? null,
    nextInLane: (lane, after) => later(lane, after)[0] ?? null,
    nextParked: (lane, after) => later(lane, after).find((position) => isParked(lane, position)) ?? null,
    // Only a store over a database holds a lane behind a parked message.
    parkedKeys: () => NO_PARKED_KEYS,
  };
}

/** The tables as those see them who give messages to consumers. */
export function consumersIn(tables: () => SimulatedTables): DeliveriesOptions["tables"] {
  return {
    get: (table, key) => rowIn(tables(), table, key),
    consumers: (topic) =>
      [...tables().rows.keys()].flatMap((name) => {
        const [table, of = "", consumer = ""] = name.split("\0");
        return table === "consumers" && (topic ?? of) === of ? [{ topic: of, consumer }] : [];
      }),
    ...messagesIn(tables),
    toTryAgain: () => [],
    firstRestored: () => null,
  };
}

/** Committed messages, as consumers read them. */
export function storedTopics(tables: () => SimulatedTables): StoredTopics {
  return {
    last: (topic) => tables().topics.get(topic)?.last ?? 0,
    read: ({ topic, lane, lanes }, after, mostMessages) => {
      const { last = 0, messages = new Map<number, StoredMessage>() } = tables().topics.get(topic) ?? {};
      const found = [...messages.values()]
        .filter(({ key, position }) => position > after && slotOf(key, position) % lanes === lane)
        .slice(0, mostMessages);
      const isWhole = found.length < mostMessages;
      return { messages: found, through: isWhole ? Math.max(after, last) : (found.at(-1)?.position ?? after) };
    },
  };
}

/** @returns the tables after a branch has committed */
export function changedTables(
  before: SimulatedTables,
  changes: readonly TableChange[],
  transaction: TransactionId,
  ageMs: number,
): SimulatedTables {
  if (changes.length === 0) return before;
  const rows = new Map(before.rows);
  const topics = new Map(before.topics);
  for (const change of changes) {
    if (change.table === "messages") {
      const { topic, key, body } = change.message;
      const { last, messages } = topics.get(topic) ?? { last: 0, messages: new Map<number, StoredMessage>() };
      const position = last + 1;
      const message = { position, key, body, transaction, atMs: 0 };
      topics.set(topic, { last: position, messages: new Map(messages).set(position, message) });
    } else if (change.values === null) rows.delete(nameOf(change.table, change.key));
    else rows.set(nameOf(change.table, change.key), withAge(change.table, change.values, ageMs));
  }
  return { rows, topics, held: before.held, ageMs: Math.floor(ageMs) };
}

/** Ages are those of the commit. */
function withAge(table: OwnTableName, values: object, ageMs: number): object {
  const columns: Columns = ownTables[table].values;
  const isAge = (name: string): boolean => columns[name] === "age";
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name, isAge(name) ? Math.floor(ageMs) : (value as unknown)]),
  );
}

/** The names of the rows that changes write. */
export function writtenRows(changes: readonly TableChange[]): string[] {
  return changes.flatMap((change) => (change.table === "messages" ? [] : [nameOf(change.table, change.key)]));
}
