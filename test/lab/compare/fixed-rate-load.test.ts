/** An outage shows in the latencies, although no client could begin anything during it. */

import { expect, onTestFinished, test, vi } from "vitest";
import type { Client } from "../../../node/client/index.ts";
import { unknown } from "../../../runtime/api/index.ts";
import { FixedRateLoad } from "../../../lab/compare/index.ts";
import { latencyOf, Samples, type Answered, type Job, type Workload } from "../../../lab/index.ts";

const PER_SECOND = 200;
const OUTAGE_MS = 400;

test("latency counts from the moment at which a transaction was due", async () => {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  let end: () => void = () => undefined;
  let outage: Promise<void> | null = null;
  let number = 0;
  const job = (): Job => ({
    type: "test",
    number: (number += 1),
    branches: null,
    run: async () => {
      await outage;
      return { type: "test", number, deltas: new Map(), outcome: { kind: "refused", reason: "test" } };
    },
  });
  const workload: Pick<Workload, "next"> = { next: job };
  const load = new FixedRateLoad({
    client: {} as Client,
    workload,
    judge: { hear: () => undefined, verdict: () => expect.fail("is not asked") },
    perSecond: PER_SECOND,
    timeoutMs: 1_000,
  });
  await vi.advanceTimersByTimeAsync(50);
  outage = new Promise((resolve) => (end = resolve));
  await vi.advanceTimersByTimeAsync(OUTAGE_MS);
  end();
  outage = null;
  await load.stop();
  const took = new Samples();
  for (const { tookMs } of load.answers) took.add(tookMs);
  expect(took.count).toBe(number);
  const { p99 } = latencyOf(took);
  expect(p99).toBeGreaterThan(OUTAGE_MS * 0.9);
  expect(p99).toBeLessThanOrEqual(OUTAGE_MS);
});

test("a transaction that is begun late was waited for since it was due", async () => {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const answered: Answered = { type: "test", number: 1, deltas: new Map(), outcome: unknown(null, "") };
  const next = (): Job => ({ type: "test", number: 1, branches: null, run: () => Promise.resolve(answered) });
  const load = new FixedRateLoad({
    client: {} as Client,
    workload: { next },
    judge: { hear: () => undefined, verdict: () => expect.fail("is not asked") },
    perSecond: 1,
    timeoutMs: 1_000,
  });
  // This process is busy for two seconds and a half, and runs no timers.
  vi.setSystemTime(2_500);
  vi.advanceTimersToNextTimer();
  await load.stop();
  const nowMs = Date.now();
  expect(load.answers).toMatchObject([0, 1_000, 2_000].map((dueMs) => ({ dueMs, tookMs: nowMs - dueMs })));
  expect(load.latestMs).toBe(nowMs);
});

test("an outcome that a client did not learn stays unknown, and is asked for at the end for the judge", async () => {
  const id = "c.0001.00000001";
  const heard: string[] = [];
  const asked = Promise.withResolvers<void>();
  const answered = { type: "test", number: 1, deltas: new Map(), outcome: unknown(id, "") };
  const next = (): Job => ({ type: "test", number: 1, branches: null, run: () => Promise.resolve(answered) });
  const load = new FixedRateLoad({
    client: { transaction: () => Promise.resolve({ transaction: id, state: "committed" }) } as unknown as Client,
    workload: { next },
    judge: {
      hear: ({ outcome }) => {
        heard.push(outcome.kind);
        asked.resolve();
      },
      verdict: () => expect.fail("is not asked"),
    },
    perSecond: 0.01,
    timeoutMs: 1_000,
  });
  await asked.promise;
  await load.stop();
  expect(heard).toEqual(["unknown", "committed"]);
  expect(load.answers).toMatchObject([{ answered: { outcome: { kind: "unknown" } } }]);
});

/** A load in virtual time whose transactions are answered at once. Beginning one keeps this process busy for `costMs`. */
function loadThatCosts(costMs: number, perSecond: number) {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const answered: Answered = { type: "test", number: 1, deltas: new Map(), outcome: unknown(null, "") };
  const next = (): Job => {
    vi.setSystemTime(Date.now() + costMs);
    return { type: "test", number: 1, branches: null, run: () => Promise.resolve(answered) };
  };
  const judge = { hear: () => undefined, verdict: () => expect.fail("is not asked") };
  return new FixedRateLoad({ client: {} as Client, workload: { next }, judge, perSecond, timeoutMs: 1_000 });
}

test("a load that this process can't keep up lets other timers run, and is behind although all is answered", async () => {
  const load = loadThatCosts(1, 10_000);
  for (let tick = 0; tick < 30; tick += 1) {
    const before = load.answers.length;
    await vi.advanceTimersToNextTimerAsync();
    expect(load.answers.length - before, "transactions begun in one tick").toBeLessThanOrEqual(100);
  }
  expect(load.backlogMs).toBeGreaterThan(2_000);
  expect(load.isBehind).toBe(true);
});

test("a load catches up after this process stood still, and leaves out no transaction", async () => {
  const load = loadThatCosts(0, 100);
  vi.setSystemTime(3_000);
  await vi.advanceTimersByTimeAsync(50);
  expect(load.answers.map(({ dueMs }) => dueMs)).toEqual(Array.from({ length: 306 }, (_, at) => 10 * at));
  expect([load.backlogMs, load.isBehind]).toEqual([0, false]);
});
