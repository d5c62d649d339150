/** Topics of a participant: positions, delays, lanes, parked messages, and what is deleted, on a real file. */

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import {
  newKey,
  type BranchOperation,
  type ConsumerLane,
  type MessageBatch,
} from "../../../runtime/base/values/index.ts";
import { inCi } from "../../support/counts.ts";
import { Shop } from "../shop.ts";

let shop: Shop;
beforeEach(() => {
  shop = new Shop({ messageKeepMs: 1 }, Date.now);
});
afterEach(() => shop.close());

const message = (body: string, key = ""): BranchOperation => ({
  kind: "message",
  topic: "orders",
  key,
  body,
  delayMs: 0,
});
const lane: ConsumerLane = { topic: "orders", consumer: "shipping", lane: 0, lanes: 1 };
const take = (after: number, through: number, of = lane): BranchOperation => ({ kind: "take", ...of, after, through });
/** A key of the library, made at this time. */
const keyOf = (madeMs: number): string =>
  `key-${madeMs
    .toString(16)
    .padStart(12, "0")
    .replace(/^(.{8})/, "$1-")}-7000-8000-000000000000`;
const bodies = ({ messages }: MessageBatch): string[] => messages.map(({ body }) => body);

describe("positions", () => {
  test("are in the order of the commits, without gaps, whatever was prepared first", async () => {
    const first = shop.prepare([message('"first"')]);
    const second = shop.prepare([message('"second"')]);
    shop.prepare([message('"never"')]);
    shop.commit(second.id);
    expect(bodies(await shop.read("orders"))).toEqual(['"second"']);
    shop.commit(first.id);
    const { messages, through } = await shop.read("orders", { after: 1 });
    expect(messages).toMatchObject([{ position: 2, body: '"first"', transaction: first.id }]);
    expect(through).toBe(2);
  });

  test("go on after a restart, and after all messages were deleted", async () => {
    shop.send("orders", "1");
    expect(shop.run([take(0, 1)])).toEqual([expect.anything()]);
    await shop.pass(5_000);
    expect(shop.rows("SELECT * FROM nemcon_messages")).toEqual([]);
    shop.crash();
    shop.send("orders", "2");
    expect(await shop.read("orders")).toMatchObject({ through: 2, messages: [{ position: 2, body: "2" }] });
  });
});

describe("a body", () => {
  test.each([
    ["{", "STATEMENT_FAILED"],
    [`${"[".repeat(101)}${"]".repeat(101)}`, "LIMIT_EXCEEDED"],
  ])("that consumers could not read is refused: %s", (body, reason) => {
    expect(shop.prepare([message(body)]).answer).toMatchObject({ kind: "prepared", vote: "no", reason });
  });

  test("may be nested 100 deep, and have any brackets in its texts", async () => {
    const body = `${"[".repeat(100)}${JSON.stringify('"[{'.repeat(100))}${"]".repeat(100)}`;
    shop.send("orders", body);
    expect(bodies(await shop.read("orders"))).toEqual([body]);
  });
});

describe("a delay", () => {
  test("of a participant that was idle goes on after a crash", async () => {
    await shop.pass(5_000);
    shop.send("orders", '"later"', { delayMs: 600_000 });
    await shop.pass(590_000);
    shop.crash();
    await shop.pass(25_000);
    expect((await shop.read("orders")).messages).toHaveLength(1);
  });

  test("hides the message until its time has come, and gives it its position then", async () => {
    shop.send("orders", '"later"', { delayMs: 60_000 });
    shop.send("orders", '"now"');
    expect(bodies(await shop.read("orders"))).toEqual(['"now"']);
    const next = shop.read("orders", { after: 1, waitMs: 90_000 });
    await shop.pass(59_000);
    expect(bodies(await shop.read("orders"))).toEqual(['"now"']);
    await shop.pass(1_100);
    expect(await next).toMatchObject({ messages: [{ position: 2, body: '"later"' }] });
  });

  test("is kept behind an undecided branch with the same key, and holds up no other message of that key", async () => {
    const first = shop.prepare([message('"first"', "k")]);
    shop.send("orders", '"later"', { key: "k", delayMs: 60_000 });
    shop.commit(first.id);
    expect(bodies(await shop.read("orders"))).toEqual(['"first"']);
    shop.prepare([{ kind: "message", topic: "orders", key: "k", body: '"undecided"', delayMs: 60_000 }]);
    shop.send("orders", '"now"', { key: "k" });
    await shop.pass(60_100);
    expect(bodies(await shop.read("orders"))).toEqual(['"first"', '"now"', '"later"']);
  });

  test("counts the time in which the participant runs, over a crash", async () => {
    shop.send("orders", '"later"', { delayMs: 60_000 });
    await shop.pass(50_000);
    shop.crash();
    await shop.pass(9_000);
    expect(bodies(await shop.read("orders"))).toEqual([]);
    // A crash forgets at most ten seconds.
    await shop.pass(12_000);
    expect(bodies(await shop.read("orders"))).toEqual(['"later"']);
  });
});

