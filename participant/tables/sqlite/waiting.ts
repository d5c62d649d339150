/** The messages that wait in a restored copy. Their consumers may have handled them after the copy was made. */

import type Database from "better-sqlite3";
import { MESSAGE_ID, RETRIES_LANE } from "../../../runtime/base/values/index.ts";
import { DELIVERED, RECEIPT_ROWS, RENUMBERED_AT, RESTORED_WITH_DATA, UNKNOWN_POSITION } from "../index.ts";
import { SqliteTopics } from "./topics.ts";

/** park: those that might take effect twice wait until an operator retries them. deliver: consumers get them all. */
export type WaitingChoice = "park" | "deliver";

/** A type and no interface, so that it is JSON to the compiler. */
export type WaitingMessages = {
  readonly topic: string;
  /** Empty: they can't be parked, since they are delayed, or the copy knows no consumer of the topic. */
  readonly consumer: string;
  readonly count: number;
  readonly isParked: boolean;
  /** Present if they take effect once, although they are delivered. */
  readonly isHarmless?: true;
};

/** How far a copy has come in a topic of its own, or with `consumer` in that of a participant. */
export type TopicPosition = {
  readonly topic: string;
  readonly position: number;
  readonly sender?: string;
  readonly consumer?: string;
};

export interface RestoredCopy {
  /** The participant whose data is in this file, and so has gone back with its messages; empty: the file is a journal. */
  readonly home: string;
  /** Messages above this position have got it from the restore, and may have been delivered under another one. */
  readonly lastLost: number;
}

export const RESTORED_REASON = "It waited in a restored backup, and may have been handled since.";
const NOTES = `${RECEIPT_ROWS} n WHERE n.sender = '' AND n.topic = c.topic AND n.consumer = c.consumer`;
/** An inbox knows a message by its position or its id. Effects in this file alone have gone back with the cursor. */
const CONSUMERS = `WITH consumers AS MATERIALIZED (SELECT *,
    coalesce((SELECT min(token) FROM ${NOTES} AND field = 'inbox'), 0) AS has_inbox,
    coalesce((SELECT min(home = :home) FROM ${NOTES}), 0) AS is_here
  FROM main.nemcon_consumers c)`;
const IS_HARMLESS = `(is_here OR has_inbox AND (position <= :lastLost OR json_type(body, '$.${MESSAGE_ID}') IS 'text'))`;
const UNTAKEN = `FROM consumers c JOIN main.nemcon_messages m USING (topic)
  WHERE m.position > coalesce((SELECT position FROM main.nemcon_cursors own
    WHERE own.topic = c.topic AND own.consumer = c.consumer AND lane = slot % lanes), 0)`;
const RETRIED = "FROM main.nemcon_parked JOIN consumers USING (topic, consumer) WHERE again = 1";
const COUNTS = `${CONSUMERS} SELECT topic, consumer, count(*) AS count, harmless FROM (
    SELECT topic, consumer, ${IS_HARMLESS} AS harmless ${UNTAKEN}
    UNION ALL SELECT topic, consumer, ${IS_HARMLESS} ${RETRIED}
    UNION ALL SELECT topic, '', 0 FROM main.nemcon_delayed
    UNION ALL SELECT topic, '', 0 FROM main.nemcon_messages WHERE topic NOT IN (SELECT topic FROM main.nemcon_consumers)
  ) GROUP BY topic, consumer, harmless ORDER BY topic, consumer, harmless`;
/** For one consumer. Its cursors pass all its messages, so the harmless ones are parked too, and retried at once. */
const OF_CONSUMER = "AND topic = :topic AND consumer = :consumer";
const PARK = [
  `UPDATE main.nemcon_parked SET again = 0, reason = '${RESTORED_REASON}'
    WHERE (topic, consumer, position) IN (SELECT topic, consumer, position ${RETRIED} ${OF_CONSUMER} AND NOT ${IS_HARMLESS})`,
  `INSERT OR IGNORE INTO main.nemcon_parked (topic, consumer, position, key, body, "transaction", "atMs", reason, again)
    SELECT topic, consumer, position, key, body, transaction_id, at, '${RESTORED_REASON}', ${IS_HARMLESS} ${UNTAKEN} ${OF_CONSUMER}`,
  `INSERT OR REPLACE INTO main.nemcon_cursors (topic, consumer, lane, position, failures)
    SELECT topic, consumer, slot % lanes, max(position), 0 ${UNTAKEN} ${OF_CONSUMER} GROUP BY 1, 2, 3`,
];

