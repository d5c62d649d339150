/** A restore parks exactly the messages that each consumer had not taken. */

import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { SqliteTables } from "../../../../participant/tables/sqlite/tables.ts";
import { countWaiting, settleWaiting } from "../../../../participant/tables/sqlite/waiting.ts";

const message = (topic: string, delayMs = 0) =>
  ({ table: "messages", message: { topic, key: "", body: "1", delayMs } }) as const;

test.for(["park", "deliver"] as const)(
  "%s, with lanes, a retried message, a delay and a topic without consumers",
  (choice) => {
    const database = new Database(":memory:");
    onTestFinished(() => void database.close());
    const tables = new SqliteTables(database, () => 0, "");
    tables.create();
    const changes = [...["t", "t", "t", "t", "unread"].map((topic) => message(topic)), message("t", 5)];
    tables.order.voted("id", changes, 1);
    tables.apply([{ transaction: "id", changes }]);
    // Lane 0 has the even positions, and lane 1 has taken nothing.
    database.exec(`INSERT INTO nemcon_consumers VALUES ('t', 'behind', 2), ('t', 'done', 1);
    INSERT INTO nemcon_cursors VALUES ('t', 'behind', 0, 2, 3), ('t', 'done', 0, 4, 0);
    INSERT INTO nemcon_parked VALUES ('t', 'done', 2, '', '1', 'id', 0, 'failed', 1)`);
    const isParked = choice === "park";
    expect(countWaiting(database, choice)).toEqual([
      { topic: "t", consumer: "", count: 1, isParked: false },
      { topic: "t", consumer: "behind", count: 3, isParked },
      { topic: "t", consumer: "done", count: 1, isParked },
      { topic: "unread", consumer: "", count: 1, isParked: false },
    ]);
    settleWaiting(database, choice);
    expect(tables.firstRestored("t")).toBe(isParked ? 1 : null);
    expect(tables.parked("t", "behind").map(({ position }) => position)).toEqual(isParked ? [1, 3, 4] : []);
    expect(tables.toTryAgain("t", "done")).toEqual(isParked ? [] : [2]);
    expect(countWaiting(database, choice).filter(({ consumer }) => consumer !== "")).toHaveLength(isParked ? 0 : 2);
  },
);
