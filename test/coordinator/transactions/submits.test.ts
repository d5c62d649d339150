/** The way of a submit through the coordinator: retry, checks, admission, convoy, engine. */

import { describe, expect, test } from "vitest";
import type { SubmitCall } from "../../../coordinator/transactions/calls.ts";
import type { KeyedCall } from "../../../coordinator/transactions/keyed.ts";
import { NemconError } from "../../../runtime/errors/index.ts";
import { limits, withCaller, withHeading } from "../../../runtime/values/index.ts";
import { ABORTED, COMMITTED, fake, refusalOf } from "./fakes.ts";
import { BEGAN, GIVEN, setUp, WORK } from "./runner-setting.ts";

type Setting = ReturnType<typeof setUp>;
const USED = "C.0001.0000000u";
const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
const refuse = (): never => {
  throw new NemconError("INVALID_REQUEST", "refused");
};

describe("a new submit", () => {
  test("is admitted with its size, and starts with its caller's name in its work", () => {
    const { submit, starts, admission, recent, spans } = setUp();
    const id = submit({ caller: "shop", ageMs: 3, traceparent });
    const work = withCaller("shop", WORK);
    const branches = ["P1", "P2"].map((participant) => ({ participant, token: null, workCount: 0, work }));
    expect(starts).toMatchObject([
      { transaction: id, protocol: "2pc", branches, timeoutMs: 5_000, began: BEGAN - 3_000 },
    ]);
    expect(admission.begin.mock.calls).toEqual([[id, ["P1", "P2"], 2 * work.length, 5_000, "shop"]]);
    expect(recent.begun.mock.calls).toEqual([[id, "shop", ""]]);
    expect(spans.begun.mock.calls).toEqual([[id, "2pc", { traceparent }]]);
  });

  test.each([
    [300, 9_000],
    [9_000, 300],
  ])("with a timeout of %d ms and a patience of %d ms has to be done in the shorter", (timeoutMs, patienceMs) => {
    const { submit, admission } = setUp({ hasSpans: false });
    submit({ timeoutMs, patienceMs });
    expect(admission.check.mock.calls).toEqual([[0, ["P1", "P2"], 300, ""]]);
  });

  test.each<[string, (at: Setting) => unknown, Partial<SubmitCall>?]>([
    ["its branches", ({ checks }) => checks.branches.mockImplementation(refuse)],
    ["a retired participant", ({ checks }) => checks.notRetired.mockImplementation(refuse)],
    ["a stop", ({ runner }) => runner.stop()],
    ["a full disk", ({ disks }) => disks.check.mockImplementation(refuse)],
    ["the load", ({ admission }) => admission.check.mockImplementation(refuse)],
    ["its caller's rate", ({ admission }) => admission.checkRate.mockImplementation(refuse)],
    ["its size", ({ admission }) => admission.checkSize.mockImplementation(refuse)],
    [
      "an id without the protocol's acceptors",
      ({ groups }) => Object.assign(groups, { of: () => null }),
      { protocol: "paxos-commit" },
    ],
    ["another caller's id", () => undefined, { caller: "stranger" }],
  ])("that is refused for %s begins nothing, and leaves its id unused", (_, prepare, more) => {
    const at = setUp();
    prepare(at);
    expect(refusalOf(() => at.submit({ id: GIVEN, caller: "shop", ...more }))).not.toBeNull();
    expect([at.starts, at.admission.begin.mock.calls, at.ids.holderOf(GIVEN)]).toEqual([[], [], "shop"]);
  });

  test.each([true, false])(
    "with a participant that is down aborts before it counts as load (spans: %s)",
    (hasSpans) => {
      const { submit, starts, admission, spans } = setUp({ down: ["P2"], hasSpans });
      const id = submit({ traceparent });
      expect(starts).toMatchObject([{ transaction: id, cause: { detail: "P2" }, branches: [] }]);
      expect([admission.check.mock.calls, admission.begin.mock.calls]).toEqual([[], []]);
      expect(spans.begun.mock.calls).toEqual(hasSpans ? [[id, "2pc", { traceparent }]] : []);
    },
  );

  test("is admitted as usual while another node is down", () => {
    const { submit, admission } = setUp({ down: ["P9"] });
    submit();
    expect(admission.begin).toHaveBeenCalledOnce();
  });
});

describe("a retry", () => {
  test("is the second use of an id, and is answered also while new work is refused", () => {
    const { submit, starts, runner } = setUp();
    expect(submit({ id: GIVEN, caller: "shop" })).toBe(GIVEN);
    runner.stop();
    expect(submit({ id: GIVEN, caller: "shop" })).toBe(GIVEN);
    expect(starts.map(({ isNew }) => isNew)).toEqual([true, false]);
  });

  test("is refused for an id that is not answered here, or whose transaction is another caller's", () => {
    const { submit, checks, admission, starts } = setUp();
    checks.here.mockImplementationOnce(refuse);
    expect(refusalOf(() => submit({ id: USED }))?.reason).toBe("INVALID_REQUEST");
    admission.callerOf.mockReturnValue("shop");
    expect(refusalOf(() => submit({ id: USED }))?.reason).toBe("CALLER_REFUSED");
    expect(starts).toEqual([]);
  });
});