describe("a consumer", () => {
  test("is moved by one of two rivals", () => {
    for (const body of ["1", "2", "3"]) shop.send("orders", body);
    expect(shop.run([take(0, 2)])).toEqual([expect.anything()]);
    expect(shop.run([take(0, 2)])).toBe("CURSOR_MOVED");
    expect(shop.run([take(2, 3)])).toEqual([expect.anything()]);
    const first = shop.prepare([take(3, 3)]);
    expect(shop.run([take(3, 3)])).toBe("CONFLICT");
    shop.commit(first.id);
  });

  test("takes no message that was not sent yet", () => {
    shop.send("orders", "1");
    expect(shop.run([take(0, 2)])).toBe("STATEMENT_REFUSED");
  });

  test("is given messages that nobody else works on, until that one's time is over or it leaves", async () => {
    shop.run([take(0, 0)]);
    for (const body of ["1", "2"]) shop.send("orders", body);
    const read = (worker: string, waitMs = 0) =>
      shop.read("orders", { consumer: "shipping", worker, waitMs, limit: 1 });
    expect(bodies(await read("a"))).toEqual(["1"]);
    expect(bodies(await read("b"))).toEqual([]);
    const late = read("b", 5_000);
    await shop.pass(1_100);
    expect(bodies(await late)).toEqual(["1"]);
    const next = read("c", 5_000);
    shop.run([take(0, 1)]);
    await shop.pass(1);
    expect(bodies(await next)).toEqual(["2"]);
  });

  test("is given the messages of a worker that has not come back after its coordinator was lost", async () => {
    shop.run([take(0, 0)]);
    shop.send("orders", "1");
    await shop.read("orders", { consumer: "shipping", worker: "a", holdMs: 60_000 });
    shop.disconnect();
    const next = shop.read("orders", { consumer: "shipping", worker: "b", waitMs: 10_000 });
    await shop.pass(10_000);
    expect(bodies(await next)).toEqual(["1"]);
  });

  test("keeps the order within a lane, and its lanes share all messages", async () => {
    const lanes = 4;
    shop.run([take(0, 0, { ...lane, lanes })]);
    const keys = Array.from({ length: 50 }, (_, at) => `customer-${at % 13}`);
    for (const [at, key] of keys.entries()) shop.send("orders", String(at), { key });
    const seen = new Map<string, number>();
    for (let handled = 0; handled < keys.length;) {
      const batch = await shop.read("orders", { consumer: "shipping", limit: 3 });
      for (const { key, position } of batch.messages) {
        expect(seen.get(key) ?? batch.lane).toBe(batch.lane);
        seen.set(key, batch.lane);
        expect(position).toBeGreaterThan(batch.after);
      }
      handled += batch.messages.length;
      expect(shop.run([take(batch.after, batch.through, batch)])).toEqual([expect.anything()]);
    }
    expect(new Set(seen.values()).size).toBe(lanes);
    expect(bodies(await shop.read("orders", { consumer: "shipping" }))).toEqual([]);
    expect(shop.run([take(0, 1)])).toBe("STATEMENT_REFUSED");
  });

  test("finds its messages behind thousands of others'", async () => {
    const two = { ...lane, lanes: 2 };
    shop.run([take(0, 0, two)]);
    const others = Array.from({ length: 1_000 }, () => message("0", "a"));
    for (let times = 0; times < 9; times += 1) shop.run(others);
    shop.send("orders", "1", { key: "b" });
    const [first, second] = [
      await shop.read("orders", { consumer: "shipping", worker: "a", holdMs: 60_000 }),
      shop.read("orders", { consumer: "shipping", worker: "b", waitMs: 10_000 }),
    ];
    await shop.pass(100);
    expect(bodies(first)).toContain("0");
    expect(bodies(await second)).toEqual(["1"]);
  });

  test("gets large messages in several batches, which leave none out", async () => {
    shop.run([take(0, 0)]);
    const body = JSON.stringify("x".repeat(700_000));
    for (let times = 0; times < 3; times += 1) shop.send("orders", body);
    for (let position = 1; position <= 3; position += 1) {
      const { messages, through } = await shop.read("orders", { consumer: "shipping" });
      expect([messages.map((each) => each.position), through]).toEqual([[position], position]);
      shop.run([take(position - 1, through)]);
    }
  });

  test("begins anew after it was forgotten, with nothing of what it had taken and parked", async () => {
    const lanes = 2;
    const [{ topic, consumer }, reason] = [lane, "no such street"];
    for (const body of ["1", "2", "3"]) shop.send(topic, body);
    for (const number of [0, 1]) {
      const place = { topic, consumer, lane: number, lanes, after: 0 };
      shop.run([{ kind: "fail", ...place, position: 2 - number, reason, attempts: 1 }]);
    }
    shop.run([{ kind: "parked", topic, consumer, position: 1, state: "again", reason }]);
    shop.run([{ kind: "forget", topic, consumer }]);
    shop.run([take(0, 0)]);
    expect(await shop.read(topic, { consumer })).toMatchObject({ isParked: false, after: 0, through: 3 });
  });

  test("is forgotten, and then holds up no deletion", async () => {
    shop.send("orders", "1");
    shop.run([take(0, 0)]);
    shop.run([take(0, 1, { ...lane, consumer: "billing" })]);
    await shop.pass(2_000);
    expect(shop.rows("SELECT position FROM nemcon_messages")).toEqual([[1]]);
    shop.run([{ kind: "forget", topic: "orders", consumer: "shipping" }]);
    await shop.pass(2_000);
    expect(shop.rows("SELECT position FROM nemcon_messages")).toEqual([]);
    await expect(shop.read("orders", { consumer: "shipping" })).rejects.toMatchObject({ reason: "UNKNOWN_CONSUMER" });
  });
});

