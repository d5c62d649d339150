/** When the queue of requests that can run only once admits more than one, in virtual time. */

import { expect, onTestFinished, test, vi } from "vitest";
import { SingleRunQueue, type SingleRun } from "../../../node/enlist/gate/single-runs.ts";

function queueOf(count: number) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const queue = new SingleRunQueue();
  const running: SingleRun[] = [];
  const arrive = (run = { scope: {} }) => void queue.enter(run).then(() => running.push(run));
  for (let at = 0; at < count; at += 1) arrive();
  const runningAfter = (ms: number) => vi.advanceTimersByTimeAsync(ms).then(() => running.length);
  const end = (hadConflict = false) => queue.leave(running.shift()!, hadConflict);
  return { queue, running, arrive, runningAfter, end };
}

test("each idle second doubles the running requests, despite arrivals and the statements of others", async () => {
  const { queue, arrive, runningAfter } = queueOf(8);
  expect(await runningAfter(999)).toBe(1);
  arrive();
  await queue.watch({}, Promise.resolve());
  expect([await runningAfter(1), await runningAfter(1_000)]).toEqual([2, 4]);
});

test("a request that uses the database keeps its turn, but nobody waits beyond a timeout", async () => {
  const { queue, running, runningAfter } = queueOf(8);
  await runningAfter(0);
  void queue.watch(running[0]!.scope!, new Promise(() => undefined));
  expect([await runningAfter(9_999), await runningAfter(1)]).toEqual([1, 8]);
});

test("the queue stays wide until a conflict", async () => {
  const { runningAfter, end } = queueOf(8);
  await runningAfter(1_000);
  end();
  expect(await runningAfter(0)).toBe(2);
  end(true);
  expect(await runningAfter(0)).toBe(1);
});

test("when all requests have ended, no timer is left and the next ones take turns", async () => {
  const { arrive, runningAfter, end } = queueOf(2);
  await runningAfter(1_000);
  end();
  end();
  expect(vi.getTimerCount()).toBe(0);
  arrive();
  arrive();
  expect(await runningAfter(0)).toBe(1);
});
