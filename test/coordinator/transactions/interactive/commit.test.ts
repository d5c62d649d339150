/** How an open transaction ends: by a commit, by its initiator's last work (protocols §A.7), or by an abort. */

import { expect, test } from "vitest";
import { packWork, withCaller } from "../../../../runtime/base/values/index.ts";
import { loadOf } from "../../stage/load.ts";
import { Stage } from "../../stage/stage.ts";
import {
  aborted,
  COMMITTED,
  EARLIER_ID,
  FOREIGN_ID,
  RESULT,
  sender,
  START_TIME,
  TOKEN,
  UNGIVEN_ID,
  UPDATE,
  VOTE_MS,
  WAITING,
} from "../../stage/values.ts";

const LAST = { last: true };
const LAST_WORK = withCaller("ann", packWork([UPDATE]));

test.for([
  [100, 200, 100],
  [0, 200, 200],
  [0, 0, VOTE_MS],
] as const)("a commit that names %i ms, after a begin that named %i, has %i", async ([timeoutMs, atBegin, timeMs]) => {
  const stage = new Stage();
  const open = stage.begin({ timeoutMs: atBegin });
  for (const participant of ["a", "b"]) await stage.work(open, UPDATE, { participant });
  stage.a.neverVotes();
  const committing = stage.calls.commit(sender("ann"), { transaction: open.id, timeoutMs, value: "" });
  expect(await stage.settled(committing, timeMs - 1)).toBe(WAITING);
  expect(stage.prepares.map((prepare) => prepare.timeoutMs)).toEqual([timeMs, timeMs]);
  expect(await loadOf(stage)).toEqual({ bytes: 0, a: 1, b: 0 });
  expect(await stage.settled(committing, 50)).toMatchObject({ answer: { outcome: "aborted", reason: "TIMEOUT" } });
});

test("a commit waits for the acknowledgements where the coordinator is set to answer when it is applied", async () => {
  const stage = new Stage();
  const open = stage.begin();
  stage.interactive.answerWhen = "applied";
  for (const participant of ["a", "b"]) await stage.work(open, UPDATE, { participant });
  stage.a.neverAcknowledges();
  const committing = stage.calls.commit(sender("ann"), { transaction: open.id, timeoutMs: 0, value: "" });
  expect(await stage.settled(committing)).toBe(WAITING);
  stage.a.acknowledges();
  await stage.catchUp();
  expect(await stage.settled(committing)).toEqual({ kind: "own", transaction: open.id, answer: COMMITTED });
});

test("a commit of a transaction that is not open, or was submitted whole, only asks for its outcome", async () => {
  const stage = new Stage();
  stage.a.neverWorks();
  expect(await stage.commit(stage.submit({ protocol: "3pc" }))).toBe(WAITING);
  expect(await stage.commit({ id: EARLIER_ID })).toMatchObject({ answer: { reason: "COORDINATOR_RESTARTED" } });
  expect(stage.prepares).toEqual([]);
});

test("only the initiator's last work commits a transaction that has one", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "b" });
  await expect(stage.commit(open)).rejects.toMatchObject({ reason: "LAST_WORK_MISSING" });
  await expect(stage.work(open, UPDATE, LAST)).rejects.toThrow("is done at b@1");
  await expect(stage.work(stage.begin(), UPDATE, LAST)).rejects.toThrow("begun without an initiator");
});

test.for(["", "a"])("no commit begins while any branch has work in flight; initiator: %j", async (initiator) => {
  const stage = new Stage();
  const open = stage.begin({ initiator });
  await stage.work(open, UPDATE);
  stage.b.neverWorks();
  await stage.work(open, UPDATE, { participant: "b" });
  await expect(initiator === "" ? stage.commit(open) : stage.work(open, UPDATE, LAST)).rejects.toThrow(
    "operations in flight",
  );
});

test("in one-shot mode the last work opens its branch with the request to prepare", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a", timeoutMs: 800 });
  await stage.work(open, UPDATE, { participant: "b" });
  stage.b.neverVotes();
  await stage.work(open, UPDATE, LAST);
  const common = { transaction: open.id, protocol: "2pc", timeoutMs: 800 };
  expect(stage.prepares).toMatchObject([
    {
      ...common,
      to: "a@1",
      began: START_TIME,
      body: { kind: "last-work", token: null, workCount: 0, work: LAST_WORK },
    },
    { ...common, to: "b@1", body: { kind: "prepare", token: TOKEN, workCount: 1, work: null } },
  ]);
  expect([stage.sent.length, stage.openTransactions.size]).toEqual([1, 0]);
  expect(await loadOf(stage)).toEqual({ bytes: LAST_WORK.length, a: 0, b: 1 });
});