describe("a message that fails", () => {
  const fail = (after: number, position: number): BranchOperation => ({
    kind: "fail",
    ...lane,
    after,
    position,
    reason: "no such street",
    attempts: 2,
  });
  const parked = (state: "again" | "done" | "failed"): BranchOperation => {
    const { topic, consumer } = lane;
    return { kind: "parked", topic, consumer, position: 1, state, reason: state };
  };

  test("is parked after the last attempt, and its lane goes on", async () => {
    for (const body of ["1", "2"]) shop.send("orders", body);
    expect(shop.run([fail(0, 1)])).toMatchObject([{ rows: [[1n, 0n]] }]);
    expect(await shop.read("orders", { consumer: "shipping" })).toMatchObject({ after: 0, failures: 1 });
    expect(shop.run([fail(0, 1)])).toMatchObject([{ rows: [[2n, 1n]] }]);
    expect(await shop.read("orders", { consumer: "shipping" })).toMatchObject({ after: 1, messages: [{ body: "2" }] });
    expect(shop.rows("SELECT position, body, reason FROM nemcon_parked")).toEqual([[1, "1", "no such street"]]);
  });

  test("is tried again when a person says so, also after a restart, and then is gone", async () => {
    shop.send("orders", "1");
    shop.run([fail(0, 1)]);
    shop.run([fail(0, 1)]);
    expect(bodies(await shop.read("orders", { consumer: "shipping" }))).toEqual([]);
    shop.run([parked("again")]);
    shop.crash();
    const again = { isParked: true, messages: [{ position: 1, body: "1" }] };
    expect(await shop.read("orders", { consumer: "shipping" })).toMatchObject(again);
    shop.run([parked("failed")]);
    expect(bodies(await shop.read("orders", { consumer: "shipping" }))).toEqual([]);
    expect(shop.rows("SELECT reason FROM nemcon_parked")).toEqual([["failed"]]);
    shop.crash();
    expect(bodies(await shop.read("orders", { consumer: "shipping" }))).toEqual([]);
    expect(shop.messaging.parked(lane)).toMatchObject([{ isAgain: false, hasRetryFailed: true }]);
    shop.run([parked("done")]);
    expect(shop.rows("SELECT * FROM nemcon_parked")).toEqual([]);
    expect(shop.run([parked("done")])).toBe("CURSOR_MOVED");
  });
});

