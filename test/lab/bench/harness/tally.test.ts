/** A turn counts every answer, and measures those of its window. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { drive, driveAtRate, type BenchAnswer } from "../../../../lab/bench/harness/tally.ts";

/** Two places take 10 ms for each transaction, in virtual time, and new ones begin for 25 ms. */
async function driven(window: "whole" | "steady", answer: BenchAnswer = { kind: "committed" }) {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const transact = async (): Promise<BenchAnswer> => {
    const dueMs = nowMs + 10;
    await nextTurn();
    nowMs = dueMs;
    return answer;
  };
  return drive({ inFlight: 2, durationMs: 25 }, transact, window);
}

test("the whole window lasts until the last answer", async () => {
  expect(await driven("whole")).toMatchObject({ committed: 6, windowMs: 30, latenciesMs: Array(6).fill(10) });
});

test("the steady window leaves out the first and the last answers, which still count for the check", async () => {
  expect(await driven("steady")).toMatchObject({ committed: 8, windowMs: 30, latenciesMs: Array(5).fill(10) });
});

test("an abort has its reason and its reruns, and adds nothing to the rate", async () => {
  const tally = await driven("whole", { kind: "aborted", reason: "CONFLICT", runs: 3 });
  expect(tally).toMatchObject({ committed: 0, aborted: 6, reruns: 12, reasons: { CONFLICT: 6 }, latenciesMs: [] });
});

test("arrivals do not wait for answers, and each turn has as many", async () => {
  const demand = { perSecond: 2_000, durationMs: 50 };
  const { committed } = await driveAtRate(demand, async () => ({ kind: "committed" }));
  expect(committed / 100).toBeCloseTo(1, 0);
  const all = Promise.withResolvers<BenchAnswer>();
  let arrived = 0;
  const held = await driveAtRate(demand, () => {
    if ((arrived += 1) === committed) all.resolve({ kind: "committed" });
    return all.promise;
  });
  expect(held.latenciesMs).toHaveLength(committed);
});
