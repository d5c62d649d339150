/** What the runner hands to the engine, and who hears of a decision. */

import { describe, expect, test, vi } from "vitest";
import { COMMITTING } from "../../../coordinator/transactions/runner.ts";
import type { Session } from "../../../coordinator/transactions/sessions.ts";
import { READ, UNUSED_SPARE } from "../../../coordinator/transactions/status.ts";
import type { Answer, BranchPlan, Cause } from "../../../protocols/index.ts";
import { limits } from "../../../runtime/values/index.ts";
import { ABORTED, COMMITTED, fake, refusalOf } from "./fakes.ts";
import { GROUP, setUp } from "./runner-setting.ts";

const T = "C.0001.0000000t";
const branch = (participant: string, hasBegun = false) => fake<BranchPlan>({ participant, token: hasBegun ? 1 : null });
const request = { transaction: T, protocol: "2pc", branches: [branch("P1")], timeoutMs: 1_000 } as const;
const session = fake<Session>({ id: T, protocol: "2pc", began: 3 });
const CANCELLED: Cause = { reason: "CANCELLED", detail: "", participant: null };

describe("a commit", () => {
  test("begins as a new transaction of this coordinator, with the acceptors of its protocol", () => {
    const { runner, starts, tell } = setUp({ down: ["P9"] });
    runner.start({ ...request, began: 3 }, tell);
    runner.start({ ...request, protocol: "paxos-commit", initiator: "P1" }, tell);
    expect(starts).toMatchObject([
      { ...request, coordinator: "C", group: null, initiator: null, isNew: true, cause: null, began: 3 },
      { group: GROUP, initiator: "P1" },
    ]);
  });

  test("aborts at once if a participant is down, and only branches that have begun hear of it", () => {
    const { runner, starts, tell } = setUp({ down: ["P2"] });
    runner.start({ ...request, branches: [branch("P1", true), branch("P2"), branch("P3")] }, tell);
    expect(starts).toMatchObject([{ cause: { detail: "P2" }, branches: [{ participant: "P1" }] }]);
  });

  test.each<[Answer, number, [string, number][]]>([
    [COMMITTED, 1, []],
    [ABORTED, 0, [["CONSTRAINT", 1]]],
    [{ outcome: "forgotten" }, 0, []],
  ])("that ends with %j is counted, traced, and answered within the rest of its time", (answer, committed, aborted) => {
    const [{ runner, starts, tell, told, spans, applied }, onDecided] = [setUp(), vi.fn<() => void>()];
    runner.start({ ...request, answerWhen: "applied" }, tell, onDecided);
    starts[0]?.answer?.(answer);
    expect(runner.counts.totals()).toMatchObject({ committed, aborted: new Map(aborted) });
    expect(spans.decided.mock.calls).toEqual([[T, answer]]);
    expect(applied.pass).toHaveBeenCalledWith(T, answer, "applied", 960, expect.any(Function));
    expect([told, onDecided.mock.calls.length]).toEqual([[[T, answer]], 1]);
  });

  test("of a session ends the session, and keeps its branches and its age", () => {
    const { runner, starts, tell, sessions } = setUp();
    runner.startSession(session, 700, tell);
    expect(sessions.end.mock.calls).toEqual([[session, COMMITTING]]);
    expect(starts).toMatchObject([{ transaction: T, branches: sessions.plans(), timeoutMs: 700, began: 3 }]);
  });
});