describe("deletion", () => {
  test("waits for the slowest consumer, and takes thousands in small pieces", async () => {
    const billing = { ...lane, consumer: "billing" };
    for (const each of [lane, billing]) shop.run([take(0, 0, each)]);
    for (let times = 0; times < 3; times += 1) shop.run(Array.from({ length: 1_000 }, () => message("0")));
    shop.run([take(0, 3_000)]);
    shop.run([take(0, 2_990, billing)]);
    await shop.pass(5_000);
    expect(shop.rows("SELECT min(position), count(*) FROM nemcon_messages")).toEqual([[2_991, 10]]);
    expect(shop.rows("SELECT messages, bytes, last FROM nemcon_topics")).toEqual([[10, 650, 3_000]]);
  });

  test("comes a day after the commit, so a consumer that starts after the first has finished misses nothing", async () => {
    shop.close();
    shop = new Shop({}, Date.now);
    shop.run([message("1"), message("2")]);
    shop.run([take(0, 2)]);
    await shop.pass(20 * 3_600_000);
    shop.crash();
    await shop.pass(3_600_000);
    shop.run([take(0, 0, { ...lane, consumer: "billing" })]);
    expect(bodies(await shop.read("orders", { consumer: "billing" }))).toEqual(["1", "2"]);
    shop.run([take(0, 1, { ...lane, consumer: "billing" })]);
    await shop.pass(4 * 3_600_000);
    expect(shop.rows("SELECT position FROM nemcon_messages")).toEqual([[2]]);
  });

  test("comes earlier if the space is needed, and never for what a consumer has not taken", async () => {
    shop.close();
    shop = new Shop({ messageBytes: 1_000 }, Date.now);
    const sized = (bytes: number) => message(`"${"x".repeat(bytes)}"`);
    const kept = async () => (await shop.pass(5_000), shop.rows("SELECT position FROM nemcon_messages").flat());
    shop.run([sized(200)]);
    shop.run([take(0, 1)]);
    expect(await kept()).toEqual([1]);
    shop.run([sized(300)]);
    expect(await kept()).toEqual([2]);
    shop.run([take(1, 2)]);
    expect([await kept(), shop.run([sized(800)]), await kept()]).toEqual([[2], "STORE_FULL", []]);
    expect([shop.run([sized(800)]), await kept()]).toEqual([[expect.anything()], [3]]);
  });

  test("spares what one lane has not taken, although the next message of the other lane comes much later", async () => {
    const two = { ...lane, lanes: 2 };
    shop.run([take(0, 0, two)]);
    for (const key of ["a", "b", "b", "b", "a"]) shop.send("orders", "0", { key });
    for (let times = 0; times < 2; times += 1) {
      const batch = await shop.read("orders", { consumer: "shipping", limit: 1 });
      shop.run([take(batch.after, batch.through, batch)]);
    }
    await shop.pass(5_000);
    expect(shop.rows("SELECT position FROM nemcon_messages")).toEqual([[3], [4], [5]]);
  });
});

