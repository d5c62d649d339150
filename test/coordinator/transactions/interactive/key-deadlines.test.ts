/** Questions for a key end with their caller's time, and with the server. */

import { expect, test } from "vitest";
import { LocalTransactions } from "../../../../coordinator/api/transactions.ts";
import { Stage } from "../../stage/stage.ts";
import { KEY, sender, settled, UPDATE } from "../../stage/values.ts";

/** A transaction aborts, and its key stays held. */
function whileHeld(deadlineMs: number) {
  const stage = new Stage();
  stage.a.losesBranch("VOTED_NO");
  stage.a.failsRecall("KEY_IN_PROGRESS");
  const caller = {
    ...sender("ann"),
    get leftMs() {
      return deadlineMs - stage.timeline.nowMs;
    },
  };
  return { stage, told: stage.startWork(stage.begin({ key: KEY, keyAt: "a" }), UPDATE, {}, caller) };
}

test.for([
  [8_000, [0, 25, 75, 175, 375, 400]],
  [400, [0, 25, 75, 100]],
] as const)("a held key is asked for again, for a quarter of %i ms and at most 400 ms", async ([leftMs, times]) => {
  const { stage, told } = whileHeld(leftMs);
  expect(await stage.settled(told, 2_000)).toMatchObject({ answer: { reason: "KEY_IN_PROGRESS" } });
  expect(stage.keyQuestions).toMatchObject(times.map((atMs) => ({ atMs, timeoutMs: leftMs - atMs })));
});

test("a stop answers a caller between two questions", async () => {
  const { stage, told } = whileHeld(8_000);
  await stage.pass();
  stage.calls.keys.stopAsking();
  expect([await stage.settled(told), stage.keyQuestions.length]).toMatchObject([
    { answer: { reason: "KEY_IN_PROGRESS" } },
    1,
  ]);
});

test("a stop answers a caller whose begin waits for its key", async () => {
  const { calls, a } = new Stage();
  a.neverWorks();
  const beginning = calls.begin(sender("ann"), "2pc", { key: KEY, keyAt: "a" });
  calls.keys.stopAsking();
  await expect(settled(beginning)).rejects.toMatchObject({ reason: "SHUTTING_DOWN" });
});

test("the question after a commit gets only the time that the commit has left over", async () => {
  const stage = new Stage();
  const open = stage.begin({ key: KEY, keyAt: "a" });
  await stage.work(open, UPDATE);
  stage.a.votesNo("VOTED_NO");
  const service = new LocalTransactions(stage.coordinator, { scheduler: stage.timeline } as never);
  const caller = { identity: "ann", signal: null, leftMs: 5_000 };
  const committing = service.commit(caller, { transaction: open.id, timeoutMs: 0, value: "" });
  caller.leftMs = 1_000;
  expect(await stage.settled(committing)).toMatchObject({ reason: "VOTED_NO" });
  expect(stage.keyQuestions).toMatchObject([{ heading: KEY, timeoutMs: 1_000 }]);
});