describe("an abandoned session", () => {
  test("ends its load and its span, and aborts its branches", () => {
    const { runner, starts, tell, told, sessions, admission, spans } = setUp();
    runner.abandon(session, CANCELLED, tell);
    expect([sessions.end.mock.calls, admission.end.mock.calls]).toEqual([[[session, CANCELLED]], [[T]]]);
    expect(spans.decided.mock.calls).toEqual([[T, { outcome: "aborted", reason: "CANCELLED" }]]);
    expect(starts).toMatchObject([{ isNew: true, cause: CANCELLED, branches: sessions.plans(), timeoutMs: 5_000 }]);
    starts[0]?.answer?.(ABORTED);
    expect(told).toEqual([[T, ABORTED]]);
  });

  test.each([
    ["a client's transaction", CANCELLED, 1, []],
    ["a read", READ, 0, []],
    ["an unused spare", UNUSED_SPARE, 0, [[T]]],
  ])("that is %s counts as an abort only if a client used it", (_, cause, counted, hidden) => {
    const { runner, queries, starts } = setUp({ hasSpans: false });
    runner.abandon(session, cause);
    expect([runner.counts.totals().aborted.size, queries.hide.mock.calls]).toEqual([counted, hidden]);
    expect(starts).toMatchObject([{ answer: null }]);
  });
});

describe("a retry", () => {
  test("begins nothing, and gets the outcome that the engine finds", () => {
    const { runner, starts, tell, told, applied } = setUp();
    runner.answerRetry(`${T}-0000000a`, "", 0, tell, "decided");
    expect(starts).toMatchObject([{ isNew: false, cause: null, branches: [], protocol: "paxos-commit" }]);
    starts[0]?.answer?.(COMMITTED);
    expect(applied.passAgain.mock.calls[0]?.slice(1, 4)).toEqual([COMMITTED, "decided", 5_000]);
    expect(told).toEqual([[`${T}-0000000a`, COMMITTED]]);
  });

  test.each(["confirmed", "retry"] as const)("that fails the check %s does not reach the engine", (check) => {
    const { runner, starts, tell, checks } = setUp();
    checks[check].mockImplementation(() => {
      throw new Error("refused");
    });
    expect(() => runner.answerRetry(T, "", 0, tell)).toThrow("refused");
    expect(starts).toEqual([]);
  });

  test("past the limit does not reach the engine, and is told that the outcome is not known", () => {
    const { runner, starts, tell, told } = setUp();
    for (let count = 0; count <= limits.waitingRetries; count += 1) runner.answerRetry(T, "", 0, tell);
    expect(starts).toHaveLength(limits.waitingRetries);
    expect(told).toEqual([[T, { outcome: "pending", state: "preparing", participants: [] }]]);
  });
});

test("a transaction's caller is known from its admission or its session", () => {
  const { runner, admission, open } = setUp();
  open.set(T, { caller: "ada" });
  expect([runner.callerOf(T), runner.callerOf("other")]).toEqual(["ada", null]);
  admission.callerOf.mockReturnValue("ben");
  expect(runner.callerOf("other")).toBe("ben");
});

test("under way are admitted transactions, queued requests and sessions, and a submit with a session counts once", () => {
  const { runner, admission, engine, sessions, submit } = setUp();
  submit({ protocol: "3pc" });
  [admission.underway, engine.queuedCount, sessions.size] = [100, 20, 4];
  expect(runner.underway).toBe(123);
});

test("a stopping coordinator refuses, and says when to try again", () => {
  const { runner } = setUp();
  expect(refusalOf(() => runner.checkServing())).toBeNull();
  runner.stop();
  expect(refusalOf(() => runner.checkServing())).toMatchObject({ reason: "SHUTTING_DOWN", retryAfterMs: 1_000 });
});

test.each([
  ["paxos-commit", [], false],
  ["paxos-commit", ["A1", "P1"], false],
  ["paxos-commit", ["A1", "A2"], true],
  ["2pc", ["A1", "A2"], false],
] as const)("%s with %j down lacks acceptors: %s", (protocol, down, isRefused) => {
  const { runner, disks } = setUp({ down: [...down] });
  const refusal = refusalOf(() => runner.checkNeeds(protocol, ["P1"]));
  expect(refusal && [refusal.reason, refusal.retryAfterMs]).toEqual(isRefused ? ["ACCEPTOR_UNREACHABLE", 1_000] : null);
  const [participants, groupOf] = disks.check.mock.calls[0]!;
  expect([participants, groupOf()]).toEqual([["P1"], protocol === "2pc" ? null : GROUP]);
});
