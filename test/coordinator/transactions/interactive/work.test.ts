/** Work in an open transaction, and reads in a branch of their own: what is checked, admitted and answered. */

import { expect, test } from "vitest";
import type { ReadResult } from "../../../../coordinator/transactions/calls.ts";
import { READ } from "../../../../coordinator/transactions/status.ts";
import { unlinked } from "../../../../protocols/index.ts";
import { packWork } from "../../../../runtime/values/index.ts";
import { refusing, RESULT, sender, settled, sql, Stage, START_TIME, UNDERWAY, VOTE_MS } from "./stage.ts";

const UPDATE = sql("UPDATE");
const WORK = packWork([UPDATE]);

test("work goes to the service's node, and leaves the transaction open", async () => {
  const stage = new Stage();
  const { id } = stage.begin();
  expect(await settled(stage.interactive.execute(id, "a", WORK, 0))).toEqual({ kind: "done", result: RESULT });
  expect(stage.sent).toMatchObject([
    { to: "a@1", caller: "ann", operations: [UPDATE], envelope: { timeoutMs: VOTE_MS } },
  ]);
  expect(stage.sessions.get(id)?.isEnding).toBe(false);
  expect(stage.checks.mine).toHaveBeenCalledWith(id);
});

test("each work is checked with all branches so far, and only the first can be refused for load", async () => {
  const stage = new Stage();
  const session = stage.begin();
  await stage.work(session, UPDATE, { timeoutMs: 70 });
  await stage.work(session, UPDATE, { participant: "b" });
  expect(stage.checks.branches.mock.calls).toEqual([[["a@1"]], [["a@1", "b@1"]]]);
  expect(stage.checks.notRetired.mock.calls).toEqual([[["a@1"]], [["b@1"]]]);
  expect(stage.runner.checkNeeds).toHaveBeenLastCalledWith("2pc", ["a@1"]);
  // The transaction itself is among those under way.
  expect(stage.admission.check.mock.calls).toEqual([[UNDERWAY - 1, ["a@1"], 70, "ann"]]);
  expect(stage.admission.checkSize.mock.calls).toEqual([[WORK.length, "ann"]]);
});

test("a failed statement is thrown with its details, gives its permit back, and the transaction goes on", async () => {
  const stage = new Stage();
  const session = stage.begin();
  stage.reply = () => ({ reason: "CONSTRAINT", usable: true });
  await expect(stage.work(session, UPDATE)).rejects.toMatchObject({
    reason: "OPERATION_FAILED",
    message: "a@1: why",
    details: { abortReason: "CONSTRAINT", participant: "a@1" },
  });
  expect(stage.admission.enter.mock.calls).toEqual([[["a@1"], WORK.length, VOTE_MS, "ann"]]);
  expect(stage.admission.leave.mock.calls).toEqual([["permit"]]);
  expect(stage.abandoned).toEqual([]);
});

test("work for a participant that is down aborts the transaction at once", async () => {
  const stage = new Stage();
  stage.down.add("a@1");
  const { reason, detail } = unlinked(["a@1"]);
  expect(await stage.work(stage.begin(), UPDATE)).toEqual({ kind: "aborted", reason, detail });
  expect([stage.abandoned, stage.sent]).toEqual([[unlinked(["a@1"])], []]);
});

test("a transaction that was submitted whole takes no work", async () => {
  const stage = new Stage();
  const session = stage.begin();
  stage.runner.enlistments.add(session.id);
  await expect(stage.work(session, UPDATE)).rejects.toThrow("submitted whole");
});

test.for([
  ["IDLE_TIMEOUT", "IDLE_TIMEOUT"],
  ["", "CANCELLED"],
])("work for a transaction that has aborted with %j is told %s", async ([stored, reason]) => {
  const stage = new Stage();
  stage.queries.status.mockResolvedValue({ state: "aborted", reason: stored, detail: "why" });
  expect(await stage.work({ id: "c.0001.00000009" }, UPDATE)).toEqual({ kind: "aborted", reason, detail: "why" });
});

test("work for a transaction that has committed is refused", async () => {
  await expect(new Stage().work({ id: "c.0001.00000009" }, UPDATE)).rejects.toThrow("no more work: it is committed");
});

test("a caller that has stopped waiting gets no answer to its work or its commit", async () => {
  const stage = new Stage();
  const call = { transaction: stage.begin().id, participant: "a", operations: [UPDATE], timeoutMs: 0, value: "" };
  const giveUp = (waiting: Promise<unknown>) => settled(waiting).then(() => null);
  expect(await stage.calls.execute(sender("ann"), { ...call, last: false, pack: packWork }, giveUp)).toBeNull();
  expect(await stage.calls.commit(sender("ann"), call, giveUp)).toBeNull();
});

test.for<[string, number, boolean | undefined, boolean | undefined, boolean]>([
  ["a retry can do without a lock about which it says nothing", 5, true, undefined, true],
  ["a retry gets a lock that it requires", 5, true, false, false],
  ["a retry's statement without a lock stays as it is", 5, undefined, undefined, false],
  ["a first attempt requires its lock", 0, true, undefined, false],
])("%s", async ([, since, forUpdate, isLockOptional, isOptional]) => {
  const stage = new Stage();
  const operation = sql("SELECT", {
    ...(forUpdate && { forUpdate }),
    ...(isLockOptional === false && { isLockOptional }),
  });
  const packed: unknown[] = [];
  await stage.work(stage.begin({ since }), operation, { pack: (all) => (packed.push(...all), WORK) });
  expect(packed).toEqual([isOptional ? { ...operation, isLockOptional: true } : operation]);
});

async function read(stage: Stage): Promise<ReadResult[]> {
  const told: ReadResult[] = [];
  stage.interactive.read("a", WORK, 300, (result) => told.push(result), "ann");
  await settled(Promise.resolve());
  return told;
}

test("a read runs under its caller's name in a branch that is then aborted", async () => {
  const stage = new Stage();
  expect(await read(stage)).toEqual([{ kind: "done", result: RESULT }]);
  const envelope = { protocol: "2pc", timeoutMs: 300, began: START_TIME };
  expect(stage.sent).toMatchObject([{ to: "a@1", caller: "ann", envelope }]);
  expect(stage.abandoned).toEqual([READ]);
  expect([stage.checks.branches.mock.calls, stage.checks.notRetired.mock.calls]).toEqual([[[["a@1"]]], [[["a@1"]]]]);
  expect(stage.admission.check.mock.calls).toEqual([[UNDERWAY, [], 300, "ann"]]);
});

test("a read that loses its branch is aborted once, for that reason", async () => {
  const stage = new Stage();
  stage.reply = () => ({ reason: "CONFLICT", usable: false });
  expect(await read(stage)).toMatchObject([{ reason: "CONFLICT" }]);
  expect(stage.abandoned).toMatchObject([{ reason: "CONFLICT" }]);
});

test("no read is sent to a participant that is down, or by a coordinator that stops", async () => {
  const stage = new Stage();
  stage.down.add("a@1");
  expect(await read(stage)).toEqual([unlinked(["a@1"])]);
  stage.runner.checkServing.mockImplementation(refusing("SHUTTING_DOWN"));
  await expect(read(stage)).rejects.toMatchObject({ reason: "SHUTTING_DOWN" });
  expect(stage.sent).toEqual([]);
});
