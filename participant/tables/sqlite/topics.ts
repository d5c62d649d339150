/** Topics in the SQLite file. Positions are drawn when a transaction is applied, so they are in the order of the commits. */

import type Database from "better-sqlite3";
import { assert, type TransactionId } from "../../../protocols/index.ts";
import type { ConsumerLane, StoredMessage, TopicStatus } from "../../../runtime/base/values/index.ts";
import {
  MESSAGE_BYTES,
  sizeOfMessage,
  slotOf,
  type LaneMessages,
  type NewMessage,
  type OrderKey,
  type Release,
  type StoredTopics,
} from "../index.ts";

export const TOPIC_TABLES = `
CREATE TABLE main.nemcon_topics (
  topic TEXT NOT NULL PRIMARY KEY, last INTEGER NOT NULL, messages INTEGER NOT NULL, bytes INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE TABLE main.nemcon_messages (
  topic TEXT NOT NULL, position INTEGER NOT NULL, slot INTEGER NOT NULL, at INTEGER NOT NULL,
  transaction_id TEXT NOT NULL, key TEXT NOT NULL, body TEXT NOT NULL, PRIMARY KEY (topic, position)
) STRICT, WITHOUT ROWID;
CREATE TABLE main.nemcon_delayed (
  id INTEGER PRIMARY KEY, due INTEGER NOT NULL,
  topic TEXT NOT NULL, transaction_id TEXT NOT NULL, key TEXT NOT NULL, body TEXT NOT NULL
) STRICT;
CREATE INDEX main.nemcon_delayed_due ON nemcon_delayed (due);`;

/**
 * A message that is held behind an undecided one (tables/order.ts) lies among the delayed ones, with this plus its rank as
 * `due`. That is below every age, so releases that hold nothing back deliver it at once.
 */
const HELD = -(2 ** 52);

/** How many messages of all lanes a call of `read` looks at. */
const MOST_SCANNED = 4_000;
/** `read` returns no further message when those before have so many characters. */
const MOST_CHARACTERS = 1024 * 1024;
/** As `sizeOfMessage`. */
const SIZE = `octet_length(key) + octet_length(body) + ${MESSAGE_BYTES}`;

/** By how much a topic grows in a transaction, and its last position then. */
interface Growth {
  last: number;
  messages: number;
  bytes: number;
}

type Size = readonly [position: number, bytes: number, atMs: number];
type Delayed = Omit<NewMessage, "delayMs"> & {
  readonly id: number;
  readonly transaction: TransactionId;
};

type TopicRow = Omit<TopicStatus, "consumers">;

const TOPIC_ROWS = "SELECT topic, last, messages, bytes FROM main.nemcon_topics";

/** Works on the journal's connection: reads outside its transaction, and writes inside. */
export class SqliteTopics implements StoredTopics {
  private readonly database: Database.Database;
  private prepared: ReturnType<typeof prepareAll> | null = null;
  /** What `append` changes in the table of topics, which `finish` writes once for many messages. */
  private readonly growth = new Map<string, Growth>();

  constructor(database: Database.Database) {
    this.database = database;
  }

  /** Prepared when first needed, since a new database has no such tables before. */
  private get statements(): ReturnType<typeof prepareAll> {
    return (this.prepared ??= prepareAll(this.database));
  }

  /**
   * Adds a message. `finish` must follow in the same transaction.
   *
   * @param ageMs of the participant; a message with a delay gets its position when that has passed
   * @param heldRank it gets its position by `release`; null: it is not held
   */
  append(message: NewMessage, transaction: TransactionId, ageMs: number, heldRank: number | null = null): void {
    const { topic, key, body, delayMs } = message;
    const growth = this.growthOf(topic);
    growth.messages += 1;
    growth.bytes += sizeOfMessage(message);
    const due = heldRank === null ? Math.ceil(ageMs + delayMs) : HELD + heldRank;
    if (delayMs === 0 && heldRank === null) this.place(message, transaction);
    else this.statements.delay.run(due, topic, transaction, key, body);
  }

  /** Gives held messages their positions. `finish` must follow in the same transaction. */
  release({ topic, key, through }: Release): void {
    const { held, delayed, remove } = this.statements;
    for (const id of held.all(Math.min(HELD + through, -1), topic, key)) {
      const { transaction, ...message } = delayed.get(id) as Delayed;
      remove.run(id);
      this.place(message, transaction);
    }
  }

