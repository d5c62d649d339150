/** Messages that are parked ahead of their cursor, and workers that have all lanes. */

import { expect, onTestFinished, test } from "vitest";
import { ALL_LANES } from "../../../runtime/base/values/index.ts";
import { Shop } from "../shop.ts";

const place = { topic: "t", consumer: "c" };
const all = { ...place, lane: ALL_LANES, lanes: 1 };
const parking = (position: number) => ({ kind: "fail", ...all, after: 0, position, reason: "r", attempts: 1 }) as const;
const settling = (position: number, state: "done" | "again") =>
  ({ kind: "parked", ...place, position, state, reason: "" }) as const;
const takingAll = (after: number, through: number) => ({ kind: "take", ...all, after, through }) as const;

/** Eight messages without keys, so that with two lanes the even positions are in lane 0. */
function open(lanes = 1) {
  const shop = new Shop();
  onTestFinished(() => shop.close());
  const taking = (after: number, through: number, lane = 0) =>
    ({ kind: "take", ...place, lane, lanes, after, through }) as const;
  shop.run([taking(0, 0)]);
  for (let sent = 0; sent < 8; sent += 1) shop.send("t", "1");
  const run = (...operations: Parameters<Shop["run"]>[0]) => {
    const result = shop.run(operations);
    return typeof result === "string" ? result : "ok";
  };
  const read = (request: Parameters<Shop["read"]>[1] = {}) => shop.read("t", { consumer: "c", ...request });
  const pending = async (request = {}) => (await read(request)).messages.map(({ position }) => position);
  const cursors = () => shop.rows("SELECT position FROM nemcon_cursors WHERE consumer = 'c' ORDER BY lane").flat();
  return { shop, taking, run, read, pending, cursors };
}

test("no take reaches over a message behind a parked one of its key, also after a crash, until that is gone", async () => {
  const { shop, taking, run, read } = open();
  for (const key of ["a", "b", "a", "b"]) shop.send("t", "1", { key });
  expect([run(taking(0, 8)), run(parking(9))]).toEqual(["ok", "ok"]);
  expect(run(taking(9, 11))).toBe("CURSOR_MOVED");
  shop.crash();
  expect([run(taking(9, 11)), await read()]).toMatchObject(["CURSOR_MOVED", { through: 10 }]);
  expect([run(taking(9, 10)), await read()]).toMatchObject(["ok", { messages: [], behindParked: [11] }]);
  expect([run(settling(9, "done")), run(taking(10, 12))]).toEqual(["ok", "ok"]);
});

test("a batch that has a message which is parked meanwhile can't commit, and later batches leave it out", async () => {
  const { shop, taking, run, pending, cursors } = open();
  expect([run(parking(4)), run(parking(5)), run(parking(4)), run(parking(8))]).toEqual(["ok", "ok", "ok", "ok"]);
  shop.crash();
  const failing = { ...parking(6), lane: 0 };
  expect([run(taking(0, 4)), run(taking(0, 7)), run(failing)]).toEqual(Array(3).fill("CURSOR_MOVED"));
  expect([await pending(), await pending({ allLanes: true })]).toEqual([
    [1, 2, 3],
    [1, 2, 3, 6, 7],
  ]);
  expect([run(taking(0, 3)), run(taking(3, 4)), await pending()]).toEqual(["ok", "CURSOR_MOVED", [6, 7]]);
  expect([run(taking(5, 7)), cursors()]).toEqual(["ok", [8]]);
});

test("no batch of the lane is taken while a parking is undecided", () => {
  const { shop, taking, run } = open(2);
  shop.prepare([parking(4)]);
  expect([run(taking(0, 8)), run(taking(0, 8, 1))]).toEqual(["CONFLICT", "ok"]);
});

test("a lane's next message is passed when it is parked, also within one transaction", () => {
  const { taking, run, cursors } = open(2);
  const other = { consumer: "other" };
  run({ ...taking(0, 0), ...other }, { ...parking(6), ...other }, parking(3), parking(4), parking(8), parking(2));
  expect(cursors()).toEqual([4]);
});

test("only a pending message of a known consumer is parked", () => {
  const { taking, run } = open();
  run(taking(0, 2));
  const results = [parking(2), parking(9), { ...parking(3), consumer: "other" }].map((each) => run(each));
  expect(results).toEqual(["CURSOR_MOVED", "STATEMENT_REFUSED", "CURSOR_MOVED"]);
});

