/** One submit with a key: how long each attempt may take, when it is tried again, and which answer counts. */

import { expect, test } from "vitest";
import { UNAPPLIED } from "../../../../coordinator/transactions/applied-answers.ts";
import { KeyedSubmits } from "../../../../coordinator/transactions/keys/keyed.ts";
import { packWork } from "../../../../runtime/base/values/index.ts";
import { WITH_ACCEPTORS } from "../../stage/cluster.ts";
import { attemptsOf, carriedOutAt, hashOf } from "../../stage/keys.ts";
import { slowDown } from "../../stage/load.ts";
import { Stage } from "../../stage/stage.ts";
import {
  aborted,
  branchesAt,
  COMMITTED,
  EARLIER_ID,
  FOREIGN_ID,
  FULL_DISK,
  KEY,
  resultOf,
  sql,
  stored,
  UNGIVEN_ID,
  VOTE_MS,
  WORK,
} from "../../stage/values.ts";

const withResults = (...nodes: string[]) => ({
  ...COMMITTED,
  results: new Map(nodes.map((node) => [node, resultOf(node)])),
});

test.for([
  [1_000, Infinity, 750],
  [10_000, Infinity, 9_500],
  [0, Infinity, VOTE_MS - 500],
  [1_000, 400, 300],
  [1, Infinity, 1],
] as const)(
  "of %d ms, with a patience of %d, the attempt gets %d: the rest is for asking",
  async ([timeoutMs, patienceMs, ms]) => {
    const stage = new Stage();
    await stage.pass(77);
    const id = stage.givenId();
    stage.submitWithKey({ timeoutMs, patienceMs, id });
    await stage.pass();
    expect(stage.prepares[0]).toMatchObject({ transaction: id, timeoutMs: ms });
  },
);

test("an attempt is refused if a participant can't answer within the attempt's own time", async () => {
  const stage = new Stage();
  await slowDown(stage);
  expect(() => stage.submitWithKey({ timeoutMs: 400 })).toThrow("timeout is 300 ms");
});

test("a commit with all results is told without a question", async () => {
  const stage = new Stage();
  for (const service of ["a", "b"] as const) stage[service].votesYes(resultOf(service));
  const told = stage.submitWithKey();
  await stage.pass();
  expect([told, stage.keyQuestions]).toEqual([[{ ...withResults("a", "b"), id: attemptsOf(stage)[0] }], []]);
});

test("an outcome that is pending is told without a question", async () => {
  const stage = new Stage();
  stage.a.neverVotes();
  const id = stage.givenId();
  const told = stage.submitWithKey({ id, branches: branchesAt(["a"]) });
  await stage.pass();
  stage.coordinator.retireParticipant("a", "sold");
  await stage.pass(2_000);
  expect([told, stage.keyQuestions]).toMatchObject([[{ outcome: "pending", id }], []]);
});

test("an outcome that only another coordinator has is told as such, without a question", async () => {
  const stage = new Stage(WITH_ACCEPTORS);
  const id = stage.withGroup(FOREIGN_ID);
  const told = stage.submitWithKey({ id });
  await stage.pass();
  await stage.closeAtAcceptors(id, null);
  expect([told, stage.keyQuestions]).toEqual([[{ outcome: "not-mine", id }], []]);
});

// A whole coordinator refuses an unknown id before its engine can answer so.
test("an unknown outcome is told without a question", () => {
  const told: unknown[] = [];
  const keyed = new KeyedSubmits({
    clock: { nowMs: () => 0 },
    scheduler: { after: () => expect.unreachable() },
    voteMs: VOTE_MS,
    runner: {
      read: () => expect.unreachable(),
      submit: (_, onOutcome) => {
        onOutcome({ outcome: "unknown" }, UNGIVEN_ID);
        return UNGIVEN_ID;
      },
    },
  });
  const call = { id: null, protocol: "", timeoutMs: 0, patienceMs: 1, key: KEY, branches: branchesAt(["a"]) };
  keyed.submit(call, (...outcome) => told.push(outcome));
  expect(told).toEqual([[{ outcome: "unknown" }, UNGIVEN_ID]]);
});

test("results that a commit lacks are asked for, and what it knows itself is kept", async () => {
  const stage = new Stage();
  stage.a.votesYes(resultOf("a"));
  stage.a.acknowledges("rolled back");
  stage.b.recalls(await carriedOutAt("b"));
  const told = stage.submitWithKey({ answerWhen: "applied" });
  await stage.pass();
  expect(told).toEqual([{ ...withResults("a", "b"), heuristic: true, id: attemptsOf(stage)[0] }]);
});

test("a commit whose results nobody has is still a commit", async () => {
  const stage = new Stage();
  const told = stage.submitWithKey();
  await stage.pass();
  expect(told).toEqual([{ ...COMMITTED, id: attemptsOf(stage)[0] }]);
});

