/** How an open transaction ends: by a commit, by its initiator's last work (protocols §A.7), or by an abort. */

import { expect, test, vi } from "vitest";
import { packWork, withCaller } from "../../../../runtime/values/index.ts";
import { aborted, COMMITTED, RESULT, sql, Stage, START_TIME, TOKEN, VOTE_MS, WAITING } from "./stage.ts";

const UPDATE = sql("UPDATE");
const LAST = { last: true };
const LAST_WORK = withCaller("ann", packWork([UPDATE]));

test.for([
  [100, 200, 100],
  [0, 200, 200],
  [0, 0, VOTE_MS],
] as const)("a commit that names %i ms, after a begin that named %i, has %i", async ([timeoutMs, atBegin, timeMs]) => {
  const stage = new Stage();
  const session = stage.begin({ timeoutMs: atBegin });
  stage.interactive.answerWhen = "applied";
  await stage.work(session, UPDATE);
  expect(await stage.commit(session, { timeoutMs })).toEqual({
    kind: "own",
    transaction: session.id,
    answer: COMMITTED,
  });
  expect(stage.checks.here).toHaveBeenCalledWith(session.id);
  expect(stage.admission.begin.mock.calls).toEqual([[session.id, ["a@1"], 0, timeMs, "ann"]]);
  expect(stage.runner.startSession.mock.calls).toEqual([[session, timeMs, expect.any(Function), "applied"]]);
});

test("a commit of a transaction that is not open, or was submitted whole, only asks for its outcome", () => {
  const stage = new Stage();
  const { id } = stage.begin();
  stage.runner.enlistments.add(id);
  const onOutcome = vi.fn<() => void>();
  for (const each of [id, "c.0001.00000009"]) {
    stage.interactive.commit(each, 30, onOutcome);
    expect(stage.runner.answerRetry).toHaveBeenLastCalledWith(each, "", 30, onOutcome);
  }
  expect(stage.runner.startSession).not.toHaveBeenCalled();
});

test("only the initiator's last work commits a transaction that has one", async () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "b" });
  await expect(stage.commit(session)).rejects.toMatchObject({ reason: "LAST_WORK_MISSING" });
  await expect(stage.work(session, UPDATE, LAST)).rejects.toThrow("is done at b@1");
  await expect(stage.work(stage.begin(), UPDATE, LAST)).rejects.toThrow("begun without an initiator");
});

test.for(["", "a"])("no commit begins while any branch has work in flight; initiator: %j", async (initiator) => {
  const stage = new Stage();
  const session = stage.begin({ initiator });
  await stage.work(session, UPDATE);
  stage.reply = () => null;
  await stage.work(session, UPDATE, { participant: "b" });
  await expect(initiator === "" ? stage.commit(session) : stage.work(session, UPDATE, LAST)).rejects.toThrow(
    "operations in flight",
  );
});

test("in one-shot mode the last work opens its branch with the request to prepare", async () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "a", timeoutMs: 800 });
  await stage.work(session, UPDATE, { participant: "b" });
  stage.outcome = { ...COMMITTED, results: new Map([["a@1", RESULT]]) };
  expect(await stage.work(session, UPDATE, LAST)).toEqual({ kind: "ended", result: RESULT, answer: stage.outcome });
  const branches = [
    { participant: "b@1", token: TOKEN, workCount: 1, work: null },
    { participant: "a@1", token: null, workCount: 0, work: LAST_WORK },
  ];
  expect(stage.runner.start.mock.calls.map(([request]) => request)).toEqual([
    { transaction: session.id, protocol: "2pc", branches, timeoutMs: 800, initiator: "a@1", began: START_TIME },
  ]);
  expect(stage.admission.begin.mock.calls).toEqual([[session.id, ["b@1", "a@1"], LAST_WORK.length, 800, "ann"]]);
  expect([stage.sent.length, stage.sessions.size]).toEqual([1, 0]);
});

test("under any protocol the last work of an open branch travels with the request to prepare", async () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "a" }, "3pc");
  for (const participant of ["a", "b"]) await stage.work(session, UPDATE, { participant });
  stage.outcome = aborted("VOTED_NO");
  const ended = { kind: "ended", result: new Uint8Array(0), answer: stage.outcome };
  expect(await stage.work(session, UPDATE, LAST)).toEqual(ended);
  expect(stage.runner.start.mock.calls[0]?.[0]).toHaveProperty("branches", [
    { participant: "a@1", token: TOKEN, workCount: 1, work: LAST_WORK },
    { participant: "b@1", token: TOKEN, workCount: 1, work: null },
  ]);
});

test("without one-shot mode, last work that opens its branch is done before the commit begins", async () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "a" }, "3pc");
  expect(await stage.work(session, UPDATE, LAST)).toEqual({ kind: "ended", result: RESULT, answer: COMMITTED });
  expect(stage.sent).toHaveLength(1);
  expect(stage.runner.start).not.toHaveBeenCalled();
});

test("while the last work is in flight nobody adds work or joins", async () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "a" }, "3pc");
  stage.joinsInSql = true;
  const ticket = await stage.ticket(session, "b");
  stage.reply = () => null;
  expect(await stage.work(session, UPDATE, LAST)).toBe(WAITING);
  await expect(stage.work(session, UPDATE, { participant: "b" })).rejects.toThrow("its last work is in flight");
  expect(() => stage.interactive.tickets.join(ticket, "bob")).toThrow("has started");
});

test("last work whose statement fails begins no commit, and the transaction takes work again", async () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "a" }, "3pc");
  stage.reply = () => ({ reason: "CONSTRAINT", usable: true });
  await expect(stage.work(session, UPDATE, LAST)).rejects.toMatchObject({ reason: "OPERATION_FAILED" });
  stage.reply = () => RESULT;
  expect(await stage.work(session, UPDATE)).toMatchObject({ kind: "done" });
  expect(stage.runner.startSession).not.toHaveBeenCalled();
});

test("no commit begins if the transaction aborts just as its last work is answered", async () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "a" }, "3pc");
  stage.reply = () => null;
  const working = stage.work(session, UPDATE, LAST);
  stage.sessions.answer("a@1", session.id, { kind: "worked", token: TOKEN, item: 1, result: RESULT });
  stage.interactive.abort(session.id, () => undefined);
  await working;
  expect(stage.runner.startSession).not.toHaveBeenCalled();
});

test("last work aborts, and is not sent, while a holder has not left", async () => {
  const stage = new Stage();
  const session = stage.begin({ initiator: "a" });
  await stage.joined(session);
  expect(await stage.work(session, UPDATE, LAST)).toMatchObject({ kind: "aborted", reason: "NOT_JOINED" });
  expect(stage.runner.start).not.toHaveBeenCalled();
});

test("an abort ends an open transaction, and any other is checked and cancelled in the engine", () => {
  const stage = new Stage();
  const { id } = stage.begin();
  const onOutcome = vi.fn<() => void>();
  stage.interactive.abort(id, onOutcome, "tired");
  const answer = { outcome: "aborted", reason: "CANCELLED", detail: "tired", participant: null };
  expect(onOutcome.mock.calls).toEqual([[answer, id]]);
  expect(stage.checks.here).toHaveBeenCalledWith(id);
  expect(stage.operate).not.toHaveBeenCalled();
  stage.interactive.abort(id, onOutcome);
  for (const step of [stage.checks.confirmed, stage.checks.retry, stage.runner.convoys.separate])
    expect(step).toHaveBeenCalledWith(id);
  expect(stage.operate.mock.calls).toEqual([[id, "2pc", "cancel", "", onOutcome]]);
});