  /** The keys that have held messages, each with the highest rank. */
  heldKeys(): (OrderKey & { readonly rank: number })[] {
    const sql = `SELECT topic, key, max(due) - (${HELD}) AS rank FROM main.nemcon_delayed WHERE due < 0 GROUP BY topic, key`;
    return this.database.prepare<[], OrderKey & { readonly rank: number }>(sql).all();
  }

  /** To be called before `append`: a transaction that was rolled back may have left something. */
  begin(): void {
    this.growth.clear();
  }

  finish(): void {
    for (const [topic, { last, messages, bytes }] of this.growth)
      this.statements.grow.run(topic, last, messages, bytes);
    this.growth.clear();
  }

  private growthOf(topic: string): Growth {
    let growth = this.growth.get(topic);
    if (growth === undefined) this.growth.set(topic, (growth = { last: this.last(topic), messages: 0, bytes: 0 }));
    return growth;
  }

  /** Gives delayed messages their positions, a limited number at a time, and these held ones. @returns their topics */
  placeDue(ageMs: number, releases: readonly Release[] = []): string[] {
    const { due, remove } = this.statements;
    const messages = due.all(ageMs);
    this.begin();
    for (const release of releases) this.release(release);
    for (const { id, transaction, ...message } of messages) {
      remove.run(id);
      this.place(message, transaction);
    }
    this.finish();
    return [...releases, ...messages].map(({ topic }) => topic);
  }

  /** The participant's age when the next delayed message is due; null: there is none. */
  get nextDueMs(): number | null {
    return this.statements.nextDue.get() ?? null;
  }

  last(topic: string): number {
    return this.statements.last.get(topic) ?? 0;
  }

  message(topic: string, position: number): StoredMessage | null {
    return this.statements.get.get(topic, position) ?? null;
  }

  nextInLane({ topic, lane, lanes }: ConsumerLane, after: number): number | null {
    return this.statements.nextInLane.get(topic, after, lanes, lane) ?? null;
  }

  read({ topic, lane, lanes }: Omit<ConsumerLane, "consumer">, after: number, mostMessages: number): LaneMessages {
    const { positions, lastScanned } = this.statements;
    const messages: StoredMessage[] = [];
    let [through, characters] = [after, 0];
    const found = positions.all(topic, after, lanes, lane, mostMessages);
    for (const position of found) {
      const message = this.message(topic, position);
      if (message === null) continue;
      characters += message.body.length;
      if (messages.length > 0 && characters > MOST_CHARACTERS) return { messages, through };
      messages.push(message);
      through = position;
    }
    if (found.length === mostMessages) return { messages, through };
    return { messages, through: lastScanned.get(topic, after) ?? Math.max(after, this.last(topic)) };
  }

  /** The bytes of all messages that are kept. */
  get bytes(): number {
    return this.statements.bytes.get() ?? 0;
  }

  /** The topics by their bytes, the largest first. */
  largest(most = -1): TopicRow[] {
    return this.database.prepare<[number], TopicRow>(`${TOPIC_ROWS} ORDER BY bytes DESC, topic LIMIT ?`).all(most);
  }

  named(name: string): TopicRow[] {
    return this.database.prepare<[string], TopicRow>(`${TOPIC_ROWS} WHERE topic = ?`).all(name);
  }

  /** The topics after this one, by their names. */
  after(name: string, most: number): TopicRow[] {
    const sql = `${TOPIC_ROWS} WHERE topic > ? ORDER BY topic LIMIT ?`;
    return this.database.prepare<[string, number], TopicRow>(sql).all(name, most);
  }

  /** When the topic's first message was committed; null: it has none up to this position. */
  firstCommitMs(topic: string, through: number): number | null {
    return this.statements.firstAt.get(topic, through) ?? null;
  }

  /**
   * Deletes the topic's first messages up to this position: a limited number, and not many bytes, at a time.
   *
   * @param untilMs the first message that was committed later stays, with all after it
   */
  deleteThrough(topic: string, through: number, untilMs: number): void {
    assert(through <= this.last(topic), "no consumer has taken more messages than there are");
    const { sizes, deleteThrough, forget } = this.statements;
    let [count, bytes, last] = [0, 0, 0];
    for (const [position, size, atMs] of sizes.iterate(topic, through)) {
      if (atMs > untilMs) break;
      [count, bytes, last] = [count + 1, bytes + size, position];
      if (bytes > MOST_DELETED_BYTES) break;
    }
    if (count === 0) return;
    deleteThrough.run(topic, last);
    forget.run(count, bytes, topic);
  }

