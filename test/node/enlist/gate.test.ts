/** How a pool is shared among transactions, in virtual time. */
// oxlint-disable no-restricted-globals -- The timers are virtual.
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Gate, type Applicant, type Place } from "../../../node/enlist/gate/gate.ts";
import { gateMetrics } from "../../../node/enlist/gate/metrics.ts";
import { callHeader, progressIn } from "../../../runtime/base/values/index.ts";

beforeEach(() => void vi.useFakeTimers().advanceTimersByTime(1_000_000));
afterEach(() => void vi.useRealTimers());

const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms);
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const BEGIN: Applicant = { kind: "begin", step: 0, leftMs: 10_000, transaction: null, onCancel: () => () => undefined };

function gateOf(connections: number, options = {}) {
  const gate = new Gate(options, () => ({ connections, places: connections - 1 }));
  let count = 0;
  const enter = (given: Partial<Applicant> = {}) => {
    const work = { state: "waits", free: () => undefined as void };
    gate.enter({ ...BEGIN, ...given }).then(
      (place) => Object.assign(work, place, { state: "runs" }),
      (error: { reason: string }) => (work.state = error.reason),
    );
    return work;
  };
  const call = (step = 1, given: Partial<Applicant> = {}) =>
    enter({ kind: "call", step, transaction: `t${(count += 1)}`, ...given });
  return { gate, enter, call };
}

const several = <T>(length: number, make: () => T): T[] => Array.from({ length }, () => make());
const statesOf = (...all: { state: string }[]) => pass().then(() => all.map(({ state }) => state).join(" "));

test("transactions leave one connection, and take turns in the order of their arrival", async () => {
  const all = several(4, gateOf(3).enter);
  expect(await statesOf(...all)).toBe("runs runs waits waits");
  all[0]?.free();
  all[0]?.free();
  expect(await statesOf(...all.slice(2))).toBe("runs waits");
});

test("a pool of one connection serves transactions too, and the option connections sets their share", async () => {
  expect(await statesOf(...several(2, gateOf(1).enter))).toBe("runs waits");
  expect(await statesOf(...several(3, gateOf(2, { connections: 2 }).enter))).toBe("runs runs waits");
});

test("the last connection goes only to a later step than all holders, or to a transaction that has been here", async () => {
  const { call } = gateOf(2);
  const prepared = call(1, { transaction: "prepared" });
  await pass();
  prepared.free();
  const [holder, same, later, latest] = [call(2), call(2), call(3), call(4)];
  expect(await statesOf(holder, same, later, latest)).toBe("runs waits runs waits");
  later.free();
  await pass();
  latest.free();
  expect(await statesOf(same, call(2, { transaction: "prepared" }))).toBe("waits runs");
});

test("second calls take only one of the connections that the option leaves to others", async () => {
  const { call } = gateOf(10, { connections: 1 });
  expect(await statesOf(...several(3, () => call(1, { transaction: "same" })))).toBe("runs runs waits");
});

test("neither calls nor the service's own transactions starve the others", async () => {
  const { call, enter } = gateOf(4);
  const [calls, own] = [several(4, call), several(3, enter)];
  await pass();
  for (const each of calls.slice(0, 3)) each.free();
  expect(await statesOf(...calls.slice(3), ...own)).toBe("runs runs runs waits");
});

test("a free place goes to the step that has the fewest, and then to the longest wait", async () => {
  const { call } = gateOf(3, { connections: 3 });
  const holders = several(3, () => call(3));
  const waiters = [];
  for (const step of [3, 2, 1]) waiters.push(await pass(1).then(() => call(step)));
  holders[0]?.free();
  expect(await statesOf(...waiters)).toBe("waits runs waits");
});

test("the service's own work never takes the last connection, nor a step between those that run", async () => {
  const { call, enter } = gateOf(3);
  const all = [call(1, { transaction: "t" }), call(3), call(2), enter({ kind: "own", transaction: "t" })];
  expect(await statesOf(...all)).toBe("runs runs waits waits");
  all[1]?.free();
  expect(await statesOf(all[2]!, call(3))).toBe("runs runs");
});

