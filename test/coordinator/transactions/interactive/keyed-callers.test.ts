/** Several callers with the same key: who shares a transaction, and for whom the request is tried anew. */

import { expect, test } from "vitest";
import { limits, packWork } from "../../../../runtime/base/values/index.ts";
import { attemptsOf, carriedOutAt } from "../../stage/keys.ts";
import { Stage } from "../../stage/stage.ts";
import { aborted, branchesAt, COMMITTED, EARLIER_ID, FULL_DISK, KEY, sql, stored } from "../../stage/values.ts";

test("the same request shares the transaction under way, and after its answer gets a new one", async () => {
  const stage = new Stage();
  const told = [stage.submitWithKey(), stage.submitWithKey()];
  await stage.pass();
  const answer = { ...COMMITTED, id: attemptsOf(stage)[0] };
  expect(told).toEqual([[answer], [answer]]);
  stage.submitWithKey();
  expect(attemptsOf(stage)).toHaveLength(2);
});

test("a request that was answered at once is not waited for", () => {
  const stage = new Stage();
  const { id } = stage.submit({ protocol: "3pc" });
  for (let count = 0; count < limits.waitingRetries; count += 1) stage.submit({ id });
  for (const _ of [1, 2]) expect(stage.submitWithKey({ id })).toMatchObject([{ outcome: "pending" }]);
});

test("another caller, key or work has a transaction of its own, and does not displace the first", async () => {
  const stage = new Stage();
  stage.b.neverVotes();
  stage.submitWithKey();
  stage.submitWithKey({ key: { ...KEY, caller: "bob" } });
  stage.submitWithKey({ key: { ...KEY, key: "other" } });
  const other = stage.submitWithKey({ branches: branchesAt(["a"], packWork([sql("DELETE")])) });
  await stage.pass();
  stage.submitWithKey();
  expect([other.length, attemptsOf(stage).length]).toEqual([1, 4]);
});

test("repeats that wait are bounded, and one more is told that the outcome is not known", () => {
  const stage = new Stage();
  const told = Array.from({ length: 1 + limits.waitingRetries }, () =>
    stage.submitWithKey({ branches: branchesAt(["a"]) }),
  );
  expect(told.flat()).toEqual([]);
  expect(stage.submitWithKey({ branches: branchesAt(["a"]) })).toMatchObject([
    { outcome: "aborted", reason: "KEY_IN_PROGRESS", id: attemptsOf(stage)[0] },
  ]);
});

test("after a timeout the request is tried for the caller with the most time, if that is more than a pause", async () => {
  const stage = new Stage();
  stage.a.neverVotes();
  const told = [1_000, 2_000, 4_000, 1_025, 3_000].map((timeoutMs) => stage.submitWithKey({ timeoutMs }));
  await stage.pass(800);
  expect(told).toMatchObject([[{ reason: "TIMEOUT" }], [], [], [{ reason: "TIMEOUT" }], []]);
  const { atMs = 0, timeoutMs = 0 } = stage.prepares.at(-1) ?? {};
  expect(atMs + timeoutMs).toBe(3_500);
  stage.submitWithKey();
  await stage.pass(3_000);
  const [first, second, ...more] = attemptsOf(stage);
  expect(told.map((answers) => answers.map(({ id }) => id))).toEqual([[first], [second], [second], [first], [second]]);
  expect(more).toEqual([]);
});

test("more time does not help against another abort", async () => {
  const stage = new Stage();
  stage.a.votesNo("CONSTRAINT");
  const told = [stage.submitWithKey(), stage.submitWithKey({ timeoutMs: 4_000 })];
  await stage.pass();
  expect(told).toMatchObject([[{ reason: "CONSTRAINT" }], [{ reason: "CONSTRAINT" }]]);
  expect(attemptsOf(stage)).toHaveLength(1);
});

/** The event comes between the first attempt's timeout and the attempt for a more patient caller. */
async function triedAnewAfter(event: (stage: Stage) => unknown) {
  const stage = new Stage();
  stage.a.neverVotes();
  stage.a.neverRecalls();
  stage.submitWithKey();
  const told = stage.submitWithKey({ timeoutMs: 4_000 });
  await stage.pass(800);
  event(stage);
  stage.a.recalls(stored());
  await stage.catchUp();
  return { stage, told };
}

test("if the new attempt is refused, the patient caller gets the known answer and the key is free", async () => {
  const { stage, told } = await triedAnewAfter(({ coordinator }) => coordinator.onDiskSpace("a@1", FULL_DISK));
  expect(told).toMatchObject([{ reason: "TIMEOUT", id: attemptsOf(stage)[0] }]);
  stage.coordinator.onDiskSpace("a@1", null);
  stage.submitWithKey();
  expect(attemptsOf(stage)).toHaveLength(2);
  await expect(triedAnewAfter((other) => (other.defect = new TypeError("defect")))).rejects.toThrow(TypeError);
});

test.for([
  ["is not told that it is forgotten", false, "forgotten", 1],
  ["is told that it was carried out", true, "committed", 0],
] as const)("a caller that comes after the question for the key %s", async ([, isUsed, outcome, newAttempts]) => {
  const stage = new Stage();
  stage.coordinator.engine.forget({ through: EARLIER_ID, byAcceptors: false });
  stage.a.neverRecalls();
  stage.a.neverVotes();
  const first = stage.submitWithKey({ id: EARLIER_ID });
  await stage.pass();
  const late = stage.submitWithKey();
  stage.a.recalls(isUsed ? await carriedOutAt("a") : stored());
  await stage.catchUp();
  expect([first, late]).toMatchObject([[{ outcome }], isUsed ? [{ outcome }] : []]);
  expect(attemptsOf(stage)).toHaveLength(newAttempts);
});

test("a key in progress denies nothing, so all callers without more time are told it as it is", async () => {
  const stage = new Stage();
  stage.a.votesNo("KEY_IN_PROGRESS");
  const told = [stage.submitWithKey({ timeoutMs: 20 }), stage.submitWithKey({ timeoutMs: 20 })];
  await stage.pass();
  expect(told.flat()).toEqual([1, 2].map(() => ({ ...aborted("KEY_IN_PROGRESS"), id: attemptsOf(stage)[0] })));
});

// The key may have been used at another coordinator in between, so the denial says nothing to the later caller.
test.for([
  ["with time left is asked for anew", 1_000, []],
  ["without time left is told that it is not known", 0, [{ reason: "KEY_IN_PROGRESS" }]],
] as const)("a request that comes after a participant has denied the key, %s", async ([, leftMs, answers]) => {
  const stage = new Stage();
  stage.b.votesNo("CONSTRAINT");
  stage.b.neverRecalls();
  const first = stage.submitWithKey({ timeoutMs: 2_000 });
  await stage.pass();
  const late = stage.submitWithKey({ timeoutMs: 100 + leftMs });
  await stage.pass(100);
  stage.b.neverVotes();
  stage.b.failsRecall("TIMEOUT");
  await stage.catchUp();
  expect([first, late, attemptsOf(stage).length]).toMatchObject([
    [{ reason: "CONSTRAINT" }],
    answers,
    2 - answers.length,
  ]);
});