test("a copy that is taken into service uses no position and no key that the lost database may have used", async () => {
  const before = newKey();
  const beforeMs = Date.now();
  shop.send("orders", "1");
  shop.restore();
  shop.send("orders", "2");
  shop.send("unknown to the copy", "3");
  const [order] = (await shop.read("orders", { after: 1 })).messages;
  const [other] = (await shop.read("unknown to the copy", { after: 0 })).messages;
  expect([order?.body, other?.body]).toEqual(["2", "3"]);
  // More than a thousand messages a millisecond since 1970 are in no topic.
  expect(Math.min(order?.position ?? 0, other?.position ?? 0)).toBeGreaterThan(beforeMs * 1_000);
  expect(shop.run([message("3")], before)).toBe("KEY_EXPIRED");
  expect(shop.run([message("3")], keyOf(Date.now() + 1_000))).toHaveLength(1);
});

test("past the limit new messages are refused, with the name of who is behind; a consumer can go on", () => {
  shop.close();
  shop = new Shop({ messageBytes: 1_000 });
  shop.run([take(0, 0)]);
  let sent = 0;
  while (typeof shop.send("orders", '"a message"') !== "string") sent += 1;
  expect(sent).toBeGreaterThan(5);
  const { answer } = shop.prepare([message("1")]);
  expect(answer).toMatchObject({ reason: "STORE_FULL", detail: expect.stringMatching(/shipping is furthest behind/) });
  expect(shop.run([take(0, 1), message("1")])).toHaveLength(2);
});

test("a branch's earlier messages count toward the limit, and so do parked ones until they are dropped", async () => {
  shop.close();
  shop = new Shop({ messageBytes: 1_000 });
  const large = message(`"${"x".repeat(600)}"`);
  expect(shop.work([[large], [large]])).toMatchObject([{ ok: true }, { reason: "STORE_FULL" }]);
  // That branch is still open.
  shop.crash();
  shop.run([take(0, 0), large]);
  const place = { topic: "orders", consumer: "shipping", position: 1, reason: "a bug" };
  shop.run([{ kind: "fail", ...place, lane: 0, lanes: 1, after: 0, attempts: 1 }]);
  await shop.pass(5_000);
  expect(shop.prepare([large]).answer).toMatchObject({
    reason: "STORE_FULL",
    detail: expect.stringContaining("parked"),
  });
  shop.run([{ kind: "parked", ...place, state: "done" }]);
  expect(shop.run([large])).toHaveLength(1);
});

test("the messages of other branches count toward the limit until these abort", () => {
  shop.close();
  shop = new Shop({ messageBytes: 1_000 });
  const large = message(`"${"x".repeat(600)}"`);
  const { id } = shop.prepare([large]);
  expect(shop.run([large])).toBe("STORE_FULL");
  shop.abort(id);
  expect(shop.run([large])).toHaveLength(1);
});

test("the parked messages of a consumer that is forgotten count toward the limit no longer", async () => {
  shop.close();
  shop = new Shop({ messageBytes: 1_000 });
  const large = message(`"${"x".repeat(600)}"`);
  shop.run([take(0, 0), large]);
  shop.run([{ kind: "fail", ...lane, after: 0, position: 1, reason: "a bug", attempts: 1 }]);
  await shop.pass(5_000);
  expect(shop.prepare([large]).answer).toMatchObject({ reason: "STORE_FULL" });
  shop.run([{ kind: "forget", topic: "orders", consumer: "shipping" }]);
  expect(shop.run([large])).toEqual([expect.anything()]);
});

test.each<[string, (name: string) => BranchOperation]>([
  ["topics", (topic) => ({ kind: "message", topic, key: "", body: "1", delayMs: 0 })],
  ["consumers", (consumer) => take(0, 0, { ...lane, consumer })],
  ["locks", (lock) => ({ kind: "lease", lock, holder: "me", keepMs: 1, token: 0 })],
  ["locks of others", (lock) => ({ kind: "fence", at: "other", lock, token: 1 })],
])("past the limit for names new %s are refused, also after a crash, and known ones go on", (_kind, use) => {
  shop.close();
  shop = new Shop({ nameBytes: 1_000 });
  const answers = Array.from({ length: 20 }, (_, at) => shop.run([use(`name ${at}`)]));
  expect(answers.indexOf("STORE_FULL")).toBeGreaterThan(5);
  shop.crash();
  expect(shop.prepare([use("one more")]).answer).toMatchObject({ detail: expect.stringContaining("names.maxBytes") });
  expect(shop.run([use("name 0")])).toEqual([expect.anything()]);
});