test("the last work returns its result, also at a restored participant, whose node has another name", async () => {
  const stage = new Stage();
  stage.a.votesYes(RESULT);
  const answer = { ...COMMITTED, results: new Map([["a", RESULT]]) };
  expect(await stage.work(stage.begin({ initiator: "a" }), UPDATE, LAST)).toEqual({
    kind: "ended",
    result: RESULT,
    answer,
  });
});

test("under any protocol the last work of an open branch travels with the request to prepare", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a" }, "3pc");
  for (const participant of ["a", "b"]) await stage.work(open, UPDATE, { participant });
  stage.b.votesNo("VOTED_NO");
  const ended = { kind: "ended", result: new Uint8Array(0), answer: aborted("VOTED_NO", "b") };
  expect(await stage.work(open, UPDATE, LAST)).toEqual(ended);
  expect(stage.prepares).toMatchObject([
    { to: "a@1", body: { participants: ["a@1", "b@1"], token: TOKEN, workCount: 1, work: LAST_WORK } },
    { to: "b@1", body: { token: TOKEN, workCount: 1, work: null } },
  ]);
});

test("without one-shot mode, last work that opens its branch is done before the commit begins", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a" }, "3pc");
  expect(await stage.work(open, UPDATE, LAST)).toEqual({ kind: "ended", result: RESULT, answer: COMMITTED });
  expect(stage.sent).toHaveLength(1);
  expect(stage.prepares).toMatchObject([{ body: { token: TOKEN, workCount: 1, work: null } }]);
});

test("while the last work is in flight nobody adds work or joins", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a" }, "3pc");
  stage.b.joinsInSql();
  const ticket = await stage.ticket(open, "b");
  stage.a.neverWorks();
  expect(await stage.work(open, UPDATE, LAST)).toBe(WAITING);
  await expect(stage.work(open, UPDATE, { participant: "b" })).rejects.toThrow("its last work is in flight");
  expect(() => stage.interactive.tickets.join(ticket, "bob")).toThrow("has started");
});

test("last work whose statement fails begins no commit, and the transaction takes work again", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a" }, "3pc");
  stage.a.failsWork("CONSTRAINT");
  await expect(stage.work(open, UPDATE, LAST)).rejects.toMatchObject({ reason: "OPERATION_FAILED" });
  stage.a.works();
  expect(await stage.work(open, UPDATE)).toMatchObject({ kind: "done" });
  expect(stage.prepares).toEqual([]);
});

test("no commit begins if the transaction aborts just as its last work is answered", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a" }, "3pc");
  stage.a.neverWorks();
  const working = stage.work(open, UPDATE, LAST);
  stage.deliver("a@1", open.id, { kind: "worked", token: TOKEN, item: 1, result: RESULT });
  stage.interactive.abort(open.id, () => undefined);
  expect(await working).toEqual({ kind: "done", result: RESULT });
  expect(stage.prepares).toEqual([]);
});

test("last work aborts, and is not sent, while a holder has not left", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a" });
  await stage.joined(open);
  expect(await stage.work(open, UPDATE, LAST)).toMatchObject({ kind: "aborted", reason: "NOT_JOINED" });
  expect(stage.prepares).toEqual([]);
});

test("an abort ends an open transaction with its client's words, and a second one gets the same answer", async () => {
  const stage = new Stage();
  const open = stage.begin();
  const answer = { outcome: "aborted", reason: "CANCELLED", detail: "tired", participant: null };
  expect([await stage.abort(open, "tired"), await stage.abort(open)]).toEqual([answer, answer]);
});

test.for([0, 1])("an abort cancels a submit that waits for a vote; convoys after: %i", async (convoyAfter) => {
  const stage = new Stage({ convoyAfter });
  stage.reportServers();
  stage.a.neverVotes();
  const [first, second] = [stage.submit(), stage.submit()];
  await stage.pass();
  expect(await stage.abort(first)).toMatchObject({ reason: "CANCELLED" });
  expect([first.answers, second.answers]).toMatchObject([[{ reason: "CANCELLED" }], []]);
});

test.for([
  [FOREIGN_ID, "NOT_MINE"],
  [EARLIER_ID, "NOT_CONFIRMED"],
  [UNGIVEN_ID, "UNKNOWN_TRANSACTION"],
] as const)("a commit or an abort of %s is refused with %s", async ([id, reason]) => {
  const stage = new Stage();
  if (reason === "NOT_CONFIRMED") stage.coordinator.engine.disputeJournal();
  await expect(stage.commit({ id })).rejects.toMatchObject({ reason });
  await expect(stage.abort({ id })).rejects.toMatchObject({ reason });
});