  private place({ topic, key, body }: Omit<NewMessage, "delayMs">, transaction: TransactionId): void {
    const growth = this.growthOf(topic);
    growth.last += 1;
    const position = growth.last;
    assert(Number.isSafeInteger(position), "each message has a position of its own");
    this.statements.insert.run(topic, position, slotOf(key, position), Date.now(), transaction, key, body);
  }
}

/** How many messages, and bytes of them, are deleted or placed in one transaction, which holds up others. */
const MOST_AT_ONCE = 500;
const MOST_DELETED_BYTES = 4 * 1024 * 1024;

function prepareAll(database: Database.Database) {
  const scanned = `SELECT position, slot FROM main.nemcon_messages WHERE topic = ? AND position > ? ORDER BY position LIMIT ${MOST_SCANNED}`;
  const one = <Row>(sql: string) => database.prepare<unknown[], Row>(sql).pluck();
  return {
    grow: database.prepare(
      `INSERT INTO main.nemcon_topics (topic, last, messages, bytes) VALUES (?, ?, ?, ?) ON CONFLICT (topic) DO UPDATE
       SET last = excluded.last, messages = messages + excluded.messages, bytes = bytes + excluded.bytes`,
    ),
    insert: database.prepare(
      "INSERT INTO main.nemcon_messages (topic, position, slot, at, transaction_id, key, body) VALUES (?, ?, ?, ?, ?, ?, ?)",
    ),
    delay: database.prepare(
      "INSERT INTO main.nemcon_delayed (due, topic, transaction_id, key, body) VALUES (?, ?, ?, ?, ?)",
    ),
    due: database.prepare<unknown[], Delayed>(
      `SELECT id, topic, transaction_id AS "transaction", key, body FROM main.nemcon_delayed
       WHERE due BETWEEN 0 AND ? ORDER BY due, id LIMIT ${MOST_AT_ONCE}`,
    ),
    held: one<number>("SELECT id FROM main.nemcon_delayed WHERE due <= ? AND topic = ? AND key = ? ORDER BY due, id"),
    delayed: database.prepare<unknown[], Delayed>(
      'SELECT id, topic, transaction_id AS "transaction", key, body FROM main.nemcon_delayed WHERE id = ?',
    ),
    remove: database.prepare("DELETE FROM main.nemcon_delayed WHERE id = ?"),
    nextDue: one<number | null>("SELECT min(due) FROM main.nemcon_delayed WHERE due >= 0"),
    last: one<number>(
      "SELECT coalesce((SELECT last FROM main.nemcon_topics WHERE topic = ?), last_lost_number) FROM main.nemcon_state",
    ),
    get: database.prepare<unknown[], StoredMessage>(
      'SELECT position, key, body, transaction_id AS "transaction", at AS atMs FROM main.nemcon_messages WHERE topic = ? AND position = ?',
    ),
    positions: one<number>(`SELECT position FROM (${scanned}) WHERE slot % ? = ? ORDER BY position LIMIT ?`),
    nextInLane: one<number>(
      "SELECT position FROM main.nemcon_messages WHERE topic = ? AND position > ? AND slot % ? = ? ORDER BY position LIMIT 1",
    ),
    // null: there are fewer.
    lastScanned: one<number | null>(`SELECT iif(count(*) = ${MOST_SCANNED}, max(position), NULL) FROM (${scanned})`),
    bytes: one<number | null>("SELECT sum(bytes) FROM main.nemcon_topics"),
    firstAt: one<number>(
      "SELECT at FROM main.nemcon_messages WHERE topic = ? AND position <= ? ORDER BY position LIMIT 1",
    ),
    sizes: database
      .prepare<unknown[], Size>(
        `SELECT position, ${SIZE}, at FROM main.nemcon_messages WHERE topic = ? AND position <= ? ORDER BY position LIMIT ${MOST_AT_ONCE}`,
      )
      .raw(),
    deleteThrough: database.prepare("DELETE FROM main.nemcon_messages WHERE topic = ? AND position <= ?"),
    forget: database.prepare(
      "UPDATE main.nemcon_topics SET messages = messages - ?, bytes = bytes - ? WHERE topic = ?",
    ),
  };
}