test.each([
  [6_750, "runs waits waits"],
  [6_751, "waits waits runs"],
])("after the oldest has waited for %i ms: %s", async (waitedMs, states) => {
  const [holder, ...waiters] = several(4, gateOf(2).enter);
  await pass(waitedMs);
  holder?.free();
  expect(await statesOf(...waiters)).toBe(states);
});

test.each([
  [15, 0, 3_000, "waits"],
  [16, 0, 3_000, "OVERLOADED"],
  [500, 0, 2_250, "waits"],
  [30, 20, 3_000, "waits"],
  [31, 20, 3_000, "OVERLOADED"],
])("behind %i waiters, after %i have gone in %i ms, a newcomer is told: %s", async (waiting, gone, forMs, state) => {
  const { enter } = gateOf(2);
  const all = several(1 + gone + waiting, enter);
  await pass(forMs);
  for (const each of all.slice(0, gone)) await pass().then(() => each.free());
  const newcomer = enter();
  await pass(10);
  expect(newcomer.state).toBe(state);
});

test("a waiter gives up earlier where work is slow, and waits on while others get places", async () => {
  const { call } = gateOf(2);
  const all = several(4, call);
  for (const each of all.slice(0, 2)) await pass(2_000).then(() => each.free());
  expect(await statesOf(...all.slice(2))).toBe("runs waits");
  const hurried = call(1, { leftMs: 1_000 });
  expect([await pass(640).then(() => hurried.state), await pass(20).then(() => hurried.state)]).toEqual([
    "waits",
    "OVERLOADED",
  ]);
});

test("nothing begins while begun work waits for its connection", async () => {
  const { enter } = gateOf(2);
  const [first, next, rerun] = [enter(), enter(), enter({ kind: "own", transaction: "t" })];
  await pass();
  first.free();
  expect(await statesOf(next, rerun)).toBe("waits runs");
});

test("after a call's long wait behind them, the service's own transactions keep to half while calls overlap", async () => {
  const { call, enter } = gateOf(5);
  const all = [...several(4, enter), call(), call()];
  await pass(101);
  for (const each of all) await pass().then(() => each.free());
  const own = several(4, () => enter({ leftMs: 60_000 }));
  expect(await statesOf(...own)).toBe("runs runs waits waits");
  await pass(400);
  const calls = several(2, call);
  expect(await statesOf(...calls)).toBe("runs runs");
  for (const each of calls) each.free();
  await pass(499);
  expect(await statesOf(...own.slice(2))).toBe("waits waits");
  await pass(1);
  expect(await statesOf(...own.slice(2))).toBe("runs runs");
});

test("a waiter is refused with a tenth of its time left, and begun work also when nothing moves", async () => {
  const { call, enter, gate } = gateOf(2);
  const [, unbegun, begun] = [call(), enter(), call()];
  await pass(2_999);
  expect(await statesOf(unbegun, begun)).toBe("waits waits");
  await pass(6_000);
  expect(await statesOf(unbegun, begun)).toBe("waits OVERLOADED");
  expect(gateMetrics(gate)).toContain('nemcon_service_waiting{kind="begin"} 1\n');
  await pass(1);
  expect(unbegun.state).toBe("OVERLOADED");
  await pass(10_000);
  expect(gateMetrics(gate)).toContain('nemcon_service_refused_total{kind="call"} 1\n');
});

test("a waiter that is given up takes no place", async () => {
  const { enter, gate } = gateOf(2);
  const onCancel: Applicant["onCancel"] = (listener) => {
    listener({ reason: "gone" });
    return () => undefined;
  };
  const [first, gone] = [enter(), enter({ onCancel })];
  await pass();
  first.free();
  await pass(10_000);
  expect([gone.state, gate.taken, gate.counts.refused.begin]).toEqual(["gone", 0, 0]);
});

