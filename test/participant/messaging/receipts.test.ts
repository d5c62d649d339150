/** What a sender does when a home's receipt differs from its note. */

import { expect, onTestFinished, test } from "vitest";
import { UNKNOWN_POSITION } from "../../../participant/tables/index.ts";
import {
  ALL_LANES,
  RETRIES_LANE,
  type OperationResult,
  type ReceiptOperation,
} from "../../../runtime/base/values/index.ts";
import { Shop } from "../shop.ts";

const place = { topic: "t", consumer: "c" };

/**
 * A topic with nine messages, after a story such as "alone 3, skip 4, park 5, done 5". Each step takes the consumer to its
 * position. A batch is named by its effects.
 */
function after(story: string, options: ConstructorParameters<typeof Shop>[0] = {}) {
  const shop = new Shop(options, () => Date.now());
  onTestFinished(() => shop.close());
  const lane = { ...place, lane: 0, lanes: 1 };
  const receipt = {
    kind: "receipt",
    ...place,
    lane: 0,
    other: "bank",
    after: 0,
    through: 0,
    effects: "alone",
  } as const;
  const cursor = () => Number(shop.rows("SELECT position FROM nemcon_cursors")[0]![0]);
  shop.run([{ kind: "take", ...lane, after: 0, through: 0 }]);
  for (let sent = 0; sent < 9; sent += 1) shop.send("t", "1");
  let found = 0;
  for (const [step = "", number] of story.split(", ").map((each) => each.split(" "))) {
    const [from, through] = [cursor(), Number(number)];
    const take = { kind: "take", ...lane, after: from, through } as const;
    const done = { kind: "parked", ...place, position: through, state: "done", reason: "" } as const;
    const note = { ...receipt, act: "note", after: from, through, found } as const;
    const steps = {
      skip: [take],
      park: [{ kind: "fail", ...lane, after: from, position: through, reason: "", attempts: 1 }],
      drop: [done],
      retry: [done, { ...note, lane: RETRIES_LANE, found: 0 }],
      rewind: [{ kind: "rewind", ...place, after: through }],
    } as const;
    const isBatch = !(step in steps);
    const batch = [take, { ...note, effects: step as ReceiptOperation["effects"] }];
    expect(shop.run(isBatch ? batch : steps[step as keyof typeof steps])).toBeInstanceOf(Array);
    if (isBatch) found = through;
  }
  /** @returns the cursor, or why the consumer stops */
  const settle = (home: number, number = 0, effects: ReceiptOperation["effects"] = "alone") => {
    const { id, answer } = shop.prepare([{ ...receipt, act: "settle", lane: number, found: home, effects }]);
    if ("detail" in answer) return answer.detail;
    if ("vote" in answer && answer.vote === "yes") shop.commit(id);
    return cursor();
  };
  return { shop, settle, receipt };
}

const stops = (words: string) => expect.stringContaining(words);

test.each<[string, number, unknown]>([
  ["alone 3, alone 6", 6, 6],
  ["alone 3, alone 6", 3, 3],
  ["alone 3, alone 6", 0, 0],
  ["skip 2, alone 3, alone 6", 3, 3],
  ["skip 2, alone 3, alone 6", 0, stops("It has no receipt")],
  ["alone 1, park 2, alone 3, drop 2", 1, stops("Since then")],
  ["alone 1, park 2, alone 3, retry 2, alone 6", 3, 3],
  ["inbox 1, park 2, inbox 3, drop 2", 1, 1],
  ["alone 3, skip 4, alone 6", 3, 4],
  ["alone 2, alone 3, skip 4, alone 6", 2, stops("lacks the messages 3 to 6. Since then")],
  ["alone 3, alone 6, skip 7", 3, stops("Or give it 4, to deliver from there again")],
  ["alone 2, alone 3, park 4, alone 6, park 7", 2, 2],
  ["alone 3, park 4, alone 6", 3, 4],
  ["alone 3, park 4, retry 4, alone 6", 3, 4],
  ["alone 2, alone 3, park 4, drop 4", 2, stops("Since then")],
  ["alone 3, shared 6", 3, stops("effects at other participants")],
  ["alone 2, shared 3, alone 6", 2, stops("effects at other participants")],
  ["alone 2, shared 3, alone 6", 3, 3],
  ["inbox 2, inbox 3, skip 4, inbox 6, skip 7", 2, 2],
  ["skip 2, inbox 3", 0, stops("give it a position or a time")],
  ["alone 3, alone 6, rewind 9", 3, 6],
  ["alone 3, alone 6, rewind 1, alone 2, alone 4", 2, 2],
  ["alone 3", 6, 6],
  ["alone 3", 20, 9],
  ["inbox 3", 6, 3],
  ["inbox 3", UNKNOWN_POSITION, stops("an unknown number of messages")],
])("after %s, a home at %d gives %j", (story, home, expected) => {
  expect(after(story).settle(home)).toEqual(expected);
});

test("only a home with an inbox goes back without a proof that its data has", () => {
  const settled = ["alone", "inbox"].map((each) => after(`${each} 3, ${each} 6`).settle(3, 0, "unproven"));
  expect(settled).toEqual([
    stops(
      "may still have their effects. Repair their effects, and go on by nemcon messages t --at shop --as c --rewind now. Or give it 4,",
    ),
    3,
  ]);
});