test("a message that is parked ahead is neither dropped nor retried until its cursor has passed it", async () => {
  const { taking, run, read } = open(2);
  run(parking(3), taking(0, 8));
  expect([run(settling(3, "done")), run(settling(3, "again"))]).toEqual(["STATEMENT_REFUSED", "ok"]);
  expect(await read()).toMatchObject({ isParked: false, through: 2 });
  run(taking(0, 2, 1));
  expect(await read()).toMatchObject({ isParked: true, through: 3 });
  expect(run(settling(3, "done"))).toBe("ok");
});

test("a consumer that is forgotten and registered in one transaction has no parked messages", () => {
  const { taking, run } = open();
  run(parking(4));
  expect(run({ kind: "forget", ...place }, taking(0, 8))).toBe("ok");
});

test("a take of all lanes moves no cursor back, and none that is behind its start", async () => {
  const { taking, run, pending, cursors } = open(2);
  run(taking(0, 6));
  const refused = [takingAll(1, 3), takingAll(0, 9), { ...takingAll(0, 3), consumer: "other" }].map((each) =>
    run(each),
  );
  expect(refused).toEqual(["CURSOR_MOVED", "STATEMENT_REFUSED", "CURSOR_MOVED"]);
  expect([run(takingAll(0, 3)), run(takingAll(0, 3)), cursors()]).toEqual(["ok", "ok", [6, 3]]);
  expect(await pending({ allLanes: true })).toEqual([5, 7, 8]);
});

test("all lanes are reserved only while no other worker has one, and a lost reservation is not renewed", async () => {
  const { shop, read, pending } = open(2);
  const reserves = async (worker: string, after = 0) =>
    (await read({ allLanes: true, worker, after })).allLanes?.isReserved;
  await read({ worker: "plain" });
  expect(await reserves("a")).toBe(false);
  await shop.pass(1_000);
  expect([await reserves("a"), await reserves("b"), await pending({ worker: "plain" })]).toEqual([true, false, []]);
  expect(await reserves("a", 8)).toBe(true);
  await shop.pass(1_000);
  expect([await reserves("a", 8), await reserves("b")]).toEqual([false, true]);
});

test("the status names the message with the most failures, or the first reported one while that is pending", () => {
  const { shop, taking, run } = open(2);
  const named = () => shop.messaging.topics("t")[0]!.consumers.flatMap((each) => [each.nextPosition, each.failures]);
  expect(named()).toEqual([1, 0]);
  run({ ...parking(2), lane: 0, lanes: 2, attempts: 5 });
  expect(named()).toEqual([2, 1]);
  for (const position of [5, 3, 7])
    shop.messaging.deliveries.free(
      { participant: "shop", ...place, worker: "w", busy: [], report: { position, failures: 9 } },
      "c",
    );
  expect(named()).toEqual([3, 9]);
  run(taking(0, 3, 1));
  expect(named()).toEqual([2, 1]);
});

test("a worker learns which messages earlier workers may have got", async () => {
  const { shop, read } = open();
  const repeats = async (worker: string) => (await read({ allLanes: true, worker, limit: 3 })).allLanes?.repeatsThrough;
  expect([await repeats("a"), await repeats("a")]).toEqual([0, 0]);
  await shop.pass(1_000);
  expect(await repeats("b")).toBe(3);
  shop.crash();
  expect(await repeats("c")).toBe(8);
});

test("a worker with all lanes hears of parked messages, and gets their retries beside no other message", async () => {
  const { shop, run, read } = open();
  for (const length of [200_000, 1]) shop.send("t", `"${"x".repeat(length)}"`);
  run(takingAll(0, 6), ...[7, 8, 9, 10].flatMap((position) => [parking(position), settling(position, "again")]));
  shop.send("t", "1");
  const retries = async (after: number, worker = "a") =>
    (await read({ allLanes: true, worker, after })).allLanes!.retries.map(({ position }) => position);
  expect([await retries(0), await retries(11), await retries(11, "")]).toEqual([[], [7, 8], []]);
  run(settling(7, "done"), settling(8, "done"));
  expect(await retries(11)).toEqual([9]);
  expect(await read({ allLanes: true })).toMatchObject({
    after: 10,
    isParked: false,
    allLanes: { isReserved: false, parked: [7, 8, 9, 10] },
  });
});