/** Arrivals that do not wait for answers, for two minutes. @returns the results of the second minute */
async function overload(workMs: number, times: number) {
  const { gate } = gateOf(10);
  const seen = { inTime: 0, refused: 0, atOnce: 0 };
  const untilMs = performance.now() + 120_000;
  const arrive = async () => {
    const sinceMs = performance.now();
    const place: Place | null = await gate.enter(BEGIN).catch(() => null);
    if (place !== null) await sleep(workMs);
    place?.free();
    if (place !== null) gate.noteEnd(false, workMs, BEGIN.leftMs);
    const tookMs = performance.now() - sinceMs;
    if (performance.now() < untilMs - 60_000) return;
    seen.inTime += Number(place !== null && tookMs <= BEGIN.leftMs);
    seen.refused += Number(place === null);
    seen.atOnce += Number(tookMs === 10);
  };
  setInterval(() => void arrive(), workMs / 9 / times);
  await pass(120_000);
  return { goodput: seen.inTime / ((60_000 / workMs) * 9), atOnce: seen.atOnce / seen.refused };
}

test.each([
  [720, 2],
  [720, 4],
  [5_400, 4],
])("work of %i ms at %i times the capacity keeps finishing in time", async (workMs, times) => {
  expect((await overload(workMs, times)).goodput).toBeGreaterThan(0.95);
});

test.each([
  [200, 360],
  [2_000, 36],
])("after a slow burst, a burst of work of %i ms that fits is admitted whole", async (laterMs, count) => {
  const { gate } = gateOf(10);
  const burst = async (size: number, workMs: number) => {
    const run = async (place: Place) => {
      await sleep(workMs);
      place.free();
      gate.noteEnd(false, workMs, BEGIN.leftMs);
    };
    several(size, () => void gate.enter(BEGIN).then(run, String));
    await pass(10_000);
  };
  await burst(9, 7_000);
  await burst(count, laterMs);
  expect(gate.counts.refused.begin).toBe(0);
  await burst(9, 7_000);
  await burst(10, 7_000);
  expect(gate.counts.refused.begin, "work that is still slow").toBe(1);
});

test("most of the excess is refused at once, after a pause that lets other work run", async () => {
  expect((await overload(720, 4)).atOnce).toBeGreaterThan(0.8);
});

test.each([300, 2_000])(
  "work that first calls for %i ms is refused before it begins, and keeps the pool busy",
  async (callMs) => {
    const { gate } = gateOf(10);
    const arrive = async (transaction: string) => {
      const untilMs = performance.now() + BEGIN.leftMs;
      (await gate.enter(BEGIN)).free();
      const admittedMs = performance.now();
      await sleep(callMs);
      const own = { ...BEGIN, kind: "own", transaction, leftMs: untilMs - performance.now() } as const;
      const place = await gate.enter(own).catch(() => null);
      if (place !== null) await sleep(900).then(() => place.free());
      const isInTime = place !== null && performance.now() <= untilMs;
      gate.counts.outcomes[isInTime ? "committed" : "aborted"] += 1;
      gate.noteEnd(!isInTime, performance.now() - admittedMs, BEGIN.leftMs);
    };
    setInterval(() => void arrive(String(performance.now())).catch(String), 33);
    await pass(30_000);
    const outcomes = Object.assign(gate.counts.outcomes, { committed: 0, aborted: 0 });
    await pass(100_000);
    expect(outcomes.committed).toBeGreaterThan(900);
    expect(outcomes.aborted).toBeLessThan(30);
  },
);

test("transactions without a connection have no limit until one fails for load, and none again later", async () => {
  const gate = new Gate({});
  const begin = (count: number) => several(count, () => void gate.enter(BEGIN).catch(() => undefined));
  begin(200);
  gate.noteEnd(true, 0, 1);
  begin(1);
  expect(gate.counts.waiting.begin).toBe(1);
  several(20, () => gate.noteEnd(false, 0, 1));
  expect(gate.counts.waiting.begin).toBe(0);
  several(180, () => gate.noteEnd(false, 0, 1));
  await pass(10_001);
  begin(300);
  expect(gate.counts.waiting.begin).toBe(0);
});

test.each([
  [callHeader({ step: 3, leftMs: 1_200.5 }), 3, 1_201],
  [callHeader({ step: 99, leftMs: Infinity }), 16, Infinity],
  ["other=1,left-ms=0,step=2", 2, 0],
  ["step=0, left-ms=-5", 1, Infinity],
  ["step=2x, left-ms=99999999999", 1, Infinity],
  [undefined, 1, Infinity],
])("the header %s means step %i with %d ms left", (header, step, leftMs) => {
  expect(progressIn(header)).toEqual({ step, leftMs });
});
