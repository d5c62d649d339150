/** What a sender does when a home's receipt differs from its note. */

import { expect, onTestFinished, test } from "vitest";
import { receiptKey } from "../../../participant/tables/receipt-rows.ts";
import { unpackRedo } from "../../../participant/resources/sqlite/rows/redo.ts";
import { receiptsBefore, slotOf, UNKNOWN_POSITION } from "../../../participant/tables/index.ts";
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

test("a home on a database server has a proof only for the receipt to which it was set back", () => {
  const { shop, receipt } = after("skip 1");
  const keep = (through: number) =>
    (shop.run([{ ...receipt, act: "keep", through, found: 0 }]) as readonly OperationResult[])[0]!.rows[0]![1];
  keep(3);
  const { at, lock } = receiptKey({ ...place, sender: "bank" }, "", 0, "back");
  shop.run([{ kind: "fence", at, lock, token: 3 }]);
  expect([keep(6), keep(0)]).toEqual([1n, 0n]);
});

test.for([
  ["inbox 3", '{"nemconId":"a"}', 0n],
  ["inbox 3", '{"a":{"nemconId":"a"}}', 1n],
  ["inbox 3, alone 6", '{"nemconId":"a"}', 1n],
  ["inbox 3, rewind 3", '{"nemconId":"a"}', 1n],
] as const)("after %s, a batch that sends %s is told that it can't be repeated: %d", ([story, body, expected]) => {
  const { shop, receipt } = after(story);
  const message = { kind: "message", topic: "t", key: "", body, delayMs: 0 } as const;
  const [, kept] = shop.run([message, { ...receipt, act: "keep", through: 1, found: 0 }]) as readonly OperationResult[];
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

test.for([
  ["alone", 0, 5, 2],
  ["alone", 0, 4, "STATEMENT_REFUSED"],
  ["alone", 0, 3, "STATEMENT_REFUSED"],
  ["inbox", 0, 3, 2],
  ["alone", RETRIES_LANE, 3, 2],
] as const)(
  "a home that is %s in lane %d has 4, and its restored sender gives it %d: %s",
  ([effects, lane, at, told]) => {
    const { shop, receipt } = after("skip 9");
    shop.restore();
    const batch = { ...place, consumer: "new", lane: 0, lanes: 1 };
    shop.run([{ kind: "take", ...batch, after: 0, through: at - 1 }]);
    const range = { after: at - 1, through: at };
    const ran = shop.run([
      { kind: "take", ...batch, ...range },
      { ...receipt, consumer: "new", act: "note", lane, ...range, found: 4, effects },
    ]);
    expect(typeof ran === "string" ? ran : ran.length).toBe(told);
  },
);

test("a restored sender repeats no message that was prepared in its copy at a home that it did not know", async () => {
  const { shop, receipt } = after("skip 9");
  shop.restore(shop.prepare([{ kind: "message", topic: "t", key: "", body: "1", delayMs: 0 }]));
  shop.send("t", "2");
  const [renumbered = 0, fresh = 0] = (await shop.read("t", { after: 9 })).messages.map(({ position }) => position);
  const taking = (consumer: string, from: number, through: number, found: number) => {
    const lane = { ...place, consumer, lane: 0, lanes: 1 };
    shop.run([{ kind: "take", ...lane, after: 0, through: from }]);
    const range = { after: from, through };
    return shop.run([
      { kind: "take", ...lane, ...range },
      { ...receipt, consumer, act: "note", ...range, found },
    ]);
  };
  expect(taking("has had it", 9, renumbered, 10)).toBe("STATEMENT_REFUSED");
  expect(taking("has had none", 9, renumbered, 0)).toHaveLength(2);
  expect(taking("is before it", 8, renumbered, 8)).toHaveLength(2);
  expect(taking("is past it", renumbered, fresh, 10)).toHaveLength(2);
});

test("a restore parks a message that its copy holds behind a branch which has aborted", async () => {
  const { shop } = after("alone 9");
  shop.prepare([{ kind: "message", topic: "t", key: "k", body: "1", delayMs: 0 }]);
  shop.send("t", "2", { key: "k" });
  shop.restore();
  await shop.pass(2_000);
  expect(shop.messaging.parked(place)).toMatchObject([{ body: "2", isAgain: false }]);
  expect((await shop.read("t", { consumer: "c" })).messages).toEqual([]);
});

test("a batch that was read before its sender's restore is read again if the copy lacks its end", async () => {
  const { shop } = after("skip 9");
  shop.restore();
  const lane = { ...place, lane: 0, lanes: 1, after: 9 };
  expect(shop.run([{ kind: "take", ...lane, through: 10 }])).toBe("CURSOR_MOVED");
  expect(shop.run([{ kind: "fail", ...lane, position: 10, reason: "", attempts: 1 }])).toBe("CURSOR_MOVED");
  // After a second restore, a batch may end at the first jump, since the message behind it is parked.
  shop.send("t", "1");
  const { position } = (await shop.read("t", { after: 9 })).messages[0]!;
  shop.restore();
  const { last } = shop.messaging.topics("t")[0]!;
  const taking = (consumer: string, through: number) =>
    shop.run([{ kind: "take", ...lane, consumer, after: 0, through }]);
  const ends = [9, position - 1, position, last].map((through) => taking(`to ${through}`, through));
  expect([...ends, taking("lost", position + 1)]).toEqual([...ends.map(() => [expect.anything()]), "CURSOR_MOVED"]);
});

/** Two lanes with the odd and the even positions up to 8. Each of `batches` is "LANE EFFECTS THROUGH". */
function inLanes(batches: string) {
  const shop = new Shop({}, () => Date.now());
  onTestFinished(() => shop.close());
  const keys = [0, 1].map((lane) => ["a", "b", "c", "d", "e"].find((key) => slotOf(key, 0) % 2 === lane)!);
  shop.run([{ kind: "take", ...place, lane: 0, lanes: 2, after: 0, through: 0 }]);
  for (let position = 1; position <= 8; position += 1) shop.send("t", "1", { key: keys[position % 2]! });
  const cursors = () => shop.rows("SELECT position FROM nemcon_cursors ORDER BY lane").flat();
  const receipt = { kind: "receipt", ...place, other: "bank", after: 0, through: 0, effects: "alone" } as const;
  const taken = new Map<number, number>();
  for (const [name, effects, through] of batches.split(", ").map((each) => each.split(" "))) {
    const lane = name === "all" ? ALL_LANES : Number(name);
    const range = { lane, after: taken.get(lane) ?? taken.get(ALL_LANES) ?? 0, through: Number(through) };
    const note = { ...receipt, act: "note", ...range, found: range.after, effects } as ReceiptOperation;
    const take = { kind: "take", ...place, ...range, lanes: 2 } as const;
    expect(shop.run(effects === "skip" ? [take] : [take, note])).toBeInstanceOf(Array);
    if (effects !== "skip") taken.set(lane, range.through);
  }
  return (lane: number, found: number, effects: ReceiptOperation["effects"] = "alone") => {
    const { id, answer } = shop.prepare([{ ...receipt, act: "settle", lane, found, effects }]);
    if ("detail" in answer) return answer.detail;
    shop.commit(id);
    return cursors();
  };
}

test.each<[string, number, number, unknown]>([
  ["0 alone 2, 0 alone 6, 1 alone 3, 1 alone 7", 0, 2, [2, 7]],
  ["0 alone 2, 0 alone 6, 1 alone 3, 1 alone 7", 1, 3, [6, 3]],
  ["0 alone 6, 1 alone 7", 0, 0, [1, 7]],
  ["0 alone 2, 1 alone 3", 0, 6, [6, 3]],
  ["0 alone 2, 1 alone 3, 1 shared 7", 1, 3, expect.stringMatching(/the messages 4 to 7 of lane 1\. .* now\.$/)],
  ["all inbox 2, all inbox 6", ALL_LANES, 2, [2, 2]],
  ["all inbox 6", ALL_LANES, 0, [0, 0]],
  ["all alone 2, all alone 6, all skip 7", ALL_LANES, 2, stops("the messages 3 to 6. Since then")],
  ["all alone 2, all alone 6, 0 skip 8", ALL_LANES, 2, stops("the messages 3 to 6. Since then")],
  ["0 alone 2, 1 inbox 3", 1, UNKNOWN_POSITION, stops("Or give it 1,")],
])("after %s, lane %d of a home at %d gives %j", (batches, lane, found, expected) => {
  expect(inLanes(batches)(lane, found)).toEqual(expected);
});

test("a home with an inbox goes back as far again as it has gone before", () => {
  const { settle, shop, receipt } = after("skip 1, inbox 2, shared 4, inbox 6");
  expect(settle(2)).toBe(2);
  const batch = { after: 2, through: 5 };
  shop.run([
    { kind: "take", ...place, lane: 0, lanes: 1, ...batch },
    { ...receipt, act: "note", ...batch, found: 2 },
  ]);
  expect(settle(2)).toBe(2);
});

test.for(["inbox", "alone"] as const)(
  "each vote of a home (%s) has what a database server needs to go back",
  (effects) => {
    const { shop, receipt } = after("skip 1");
    const keep = (through: number) => [{ ...receipt, act: "keep", through, found: 0, effects } as const];
    shop.run(keep(3));
    const { answer } = shop.prepare(keep(6));
    const { own } = unpackRedo((answer as { redo: Uint8Array }).redo);
    expect(receiptsBefore(own)).toMatchObject([{ position: 3, hasInbox: effects === "inbox" }]);
  },
);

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

test("a stopped consumer names only the deleted messages that its home has had", async () => {
  const { shop, settle } = after("alone 3, alone 6, skip 8", { messageKeepMs: 0 });
  await shop.pass(2_000);
  expect(settle(3)).toEqual(stops("Those from 4 to 6 are"));
});

test("a consumer stops for the last message of a topic that keeps none", async () => {
  const { shop, settle } = after("alone 8, alone 9", { messageKeepMs: 0 });
  await shop.pass(2_000);
  expect(settle(8)).toEqual(stops("Those from 9 to 9 are"));
});

test("a stopped consumer names only the messages that are deleted", async () => {
  const { shop, settle } = after("alone 3, alone 6", { messageKeepMs: 0 });
  shop.run([{ kind: "take", ...place, consumer: "slow", lane: 0, lanes: 1, after: 0, through: 5 }]);
  await shop.pass(2_000);
  expect(settle(3)).toMatch(/Those from 4 to 5 are.*Or give it 6,/);
});

test("a consumer that has taken all messages has no lag", () => {
  const { shop } = after("alone 9");
  expect(shop.messaging.lags(1)).toMatchObject([{ behind: 0 }]);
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