test("a consumer that is forgotten makes room for another name", () => {
  shop.close();
  shop = new Shop({ nameBytes: 200 });
  const other = take(0, 0, { ...lane, consumer: "billing" });
  shop.run([take(0, 0)]);
  expect(shop.run([other])).toBe("STORE_FULL");
  shop.run([{ kind: "forget", topic: "orders", consumer: "shipping" }]);
  expect(shop.run([other])).toEqual([expect.anything()]);
});

test.runIf(inCi)("topics are listed in pages, by rows and by bytes", () => {
  const names = Array.from({ length: 1_003 }, (_, at) => `t${String(at).padStart(4, "0")}`);
  for (const some of [names.slice(0, 500), names.slice(500)])
    shop.run(some.map((topic) => ({ ...message("1"), topic })));
  const page = (afterTopic: string, pageSize: number) =>
    shop.messaging.topics("", { afterTopic, pageSize }).map(({ topic }) => topic);
  expect([page("", 2), page("", 5_000), page("t0999", 5), page("t1002", 5)]).toEqual([
    names.slice(0, 2),
    names.slice(0, 1_000),
    names.slice(1_000),
    [],
  ]);
  // To fill a page by bytes takes 15,000 consumers.
  const start = { lane: 0, lanes: 1, after: 0, through: 0 };
  for (const topic of names.slice(0, 30))
    shop.run(
      Array.from({ length: 500 }, (_, at) => ({ kind: "take", topic, consumer: `${at}`.padEnd(190, "x"), ...start })),
    );
  expect(page("", 1_000).length).toBeLessThan(30);
});

test("parked messages are listed in pages, by rows and by bytes", () => {
  const bodies = [
    ...Array.from({ length: 4 }, () => `"${"x".repeat(900_000)}"`),
    ...Array.from({ length: 1_001 }, () => "1"),
  ];
  const place = { topic: "orders", consumer: "shipping", lane: 0, lanes: 1, reason: "a bug", attempts: 1 };
  for (const from of [0, 500, 1_000]) {
    const some = bodies.slice(from, from + 500);
    shop.run(some.map((body) => message(body)));
    shop.run(some.map((_, at) => ({ kind: "fail", ...place, after: from + at, position: from + at + 1 })));
  }
  const pageAfter = (position: number) =>
    shop.messaging
      .parked({ topic: "orders", consumer: "" }, { consumer: "shipping", position })
      .map((each) => each.position);
  expect([pageAfter(0), pageAfter(3).at(-1), pageAfter(1_003), pageAfter(1_005)]).toEqual([
    [1, 2, 3],
    1_003,
    [1_004, 1_005],
    [],
  ]);
});

test("an abort writes nothing, since it runs in no transaction; what was held behind it follows in one", async () => {
  const keyed = (body: string) => ({ ...message(body), key: "k" });
  const { id } = shop.prepare([keyed("1")]);
  shop.run([keyed("2")]);
  shop.abort(id);
  expect(shop.rows("SELECT body FROM nemcon_delayed")).toEqual([["2"]]);
  await shop.pass(10);
  expect(shop.rows("SELECT position, body FROM nemcon_messages")).toEqual([[1, "2"]]);
});

