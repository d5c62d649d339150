/** The messages that wait in a restored copy. Their consumers may have handled them after the copy was made. */

import type Database from "better-sqlite3";

/** park: no consumer gets them until an operator retries them. deliver: consumers get them, perhaps a second time. */
export type WaitingChoice = "park" | "deliver";

/** A type and no interface, so that it is JSON to the compiler. */
export type WaitingMessages = {
  readonly topic: string;
  /** Empty: they can't be parked, since they are delayed, or the copy knows no consumer of the topic. */
  readonly consumer: string;
  readonly count: number;
  readonly isParked: boolean;
};

export const RESTORED_REASON = "It waited in a restored backup, and may have been handled since.";
const UNTAKEN = `FROM main.nemcon_consumers c JOIN main.nemcon_messages m USING (topic)
  WHERE m.position > coalesce((SELECT position FROM main.nemcon_cursors own
    WHERE own.topic = c.topic AND own.consumer = c.consumer AND lane = slot % lanes), 0)`;
const COUNTS = `SELECT topic, consumer, count(*) AS count FROM (
    SELECT topic, consumer ${UNTAKEN}
    UNION ALL SELECT topic, consumer FROM main.nemcon_parked WHERE again = 1
    UNION ALL SELECT topic, '' FROM main.nemcon_delayed
    UNION ALL SELECT topic, '' FROM main.nemcon_messages WHERE topic NOT IN (SELECT topic FROM main.nemcon_consumers)
  ) GROUP BY topic, consumer ORDER BY topic, consumer`;
const PARK = `
  UPDATE main.nemcon_parked SET again = 0, reason = '${RESTORED_REASON}' WHERE again = 1;
  INSERT OR IGNORE INTO main.nemcon_parked (topic, consumer, position, key, body, "transaction", "atMs", reason, again)
    SELECT topic, consumer, position, key, body, transaction_id, at, '${RESTORED_REASON}', 0 ${UNTAKEN};
  INSERT OR REPLACE INTO main.nemcon_cursors (topic, consumer, lane, position, failures)
    SELECT topic, consumer, slot % lanes, max(position), 0 ${UNTAKEN} GROUP BY 1, 2, 3`;

type Count = Omit<WaitingMessages, "isParked">;

/** What a restore would find in a copy, without the messages of its prepared branches. */
export function countWaiting(database: Database.Database, choice: WaitingChoice): WaitingMessages[] {
  const counts = hasMessages(database) ? database.prepare<[], Count>(COUNTS).all() : [];
  return counts.map((each) => ({ ...each, isParked: choice === "park" && each.consumer !== "" }));
}

/** The messages that some consumer may still get: those that wait, and the parked ones. */
export function countKept(database: Database.Database): Count[] {
  if (!hasMessages(database)) return [];
  const parked = "SELECT topic, consumer, count(*) AS count FROM main.nemcon_parked GROUP BY topic, consumer";
  return [COUNTS, parked].flatMap((sql) => database.prepare<[], Count>(sql).all());
}

/** Inside the transaction of the restore, after its branches were applied. */
export function settleWaiting(database: Database.Database, choice: WaitingChoice): void {
  if (choice === "park") database.exec(PARK);
}

/** Early releases have none of these tables, and a schema tool may have dropped some. */
function hasMessages(database: Database.Database): boolean {
  const names = ["messages", "consumers", "cursors", "parked", "delayed"].map((name) => `'nemcon_${name}'`);
  const sql = `SELECT count(*) FROM main.sqlite_schema WHERE name IN (${names.join()})`;
  return Number(database.prepare(sql).pluck().get()) === names.length;
}
