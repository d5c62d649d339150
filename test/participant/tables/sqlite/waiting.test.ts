/** A restore parks exactly the messages that each consumer had not taken. */

import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { SqliteTables } from "../../../../participant/tables/sqlite/tables.ts";
import { receiptKey } from "../../../../participant/tables/receipt-rows.ts";
import { countWaiting, settleWaiting } from "../../../../participant/tables/sqlite/waiting.ts";

const copy = { home: "shop", lastLost: 2 };
const message = (topic: string, delayMs = 0, body = "1") =>
  ({ table: "messages", message: { topic, key: "", body, delayMs } }) as const;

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
    expect(countWaiting(database, choice, copy)).toEqual([
      { topic: "t", consumer: "", count: 1, isParked: false },
      { topic: "t", consumer: "behind", count: 3, isParked },
      { topic: "t", consumer: "done", count: 1, isParked },
      { topic: "unread", consumer: "", count: 1, isParked: false },
    ]);
    settleWaiting(database, choice, copy);
    expect(tables.firstRestored("t")).toBe(isParked ? 1 : null);
    expect(tables.parked("t", "behind").map(({ position }) => position)).toEqual(isParked ? [1, 3, 4] : []);
    expect(tables.toTryAgain("t", "done")).toEqual(isParked ? [] : [[2, ""]]);
    expect(countWaiting(database, choice, copy).filter(({ consumer }) => consumer !== "")).toHaveLength(
      isParked ? 0 : 2,
    );
  },
);

test("only a message that might take effect twice waits for an operator", () => {
  const database = new Database(":memory:");
  onTestFinished(() => void database.close());
  const tables = new SqliteTables(database, () => 0, "");
  tables.create();
  // The last two have got their positions from the restore.
  const changes = ["1", "2", "3", '{"nemconId":"a"}'].map((body) => message("t", 0, body));
  tables.order.voted("id", changes, 1);
  tables.apply([{ transaction: "id", changes }]);
  const homes = { here: ["shop"], elsewhere: ["bank"], both: ["shop", "bank"], inbox: ["bank"], unknown: [] };
  for (const [consumer, names] of Object.entries(homes)) {
    database.prepare("INSERT INTO nemcon_consumers VALUES ('t', ?, 1)").run(consumer);
    for (const home of names) {
      const { at, lock } = receiptKey({ sender: "", topic: "t", consumer }, home, 0, "inbox");
      database.prepare("INSERT INTO nemcon_fences VALUES (?, ?, ?)").run(at, lock, Number(consumer === "inbox"));
    }
  }
  settleWaiting(database, "park", copy);
  const waiting = (consumer: string) =>
    tables.parked("t", consumer).flatMap((each) => (each.isAgain ? [] : each.position));
  expect(Object.keys(homes).map(waiting)).toEqual([[], [1, 2, 3, 4], [1, 2, 3, 4], [3], [1, 2, 3, 4]]);
  expect(tables.toTryAgain("t", "inbox").map(([position]) => position)).toEqual([1, 2, 4]);
});