test.for(["committed", "aborted", "forgotten"])(
  "a request that was carried out waits for the results of a slow participant; its attempt is %s",
  async (outcome) => {
    const stage = new Stage();
    stage.coordinator.engine.forget({ through: EARLIER_ID, byAcceptors: false });
    if (outcome === "aborted") stage.a.votesNo("KEY_USED");
    stage.a.recalls(await carriedOutAt("a"));
    stage.b.failsRecall("TIMEOUT");
    const id = outcome === "forgotten" ? EARLIER_ID : stage.givenId();
    const told = stage.submitWithKey({ id, timeoutMs: 60_000 });
    await stage.pass(6_000);
    stage.b.recalls(await carriedOutAt("b"));
    await stage.pass(400);
    expect(told).toEqual([{ ...withResults("a", "b"), id: outcome === "committed" ? id : "first" }]);
  },
);

test.for([
  [undefined, UNAPPLIED],
  ["decided", undefined],
] as const)(
  "the results of a participant that is down are waited for 5 seconds from the submit; answer when: %s",
  async ([answerWhen, detail]) => {
    const stage = new Stage();
    await stage.takeDown("b@1");
    stage.a.neverRecalls();
    const told = stage.submitWithKey({ timeoutMs: 60_000, answerWhen });
    await stage.pass(4_975);
    stage.a.recalls(await carriedOutAt("a"));
    await stage.catchUp();
    expect(told).toEqual([]);
    await stage.pass(25);
    expect(told).toEqual([{ ...withResults("a"), detail, id: "first" }]);
  },
);

test("a key in progress is tried again under new ids, with pauses that double up to 400 ms, while time is left", async () => {
  const stage = new Stage();
  stage.a.votesNo("KEY_IN_PROGRESS");
  const told = stage.submitWithKey({ timeoutMs: 1_575, id: stage.givenId(), branches: branchesAt(["a"]) });
  await stage.pass(2_000);
  expect(stage.prepares.map(({ atMs }) => atMs)).toEqual([0, 25, 75, 175, 375, 775, 1_175]);
  expect(new Set(attemptsOf(stage)).size).toBe(7);
  expect([told, stage.keyQuestions]).toEqual([[{ ...aborted("KEY_IN_PROGRESS"), id: attemptsOf(stage)[6] }], []]);
});

test("a key that has expired between its refusal and the question is tried again", async () => {
  const stage = new Stage();
  stage.a.votesNo("KEY_USED");
  const told = stage.submitWithKey();
  await stage.pass(25);
  expect([told, attemptsOf(stage).length]).toEqual([[], 2]);
});

test.for([
  ["another request has left", stored(["first", Uint8Array.of(9), resultOf("a"), null]), null],
  ["can't be known any more", stored([null, null, null, null]), stored([null, null, null, null])],
] as const)("an abort stands against what %s", async ([, atA, atB]) => {
  const stage = new Stage();
  stage.a.votesNo("CONSTRAINT");
  stage.a.recalls(atA);
  if (atB === null) stage.b.failsRecall("TIMEOUT");
  else stage.b.recalls(atB);
  const told = stage.submitWithKey();
  await stage.pass();
  expect(told).toEqual([{ ...aborted("CONSTRAINT"), id: attemptsOf(stage)[0] }]);
});

test.for([
  ["is told once one denies the key", true, { reason: "CONSTRAINT" }],
  ["is never told if all stay silent", false, { reason: "KEY_IN_PROGRESS", participant: "a" }],
] as const)("an abort about which participants are silent %s", async ([, denies, answer]) => {
  const stage = new Stage();
  stage.a.votesNo("CONSTRAINT");
  for (const peer of [stage.a, stage.b]) peer.failsRecall("TIMEOUT");
  const told = stage.submitWithKey();
  await stage.pass();
  expect(told).toEqual([]);
  if (denies) stage.b.recalls(stored());
  await stage.pass(1_000);
  expect(told).toMatchObject([answer]);
  expect(attemptsOf(stage)).toHaveLength(1);
});

async function triedAgainAfter(event: (stage: Stage) => unknown) {
  const stage = new Stage();
  stage.a.votesNo("KEY_IN_PROGRESS");
  const told = stage.submitWithKey();
  await stage.pass();
  event(stage);
  await stage.pass(25);
  return told;
}

test("a refused further attempt gives the known answer, unless the coordinator stops or has a defect", async () => {
  expect(await triedAgainAfter(({ coordinator }) => coordinator.onDiskSpace("a@1", FULL_DISK))).toMatchObject([
    { reason: "KEY_IN_PROGRESS" },
  ]);
  expect(await triedAgainAfter(({ coordinator }) => coordinator.drain())).toEqual([]);
  await expect(triedAgainAfter((stage) => (stage.defect = new TypeError("defect")))).rejects.toThrow(TypeError);
});

test("a request's hash has 16 bytes, and depends on its work and participants but not on their order", async () => {
  const hashAt = (services: string, work = WORK) => hashOf(branchesAt(services.split(""), work));
  const hash = await hashAt("abc");
  expect(hash).toHaveLength(16);
  for (const order of ["acb", "bac", "bca", "cab", "cba"]) expect(await hashAt(order)).toEqual(hash);
  expect(await hashAt("ab")).not.toEqual(await hashAt("ac"));
  expect(await hashAt("abc", packWork([sql("DELETE")]))).not.toEqual(hash);
});