describe("idempotency keys", () => {
  const DAY_MS = 86_400_000;
  const work = [message("1")];

  test("are kept for a day of running time, and no shorter", async () => {
    expect(shop.run(work, "order-1")).toHaveLength(1);
    await shop.pass(DAY_MS - 5_000);
    shop.crash();
    expect(shop.run(work, "order-1")).toBe("KEY_USED");
    // A crash forgets at most ten minutes.
    await shop.pass(605_000);
    expect(shop.rows("SELECT key_bytes FROM nemcon_state")).toEqual([[0]]);
    expect(shop.run(work, "order-1")).toHaveLength(1);
  });

  test.each([DAY_MS / 24, 3 * DAY_MS])("are kept for a set time of %d ms", async (keyKeepMs) => {
    shop.close();
    const startMs = Date.parse("2030-01-01");
    shop = new Shop({
      keyKeepMs,
      clock: { nowMs: () => shop.timeline.nowMs, calendarMs: () => startMs + shop.timeline.nowMs },
    });
    const dated = keyOf(startMs);
    for (const key of ["order-1", dated]) expect(shop.run(work, key)).toHaveLength(1);
    await shop.pass(keyKeepMs - 5_000);
    expect([shop.run(work, "order-1"), shop.run(work, dated)]).toEqual(["KEY_USED", "KEY_USED"]);
    await shop.pass(10_000);
    expect(shop.run(work, "order-1")).toHaveLength(1);
    // A key with a date stays for twelve hours, since clocks differ.
    expect(shop.run(work, dated)).toBe(keyKeepMs < DAY_MS ? "KEY_USED" : "KEY_EXPIRED");
  });

  test("that say when they were made are refused once such keys were deleted", async () => {
    const startMs = Date.parse("2030-01-01");
    shop.close();
    shop = new Shop({ clock: { nowMs: () => shop.timeline.nowMs, calendarMs: () => startMs + shop.timeline.nowMs } });
    const [first, never, later] = [keyOf(startMs), keyOf(startMs - 1), keyOf(startMs + DAY_MS)];
    expect(shop.run(work, first)).toHaveLength(1);
    await shop.pass(DAY_MS + 5_000);
    expect(shop.run(work, first)).toBe("KEY_EXPIRED");
    expect(shop.run(work, never)).toBe("KEY_EXPIRED");
    expect(shop.run(work, later)).toHaveLength(1);
  });

  test.each([
    ["ahead", 25],
    ["behind", -25],
  ])("a calendar that is 25 hours %s causes no second effect, and refuses no new key", async (_where, hours) => {
    const startMs = Date.parse("2030-01-01");
    shop.close();
    const wrongMs = hours * 3_600_000;
    shop = new Shop({
      clock: { nowMs: () => shop.timeline.nowMs, calendarMs: () => startMs + wrongMs + shop.timeline.nowMs },
    });
    const first = keyOf(startMs);
    expect(shop.run(work, first)).toHaveLength(1);
    for (let hour = 0; hour < 60; hour += 1) {
      await shop.pass(3_600_000);
      expect(["KEY_USED", "KEY_EXPIRED"]).toContain(shop.run(work, first));
      expect(shop.run(work, keyOf(startMs + shop.timeline.nowMs))).toHaveLength(1);
    }
  });

  test("of a client whose clock is ahead are kept for longer, so that others' new keys do not count as old", async () => {
    const startMs = Date.parse("2030-01-01");
    shop.close();
    shop = new Shop({ clock: { nowMs: () => shop.timeline.nowMs, calendarMs: () => startMs + shop.timeline.nowMs } });
    const ahead = keyOf(startMs + 2 * DAY_MS);
    expect(shop.run(work, ahead)).toHaveLength(1);
    await shop.pass(DAY_MS + 5_000);
    expect(shop.run(work, ahead)).toBe("KEY_USED");
    expect(shop.run(work, keyOf(startMs + DAY_MS))).toHaveLength(1);
    await shop.pass(2 * DAY_MS);
    expect(shop.run(work, ahead)).toBe("KEY_EXPIRED");
  });

  test("past their limit new ones are refused", () => {
    shop.close();
    shop = new Shop({ keyBytes: 500 });
    let used = 0;
    while (typeof shop.run(work, `order-${used}`) !== "string") used += 1;
    expect(used).toBeGreaterThan(2);
    expect(shop.run(work, "new")).toBe("STORE_FULL");
    expect(shop.run(work, "order-0")).toBe("KEY_USED");
    expect(shop.run(work)).toHaveLength(1);
  });
});