test("a home returns its last receipt, counts retries, and has a proof once it is restored", () => {
  const { shop, receipt } = after("skip 1");
  const keep = (through: number, lane = 0) => {
    const [result] = shop.run([{ ...receipt, act: "keep", lane, through, found: 0 }]) as readonly OperationResult[];
    return result!.rows[0]!.slice(0, 2).map(Number);
  };
  expect([keep(3), keep(0), keep(6), keep(9, RETRIES_LANE), keep(4, RETRIES_LANE)].map(([found]) => found)).toEqual([
    0, 3, 3, 0, 1,
  ]);
  const listed = shop.messaging.receipts({ ...place, sender: "bank" }).map(({ lane, position }) => [lane, position]);
  expect([keep(0), listed]).toEqual([
    [6, 0],
    [
      [0, 6],
      [RETRIES_LANE, 2],
    ],
  ]);
  shop.restore();
  expect(keep(0)).toEqual([6, 1]);
});

test.for([
  ["inbox 3", '{"nemconId":"a"}', 0n],
  ["inbox 3", '{"a":{"nemconId":"a"}}', 1n],
  ["inbox 3, alone 6", '{"nemconId":"a"}', 1n],
  ["inbox 3, rewind 3", '{"nemconId":"a"}', 1n],
] as const)("after %s, a batch that sends %s is told that it can't be repeated: %d", ([story, body, expected]) => {
  const { shop, receipt } = after(story);
  const message = { kind: "message", topic: "t", key: "", body, delayMs: 0 } as const;
  const [, kept] = shop.run([message, { ...receipt, act: "keep", found: 0 }]) as readonly OperationResult[];
  expect(kept!.rows[0]![2]).toBe(expected);
});

test("a home that has been ahead of its sender can still go back", () => {
  const { settle } = after("inbox 3, inbox 6");
  expect([settle(9), settle(3)]).toEqual([6, 3]);
});

test("a restored sender repeats no message at a home that it did not know, unless an operator rewinds", () => {
  const { shop, receipt } = after("skip 3");
  shop.restore();
  const taking = (from: number, found: number) =>
    shop.run([
      { kind: "take", ...place, consumer: "new", lane: 0, lanes: 1, after: from, through: 6 },
      { ...receipt, consumer: "new", act: "note", after: from, through: 6, found },
    ]);
  expect(taking(0, 6)).toBe("STATEMENT_REFUSED");
  expect(taking(0, 0)).toHaveLength(2);
  shop.run([{ kind: "rewind", ...place, consumer: "new", after: 3 }]);
  expect(taking(3, 6)).toHaveLength(2);
});

test("a home goes back further at a second restore", () => {
  const { settle } = after("alone 3, alone 6");
  expect([settle(3), settle(0), settle(6), settle(0)]).toEqual([3, 0, 6, 0]);
});

test("a consumer stops for a retried message that its home lacks, and not for one that only its sender lacks", () => {
  const { settle } = after("park 1, alone 3, retry 1");
  expect([1, 0, 2, 2].map((home) => settle(home, RETRIES_LANE))).toEqual([3, stops("the last one at 1"), 3, 3]);
});

test("a consumer stops and names the positions that its sender no longer keeps", async () => {
  const { shop, settle } = after("alone 3, alone 6", { messageKeepMs: 0 });
  await shop.pass(2_000);
  expect(settle(3)).toMatch(/Those from 4 to 6 are no longer kept.*--as c --rewind now\.$/);
});

test("a consumer that has stopped has a lag until it is rewound", async () => {
  const { shop, settle } = after("alone 3, shared 9");
  settle(3);
  await shop.pass(61_000);
  expect(shop.messaging.lags(1)).toMatchObject([{ behind: 1, oldestMs: 61_000 }]);
  shop.run([{ kind: "rewind", ...place, after: 9 }]);
  expect(shop.messaging.lags(1)).toMatchObject([{ behind: 0, oldestMs: 0 }]);
});

test("a consumer that has stopped keeps no handled message from being deleted", async () => {
  const { shop, settle } = after("alone 3, shared 6", { messageKeepMs: 0 });
  expect(settle(3)).toEqual(stops("Since then"));
  await shop.pass(2_000);
  expect(shop.rows("SELECT min(position) FROM nemcon_messages")).toEqual([[7]]);
});

test("no message is deleted while a settling is undecided", async () => {
  const { shop, receipt } = after("alone 3, alone 6", { messageKeepMs: 0 });
  const { id } = shop.prepare([{ ...receipt, act: "settle", found: 3 }]);
  await shop.pass(2_000);
  shop.commit(id);
  expect((await shop.read("t", { consumer: "c", limit: 1 })).messages).toMatchObject([{ position: 4 }]);
});

test("a batch is refused until a home that has gone back is settled, which ends every reservation", async () => {
  const { shop, settle, receipt } = after("inbox 3, inbox 6");
  const batch = (from: number) => [
    { kind: "take", ...place, lane: ALL_LANES, lanes: 1, after: from, through: 7 } as const,
    { ...receipt, act: "note", after: from, through: 7, found: 3 } as const,
  ];
  const read = (from: number) => shop.read("t", { consumer: "c", allLanes: true, worker: "w", after: from });
  expect([shop.run(batch(6)), await read(0)]).toMatchObject(["CURSOR_MOVED", { allLanes: { isReserved: true } }]);
  expect([settle(3), await read(9)]).toMatchObject([3, { allLanes: { isReserved: false } }]);
  expect(shop.run(batch(3))).toHaveLength(2);
});

test.each(["null", "7", '""', "{}"])("the id %s of a message is refused", (id) => {
  expect(after("skip 1").shop.send("t", `{"nemconId":${id}}`)).toBe("STATEMENT_FAILED");
});
