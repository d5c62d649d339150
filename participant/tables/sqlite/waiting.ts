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

const REASON = "It waited in a restored backup, and may have been handled since.";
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
  UPDATE main.nemcon_parked SET again = 0, reason = '${REASON}' WHERE again = 1;
  INSERT OR IGNORE INTO main.nemcon_parked (topic, consumer, position, key, body, "transaction", "atMs", reason, again)
    SELECT topic, consumer, position, key, body, transaction_id, at, '${REASON}', 0 ${UNTAKEN};
  INSERT OR REPLACE INTO main.nemcon_cursors (topic, consumer, lane, position, failures)
    SELECT topic, consumer, slot % lanes, max(position), 0 ${UNTAKEN} GROUP BY 1, 2, 3`;

/** Inside the transaction of the restore, after its branches were applied. */
export function settleWaiting(database: Database.Database, choice: WaitingChoice): WaitingMessages[] {
  const counts = database.prepare<[], Omit<WaitingMessages, "isParked">>(COUNTS).all();
  if (choice === "park") database.exec(PARK);
  return counts.map((each) => ({ ...each, isParked: choice === "park" && each.consumer !== "" }));
}
