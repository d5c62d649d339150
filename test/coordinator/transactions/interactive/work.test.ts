/** Work in an open transaction, and reads in a branch of their own: what is checked, admitted and answered. */

import { expect, test } from "vitest";
import type { ReadResult } from "../../../../coordinator/transactions/calls.ts";
import { READ } from "../../../../coordinator/transactions/status.ts";
import { unlinked } from "../../../../protocols/index.ts";
import { packWork } from "../../../../runtime/base/values/index.ts";
import { WITH_ACCEPTORS } from "../../stage/cluster.ts";
import { loadOf, slowDown } from "../../stage/load.ts";
import { Stage } from "../../stage/stage.ts";
import {
  EARLIER_ID,
  FOREIGN_ID,
  FULL_DISK,
  RESULT,
  row,
  sender,
  START_TIME,
  UPDATE,
  VOTE_MS,
  WORK,
} from "../../stage/values.ts";

test("work goes to the service's node, and leaves the transaction open", async () => {
  const stage = new Stage();
  const { id } = stage.begin();
  expect(await stage.settled(stage.interactive.execute(id, "a", WORK, 0))).toEqual({ kind: "done", result: RESULT });
  expect(stage.sent).toMatchObject([{ to: "a@1", caller: "ann", operations: [UPDATE], timeoutMs: VOTE_MS }]);
  expect(stage.openTransactions.get(id)?.isEnding).toBe(false);
});

test("work for another coordinator's transaction is refused, even if its acceptors are known here", async () => {
  const stage = new Stage(WITH_ACCEPTORS);
  const id = stage.withGroup(FOREIGN_ID);
  await expect(stage.work({ id }, UPDATE)).rejects.toMatchObject({ reason: "NOT_MINE" });
});

test("each work is checked with all branches so far", async () => {
  const stage = new Stage({ limits: { participants: 2 } });
  const open = stage.begin();
  const workAt = (participant: string) => stage.work(open, UPDATE, { participant });
  stage.coordinator.retireParticipant("c", "sold");
  await workAt("a");
  await expect(workAt("c")).rejects.toMatchObject({ reason: "PARTICIPANT_RETIRED" });
  await workAt("b");
  await expect(workAt("c")).rejects.toMatchObject({ reason: "TOO_MANY_PARTICIPANTS" });
});

test.for<[string, (stage: Stage) => unknown, string]>([
  ["a full disk", (stage) => stage.coordinator.onDiskSpace("a@1", FULL_DISK), "The disk of a is full"],
  ["a slow participant", slowDown, "the request's timeout is 70 ms"],
])("only the first work is refused for %s", async ([, prepare, text]) => {
  const stage = new Stage();
  const [fresh, working] = [stage.begin(), stage.begin()];
  await stage.work(working, UPDATE, { participant: "b" });
  await prepare(stage);
  await expect(stage.work(fresh, UPDATE, { timeoutMs: 70 })).rejects.toThrow(text);
  expect(await stage.work(working, UPDATE, { timeoutMs: 70 })).toMatchObject({ kind: "done" });
});

test("a transaction is no load for its own first work", async () => {
  const stage = new Stage({ limits: { queue: 1 } });
  expect(await stage.work(stage.begin(), UPDATE)).toMatchObject({ kind: "done" });
});

test("work in flight counts as load, with its size", async () => {
  const stage = new Stage();
  stage.a.neverWorks();
  await stage.work(stage.begin(), UPDATE);
  expect(await loadOf(stage)).toEqual({ bytes: WORK.length, a: 1, b: 0 });
});

test("a failed statement is thrown with its details, gives its permit back, and the transaction goes on", async () => {
  const stage = new Stage();
  const open = stage.begin();
  stage.a.failsWork("CONSTRAINT");
  await expect(stage.work(open, UPDATE)).rejects.toMatchObject({
    reason: "OPERATION_FAILED",
    message: "a@1: why",
    details: { abortReason: "CONSTRAINT", participant: "a@1" },
  });
  expect(await loadOf(stage)).toEqual({ bytes: 0, a: 0, b: 0 });
  expect(stage.aborts).toEqual([]);
});

