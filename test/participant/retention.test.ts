/** What a participant keeps of keys and messages is gone when their time is over, however many there were. */

import { afterAll, expect, test } from "vitest";
import { Shop } from "./shop.ts";
import { byTier } from "../support/counts.ts";

const TURNS = byTier({ quick: 20, ci: 20, soak: 400 });
const TOGETHER = 250;
const HOUR_MS = 3_600_000;

const shop = new Shop({}, Date.now);
afterAll(() => shop.close());

test(`${TURNS * TOGETHER} keys and messages`, async () => {
  const items = JSON.stringify(Array.from({ length: TOGETHER }, (_, at) => `item ${at}`));
  const statement = "INSERT INTO stock SELECT value, 0 FROM json_each(?)";
  shop.run([{ kind: "sql", statement, parameters: [items], expectRows: TOGETHER }]);
  for (let turn = 0; turn < TURNS; turn += 1)
    shop.runAll(
      Array.from({ length: TOGETHER }, (_, at) => ({
        key: `order ${turn} ${at}`,
        operations: [
          {
            kind: "sql",
            statement: "UPDATE stock SET count = count + 1 WHERE rowid = ?",
            parameters: [BigInt(at + 1)],
            expectRows: 1,
          },
          { kind: "message", topic: "orders", key: `${at}`, body: "{}", delayMs: 0 },
        ],
      })),
    );
  const kept = (): unknown[] =>
    shop.rows("SELECT (SELECT count(*) FROM nemcon_keys), (SELECT count(*) FROM nemcon_messages)").flat();
  expect(kept()).toEqual([TURNS * TOGETHER, TURNS * TOGETHER]);

  const taken = { topic: "orders", consumer: "shipping", lane: 0, lanes: 1, after: 0 };
  shop.run([{ kind: "take", ...taken, through: TURNS * TOGETHER }]);
  await shop.pass(HOUR_MS);
  expect(kept()).toEqual([TURNS * TOGETHER, TURNS * TOGETHER]);
  await shop.pass(24 * HOUR_MS);
  expect(kept()).toEqual([0, 0]);
  // Nearly all of the file can be used again.
  const [[used]] = shop.rows(
    "SELECT (SELECT page_count FROM pragma_page_count) - (SELECT freelist_count FROM pragma_freelist_count)",
  ) as [[number]];
  expect(used).toBeLessThan(60);
});
