/** Questions for a key end with their caller's time, and with the server. */

import { setImmediate as promisesRun } from "node:timers/promises";
import { expect, test } from "vitest";
import { LocalTransactions } from "../../../../coordinator/api/transactions.ts";
import { NemconError } from "../../../../runtime/errors/index.ts";
import { aborted, KEY, sender, Stage } from "./stage.ts";

const HELD = new NemconError("OVERLOADED", "Another transaction has the key.");

/** A transaction has aborted, and its key stays held. @returns also the times of the questions, with their limits */
function whileHeld(deadlineMs: number) {
  const stage = new Stage();
  const { timeline, calls } = stage;
  const questions: [atMs: number, withinMs: number][] = [];
  stage.keyed.recall.mockImplementation((_key, _at, withinMs) => {
    questions.push([timeline.nowMs, withinMs]);
    return Promise.reject(HELD);
  });
  [timeline.promises, timeline.settle] = [1, promisesRun];
  const caller = {
    get leftMs() {
      return deadlineMs - timeline.nowMs;
    },
  };
  const told = calls.keys.insteadOfAbort(calls.keys.placeOf(stage.begin({ key: KEY }).id), "VOTED_NO", caller);
  return { stage, questions, told };
}

test.for([
  [8_000, [0, 25, 75, 175, 375, 400]],
  [400, [0, 25, 75, 100]],
] as const)("a held key is asked for again, for a quarter of %i ms and at most 400 ms", async ([leftMs, times]) => {
  const { stage, questions, told } = whileHeld(leftMs);
  await promisesRun();
  await stage.timeline.run(2_000);
  expect(await told).toMatchObject({ answer: { reason: "KEY_IN_PROGRESS" } });
  expect(questions).toEqual(times.map((atMs) => [atMs, leftMs - atMs]));
});

test("a stop answers a caller between two questions", async () => {
  const { stage, questions, told } = whileHeld(8_000);
  await promisesRun();
  stage.calls.keys.stopAsking();
  expect([await told, questions.length]).toMatchObject([{ answer: { reason: "KEY_IN_PROGRESS" } }, 1]);
});

test("a stop answers a caller whose begin looks for its key", async () => {
  const { calls, keyed } = new Stage();
  keyed.ask.mockReturnValue(new Promise(() => undefined));
  const beginning = calls.begin(sender("ann"), "2pc", { key: KEY });
  calls.keys.stopAsking();
  await expect(beginning).rejects.toMatchObject({ reason: "SHUTTING_DOWN" });
});

test("the question after a commit gets only the time that the commit has left over", async () => {
  const stage = new Stage();
  stage.outcome = aborted("VOTED_NO");
  const service = new LocalTransactions(
    { interactiveCalls: stage.calls } as never,
    { scheduler: stage.timeline } as never,
  );
  const caller = { identity: "ann", signal: null, leftMs: 5_000 };
  const committing = service.commit(caller, { transaction: stage.begin({ key: KEY }).id, timeoutMs: 0, value: "" });
  caller.leftMs = 1_000;
  expect(await committing).toMatchObject({ reason: "VOTED_NO" });
  expect(stage.keyed.recall.mock.calls).toEqual([[KEY, [], 1_000]]);
});