describe("submits on a busy route", () => {
  function two(more: Partial<SubmitCall> = {}, at = setUp({ convoysAfter: 1 })) {
    const ids = [at.submit(more), at.submit(more)];
    at.time.pass();
    return { ...at, ids };
  }

  test("share a convoy, which counts as load until its decision, and are answered when it is applied", () => {
    const { ids, starts, admission, recent, told, applied, time } = two({ caller: "shop" });
    const { transaction: convoy, answer } = starts[0]!;
    expect(starts).toMatchObject([{ isNew: true, cause: null, timeoutMs: 2_500 }]);
    expect(admission.begin).toHaveBeenLastCalledWith(convoy, ["P1", "P2"], 0, 2_500, "shop");
    expect(recent.begun).toHaveBeenLastCalledWith(convoy, "shop", "");
    answer?.(COMMITTED);
    expect(admission.end.mock.calls.flat()).toEqual([convoy, ...ids]);
    expect(admission.answered.mock.calls).toEqual(
      ids.flatMap((id) => ["P1", "P2"].map((at) => [id, at, time.nowMs()])),
    );
    expect(applied.pass.mock.calls.map(([id]) => id)).toEqual([convoy, convoy]);
    expect(told).toEqual(ids.map((id) => [id, COMMITTED]));
  });

  test("begin anew after their convoy's abort, with the rest of their time", () => {
    const { ids, starts, time, engine } = two();
    time.pass(1_000);
    engine.startClock.next.mockReturnValue(BEGAN + 1);
    starts.shift()?.answer?.(ABORTED);
    expect(starts).toMatchObject(ids.map((transaction) => ({ transaction, timeoutMs: 4_000, began: BEGAN + 1 })));
  });

  test("have their convoy aborted without load if the acceptors do not note them", () => {
    const { starts, admission, ids } = two({ protocol: "paxos-commit" });
    expect(starts).toMatchObject([{ isNew: true, cause: { reason: "RESOURCE_FAILED" }, branches: [] }]);
    expect(starts[0]?.transaction).toMatch(/-0000000a$/);
    expect(admission.begin.mock.calls.map(([id]) => id)).toEqual(ids);
  });

  test("with keys share a convoy too, and their keys are remembered", () => {
    const key = { caller: "", key: "k" };
    const work = () => withHeading({ kind: "key", ...key, payload: Uint8Array.of(1) }, WORK);
    const branches = ["P1", "P2"].map((participant) => ({ participant, work }));
    const { starts, recent, ids } = two(fake<SubmitCall & KeyedCall>({ key, branches }));
    expect(starts).toHaveLength(1);
    expect(recent.begun).toHaveBeenCalledWith(ids[0], "", "k");
  });

  test("run alone if they are traced", () => {
    const at = setUp({ convoysAfter: 1 });
    at.spans.begun.mockReturnValue(true);
    const { starts, ids } = two({}, at);
    expect(starts.map(({ transaction }) => transaction)).toEqual(ids);
  });
});

describe("a submit whose work runs before its commit", () => {
  function enlisted() {
    const at = setUp();
    const id = at.submit({ protocol: "3pc", timeoutMs: 1_000, answerWhen: "applied" });
    const answerFor = (place: number, worked: object) => at.sessions.work.mock.calls[place]?.[4](worked);
    const done = (place: number, ...result: number[]) =>
      answerFor(place, { kind: "done", result: Uint8Array.from(result) });
    return { ...at, id, answerFor, done, session: at.sessions.work.mock.calls[0]![0] };
  }

  test("is a session that watchers hear of, with work at all branches at once", () => {
    const { id, sessions, queries, starts } = enlisted();
    expect(sessions.begin.mock.calls).toEqual([[id, "3pc", { timeoutMs: 1_000, began: BEGAN }]]);
    expect(sessions.work.mock.calls.map(([, at, , timeMs]) => `${at} ${timeMs}`)).toEqual(["P1 1000", "P2 1000"]);
    expect([queries.changed.mock.calls, starts]).toEqual([[[[id]]], []]);
  });

  test.each([
    [300, 700],
    [2_000, 1],
  ])("commits after the last branch's work: after %d ms with %d ms", (tookMs, timeoutMs) => {
    const { id, done, starts, time, runner } = enlisted();
    done(0);
    expect(starts).toEqual([]);
    time.pass(tookMs);
    done(1);
    expect(starts).toMatchObject([{ transaction: id, cause: null, timeoutMs }]);
    expect(runner.enlistments.size).toBe(0);
  });

  test.each([
    [COMMITTED, { ...COMMITTED, results: new Map([["P2", Uint8Array.of(7)]]) }],
    [ABORTED, ABORTED],
  ])("gives %j to its caller and to a retry, with the results that the work of a commit had", (answer, expected) => {
    const { id, done, starts, told, submit } = enlisted();
    submit({ id });
    done(0);
    done(1, 7);
    expect(starts).toHaveLength(1);
    starts[0]?.answer?.(answer);
    expect(told).toEqual([1, 2].map(() => [id, expected]));
  });

  test("aborts with the reason of a branch that fails, and ignores the end of the other's work", () => {
    const { id, answerFor, starts, told, runner } = enlisted();
    answerFor(1, { kind: "failed", reason: "CONSTRAINT", detail: "no" });
    answerFor(0, { kind: "aborted" });
    expect(starts).toMatchObject([{ cause: { reason: "CONSTRAINT", detail: "no", participant: "P2" } }]);
    starts[0]?.answer?.(ABORTED);
    expect([told, runner.enlistments.size]).toEqual([[[id, ABORTED]], 0]);
  });

  test("tells its abort also to the one who asked for that", () => {
    const { runner, session, tell, told, starts } = enlisted();
    runner.abandon(session, ABORTED, tell);
    starts[0]?.answer?.(ABORTED);
    expect(told).toHaveLength(2);
  });

  test("answers a retry past the limit only once, as pending", () => {
    const { id, runner, session, tell, told, starts } = enlisted();
    for (let count = 0; count <= limits.waitingRetries; count += 1) runner.answerRetry(id, "", 0, tell);
    runner.abandon(session, ABORTED);
    starts[0]?.answer?.(ABORTED);
    expect([told[0]?.[1].outcome, told.length]).toEqual(["pending", limits.waitingRetries + 2]);
  });
});