test("work for a participant that is down aborts the transaction at once", async () => {
  const stage = new Stage();
  await stage.takeDown("a@1");
  const { reason, detail } = unlinked(["a@1"]);
  expect(await stage.work(stage.begin(), UPDATE)).toEqual({ kind: "aborted", reason, detail });
  expect([stage.aborts, stage.sent]).toEqual([[{ reason, detail }], []]);
});

test("a transaction that was submitted whole takes no work", async () => {
  const stage = new Stage();
  await expect(stage.work(stage.submit({ protocol: "3pc" }), UPDATE)).rejects.toThrow("submitted whole");
});

test.for([
  ["IDLE_TIMEOUT", "IDLE_TIMEOUT"],
  [null, "CANCELLED"],
] as const)("work for a transaction that has aborted with %j is told %s", async ([stored, reason]) => {
  const stage = new Stage();
  stage.coordinator.engine.keepOutcome(EARLIER_ID, "2pc", row("aborted", { reason: stored, detail: "why" }), 0);
  expect(await stage.work({ id: EARLIER_ID }, UPDATE)).toEqual({ kind: "aborted", reason, detail: "why" });
});

test("work for a transaction that has committed is refused", async () => {
  const stage = new Stage();
  const open = stage.begin();
  await stage.commit(open);
  await expect(stage.work(open, UPDATE)).rejects.toThrow("no more work: it is committed");
});

test("a caller that has stopped waiting gets no answer to its work or its commit", async () => {
  const stage = new Stage();
  const call = { transaction: stage.begin().id, participant: "a", operations: [UPDATE], timeoutMs: 0, value: "" };
  const giveUp = (waiting: Promise<unknown>) => stage.settled(waiting).then(() => null);
  expect(await stage.calls.execute(sender("ann"), { ...call, last: false, pack: packWork }, giveUp)).toBeNull();
  expect(await stage.calls.commit(sender("ann"), call, giveUp)).toBeNull();
});

async function read(stage: Stage, service = "a"): Promise<ReadResult[]> {
  const told: ReadResult[] = [];
  stage.interactive.read(service, WORK, 300, (result) => told.push(result), "ann");
  await stage.pass();
  return told;
}

test("a read runs under its caller's name in a branch that is then aborted", async () => {
  const stage = new Stage();
  expect(await read(stage)).toEqual([{ kind: "done", result: RESULT }]);
  const envelope = { protocol: "2pc", timeoutMs: 300, began: START_TIME };
  expect(stage.sent).toMatchObject([{ to: "a@1", caller: "ann", ...envelope }]);
  expect(stage.aborts).toEqual([{ reason: READ.reason, detail: READ.detail }]);
  expect(stage.sentAs("decision")).toMatchObject([{ to: "a@1", body: { decision: "abort" } }]);
});

test.for([
  ["nobody", "UNKNOWN_PARTICIPANT"],
  ["c", "PARTICIPANT_RETIRED"],
  ["a", "OVERLOADED"],
])("a full coordinator refuses a read at %s with %s", async ([service, reason]) => {
  const stage = new Stage({ limits: { queue: 1 } });
  stage.coordinator.retireParticipant("c", "sold");
  stage.begin();
  await expect(read(stage, service)).rejects.toMatchObject({ reason });
});

test("a read is not refused because its participant is slow", async () => {
  const stage = new Stage();
  await slowDown(stage);
  expect(await read(stage)).toMatchObject([{ kind: "done" }]);
});

test("a read that loses its branch is aborted once, for that reason", async () => {
  const stage = new Stage();
  stage.a.losesBranch("CONFLICT");
  expect(await read(stage)).toMatchObject([{ reason: "CONFLICT" }]);
  expect(stage.aborts).toMatchObject([{ reason: "CONFLICT" }]);
});

test("no read is sent to a participant that is down, or by a coordinator that stops", async () => {
  const stage = new Stage();
  await stage.takeDown("a@1");
  expect(await read(stage)).toEqual([unlinked(["a@1"])]);
  void stage.coordinator.drain();
  await expect(read(stage)).rejects.toMatchObject({ reason: "SHUTTING_DOWN" });
  expect(stage.sent).toEqual([]);
});