const PUT_FENCES = "INSERT OR REPLACE INTO main.nemcon_fences (at, lock, token)";
const PUT_FENCE = `${PUT_FENCES} VALUES (?, ?, ?)`;

type Count = Pick<WaitingMessages, "topic" | "consumer" | "count">;

function countsIn(database: Database.Database, copy: RestoredCopy): (Count & { readonly harmless: number })[] {
  return hasMessages(database)
    ? database.prepare<[RestoredCopy], Count & { harmless: number }>(COUNTS).safeIntegers(false).all(copy)
    : [];
}

/** What a restore would find in a copy, without the messages of its prepared branches. */
export function countWaiting(
  database: Database.Database,
  choice: WaitingChoice,
  copy: RestoredCopy,
): WaitingMessages[] {
  return countsIn(database, copy).map(({ harmless, ...each }) =>
    harmless === 1
      ? { ...each, isParked: false, isHarmless: true }
      : { ...each, isParked: choice === "park" && each.consumer !== "" },
  );
}

/** With several lanes, a consumer's position is that of its slowest one. */
export function positionsIn(database: Database.Database): TopicPosition[] {
  if (!hasMessages(database)) return [];
  const handled = `SELECT sender, topic, consumer, min(token) AS position FROM ${RECEIPT_ROWS}
    WHERE home = '' AND field = 'position' AND lane <> ${RETRIES_LANE} AND token < ${UNKNOWN_POSITION} GROUP BY 1, 2, 3`;
  const own = "SELECT topic, last AS position FROM main.nemcon_topics";
  return [own, handled].flatMap((sql) => database.prepare<[], TopicPosition>(sql).safeIntegers(false).all());
}

/** The messages that some consumer may still get: those that wait, and the parked ones. */
export function countKept(database: Database.Database): Count[] {
  if (!hasMessages(database)) return [];
  const parked = "SELECT topic, consumer, count(*) AS count FROM main.nemcon_parked GROUP BY topic, consumer";
  const waiting = countsIn(database, { home: "", lastLost: UNKNOWN_POSITION });
  return [
    ...waiting.map(({ topic, consumer, count }) => ({ topic, consumer, count })),
    ...database.prepare<[], Count>(parked).all(),
  ];
}

/**
 * Gives positions to the messages that the copy holds behind branches which have aborted. The lost node may have delivered
 * them, so they have to be among those that are counted and parked.
 */
export function releaseHeld(database: Database.Database): void {
  if (!hasMessages(database)) return;
  const topics = new SqliteTopics(database);
  topics.begin();
  for (const { rank, ...key } of topics.heldKeys()) topics.release({ ...key, through: rank });
  topics.finish();
}

/** Inside the transaction of the restore, after its branches were applied. */
export function settleWaiting(database: Database.Database, choice: WaitingChoice, copy: RestoredCopy): void {
  database
    .prepare(`${PUT_FENCES} SELECT ?, topic, last FROM main.nemcon_topics WHERE last > ?`)
    .run(RENUMBERED_AT, copy.lastLost);
  if (choice === "deliver") {
    // Without its notes, the sender does not follow the consumers' receipts past these messages.
    database.exec(`DELETE FROM main.nemcon_fences WHERE at IN
      (SELECT at FROM ${RECEIPT_ROWS} WHERE sender = '' AND field = 'inbox' AND token = 0)`);
    database.prepare(PUT_FENCE).run(DELIVERED.at, DELIVERED.lock, copy.lastLost);
  }
  for (const { topic, consumer, isParked } of countWaiting(database, choice, copy))
    if (isParked) for (const sql of PARK) database.prepare(`${CONSUMERS} ${sql}`).run({ ...copy, topic, consumer });
}

/** Inside the transaction of the restore. @param isWhole whether the copy has had its data and its receipts */
export function proveReceipts(database: Database.Database, isWhole: boolean): void {
  const { at, lock } = RESTORED_WITH_DATA;
  database.exec(
    `DELETE FROM main.nemcon_fences WHERE (at, lock) IN (SELECT at, lock FROM ${RECEIPT_ROWS} WHERE field = 'back')`,
  );
  if (isWhole) database.prepare(PUT_FENCE).run(at, lock, 1);
}

/** Early releases have none of these tables, and a schema tool may have dropped some. */
export function hasMessages(database: Database.Database): boolean {
  const names = ["messages", "consumers", "cursors", "parked", "delayed", "fences", "topics"].map(
    (name) => `'nemcon_${name}'`,
  );
  const sql = `SELECT count(*) FROM main.sqlite_schema WHERE name IN (${names.join()})`;
  return Number(database.prepare(sql).pluck().get()) === names.length;
}
