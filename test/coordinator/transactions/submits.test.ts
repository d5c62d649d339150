/** The way of a submit through the coordinator: retry, checks, admission, convoy, engine. */

import { describe, expect, test } from "vitest";
import type { Coordinator } from "../../../coordinator/coordinator.ts";
import type { SubmitCall } from "../../../coordinator/transactions/calls.ts";
import { unlinked } from "../../../protocols/index.ts";
import { limits, withCaller } from "../../../runtime/base/values/index.ts";
import { idInBlock } from "../../../runtime/api/grpc/index.ts";
import { WITH_ACCEPTORS, type ClusterOptions } from "../stage/cluster.ts";
import { attemptsOf } from "../stage/keys.ts";
import { HUGE_WORK, loadOf, slowDown } from "../stage/load.ts";
import { Stage } from "../stage/stage.ts";
import {
  aborted,
  branchesAt,
  COMMITTED,
  FOREIGN_ID,
  FULL_DISK,
  KEY,
  refusalOf,
  RESULT,
  START_TIME,
  VOTE_MS,
  WORK,
} from "../stage/values.ts";

const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
const preparesAtA = (stage: Stage) => stage.prepares.filter(({ to }) => to === "a@1");

describe("a new submit", () => {
  test("is admitted with its size, and starts with its caller's name in its work", async () => {
    const stage = new Stage();
    for (const peer of [stage.a, stage.b]) peer.neverVotes();
    const { id } = stage.submit({ ageMs: 3, traceparent });
    await stage.pass();
    const work = withCaller("ann", WORK);
    const prepare = { transaction: id, protocol: "2pc", timeoutMs: VOTE_MS, began: START_TIME - 3_000 };
    const body = { kind: "prepare", token: null, workCount: 0, work };
    expect(stage.prepares).toMatchObject(["a@1", "b@1"].map((to) => ({ ...prepare, to, body })));
    expect(stage.coordinator.recent.get(id)).toMatchObject({ caller: "ann", key: "" });
    expect(stage.begunSpans).toEqual([{ id, protocol: "2pc", traceContext: { traceparent } }]);
    expect(await loadOf(stage)).toEqual({ bytes: 2 * work.length, a: 1, b: 1 });
  });

  test.each([
    [300, 9_000],
    [9_000, 300],
  ])("with a timeout of %d ms and a patience of %d ms has to be done in the shorter", async (timeoutMs, patienceMs) => {
    const stage = new Stage({ spans: null });
    await slowDown(stage);
    expect(() => stage.submit({ timeoutMs, patienceMs })).toThrow("the request's timeout is 300 ms");
  });

  test.each<[string, ClusterOptions, Partial<SubmitCall>, ((coordinator: Coordinator) => unknown)?]>([
    ["has two branches", {}, { branches: branchesAt(["a", "a"]) }],
    ["retired a", {}, {}, (coordinator) => coordinator.retireParticipant("a", "sold")],
    ["is stopping", {}, {}, (coordinator) => coordinator.drain()],
    ["disk of a is full", {}, {}, (coordinator) => coordinator.onDiskSpace("a@1", FULL_DISK)],
    ["transactions are in flight", { limits: { queue: 1 } }, {}],
    ["transactions a second", { rateOf: () => 0.1 }, {}],
    ["bytes of operations", {}, { branches: branchesAt(["a"], HUGE_WORK) }],
    ["names a group of acceptors", WITH_ACCEPTORS, {}],
    ["given to another caller", {}, { caller: "eve" }],
  ])("that is refused with %j begins nothing, and leaves its id unused", async (text, options, more, prepare) => {
    const stage = new Stage(options);
    const { coordinator } = stage;
    stage.submit({ caller: "", branches: branchesAt(["c"]) });
    const block = coordinator.openBlock(1, "");
    const id = idInBlock(block, block.first, "paxos-commit");
    prepare?.(coordinator);
    expect(() => stage.submit({ id, caller: "", ...more })).toThrow(text);
    await stage.pass();
    expect([preparesAtA(stage), coordinator.runner.underway, coordinator.unusedIn(block)]).toEqual([[], 0, 1]);
  });

  test.each([true, false])(
    "with a participant that is down aborts before it counts as load (spans: %s)",
    async (hasSpans) => {
      const stage = new Stage({ limits: { queue: 0 }, ...(!hasSpans && { spans: null }) });
      await stage.takeDown("b@1");
      const { id, answers } = stage.submit({ traceparent });
      expect(stage.coordinator.runner.callerOf(id)).toBeNull();
      await stage.pass();
      const { reason, detail } = unlinked(["b@1"]);
      expect([answers, stage.messages]).toMatchObject([[{ reason, detail }], []]);
      expect(stage.begunSpans).toEqual(hasSpans ? [{ id, protocol: "2pc", traceContext: { traceparent } }] : []);
    },
  );

  test("is admitted as usual while another node is down", async () => {
    const stage = new Stage();
    await stage.takeDown("c@1");
    const { answers } = stage.submit();
    await stage.pass();
    expect([answers, preparesAtA(stage)]).toMatchObject([[COMMITTED], [{ body: { work: withCaller("ann", WORK) } }]]);
  });
});

describe("a retry", () => {
  test("is the second use of an id, and is answered also while new work is refused", async () => {
    const stage = new Stage();
    const id = stage.givenId();
    const first = stage.submit({ id });
    void stage.coordinator.drain();
    const second = stage.submit({ id });
    await stage.pass();
    expect([first, second]).toEqual([1, 2].map(() => ({ id, answers: [COMMITTED] })));
    expect(preparesAtA(stage)).toHaveLength(1);
  });

  test("is refused for an id that is not answered here, or whose transaction is another caller's", () => {
    const stage = new Stage();
    expect(refusalOf(() => stage.submit({ id: FOREIGN_ID }))?.reason).toBe("NOT_MINE");
    const { id } = stage.submit({ caller: "bob" });
    expect(refusalOf(() => stage.submit({ id }))?.reason).toBe("CALLER_REFUSED");
  });
});

describe("submits on a busy route", () => {
  /** Two submits arrive together, and `a` does not vote yet. */
  async function two(more: Partial<SubmitCall> = {}) {
    const stage = new Stage({ ...WITH_ACCEPTORS, convoyAfter: 1 });
    stage.reportServers();
    stage.a.neverVotes();
    const submits = [stage.submit(more), stage.submit(more)];
    await stage.pass();
    return { stage, ids: submits.map(({ id }) => id), answers: () => submits.flatMap((submit) => submit.answers) };
  }

  test("share a convoy, which counts as load until its decision, and are answered when it is applied", async () => {
    const { stage, answers } = await two();
    expect(preparesAtA(stage)).toMatchObject([{ timeoutMs: 2_500 }]);
    expect(await stage.status({ id: stage.prepares[0]!.transaction })).toMatchObject({ caller: "ann" });
    expect(stage.coordinator.runner.underway).toBe(3);
    stage.a.votesYes();
    stage.a.neverAcknowledges();
    await stage.catchUp();
    expect([stage.coordinator.runner.underway, answers()]).toEqual([0, []]);
    stage.a.acknowledges();
    await stage.catchUp();
    expect(answers()).toEqual([COMMITTED, COMMITTED]);
  });

  test("have a convoy that waits for its participants, and whose work is not counted twice", async () => {
    const { stage } = await two();
    expect(await loadOf(stage)).toEqual({ bytes: 4 * withCaller("ann", WORK).length, a: 3, b: 2 });
  });

  test("count their convoy's time as that of each participant, even of one that has voted at once", async () => {
    const { stage } = await two();
    await stage.pass(2_000);
    stage.a.votesYes();
    await stage.catchUp();
    const branches = branchesAt(["b"]);
    for (let count = 0; count < 8; count += 1) stage.submit({ branches, timeoutMs: 60_000 });
    expect(() => stage.submit({ branches, timeoutMs: 10 })).toThrow("b@1 needs about");
  });

  test("begin anew after their convoy's abort, with the rest of their time", async () => {
    const { stage, ids } = await two();
    await stage.pass(1_000);
    stage.a.votesNo("CONSTRAINT");
    await stage.catchUp();
    const alone = preparesAtA(stage).slice(1);
    expect(alone).toMatchObject(ids.map((transaction) => ({ transaction, timeoutMs: 4_000 })));
    for (const { began } of alone) expect(began).toBeGreaterThanOrEqual(START_TIME + 1_000_000);
  });

  test("have their convoy aborted without load or branches if the acceptors do not note them", async () => {
    const { stage, ids } = await two({ protocol: "paxos-commit" });
    const [convoy = ""] = stage.coordinator.engine.outcomes.convoys.keys();
    await stage.pass(250);
    expect(convoy).toContain(`-${stage.coordinator.groups.name}`);
    expect(await stage.status({ id: convoy })).toMatchObject({ reason: "RESOURCE_FAILED", participants: [] });
    expect(preparesAtA(stage).map(({ transaction }) => transaction)).toEqual(ids);
    expect(stage.coordinator.runner.underway).toBe(2);
  });

  test("with keys share a convoy too, and their keys are remembered", async () => {
    const stage = new Stage({ convoyAfter: 1 });
    stage.reportServers();
    for (const key of ["k", "l"]) stage.submitWithKey({ key: { ...KEY, key }, timeoutMs: 0 });
    await stage.pass();
    expect(preparesAtA(stage)).toHaveLength(1);
    expect(attemptsOf(stage).map((id) => stage.coordinator.queries.statusNow(id)?.key)).toEqual(["k", "l"]);
  });

  test.each([{ traceparent }, { ageMs: 1 }])("run alone with %j", async (more) => {
    const { stage, ids } = await two(more);
    expect(preparesAtA(stage).map(({ transaction }) => transaction)).toEqual(ids);
  });
});

describe("a submit whose work runs before its commit", () => {
  /** `a` has done its work, without a result, and `b` has not answered. */
  async function working() {
    const stage = new Stage();
    const changes = stage.watch();
    stage.a.works(new Uint8Array(0));
    stage.b.neverWorks();
    const submit = stage.submit({ protocol: "3pc", timeoutMs: 1_000 });
    await stage.pass();
    return { stage, changes, ...submit };
  }

  test("is a session that watchers hear of, with work at all branches at once", async () => {
    const { stage, id, changes } = await working();
    expect(stage.sent).toMatchObject(["a@1", "b@1"].map((to) => ({ to, timeoutMs: 1_000, began: START_TIME })));
    expect([changes, stage.prepares]).toMatchObject([[{ transaction: id, protocol: "3pc", state: "active" }], []]);
  });

  test.each([
    [300, 700],
    [999.9, 1],
  ])("commits after the last branch's work: after %d ms with %d ms", async (tookMs, timeoutMs) => {
    const { stage, id } = await working();
    await stage.pass(tookMs);
    stage.b.works();
    await stage.catchUp();
    expect(preparesAtA(stage)).toMatchObject([{ transaction: id, timeoutMs }]);
    expect(stage.coordinator.runner.underway).toBe(0);
  });

  test.each([{ ...COMMITTED, results: new Map([["b", RESULT]]) }, aborted("CONSTRAINT")])(
    "tells its caller and a retry that it has $outcome, with a commit's results by service",
    async (answer) => {
      const { stage, id, answers } = await working();
      const retry = stage.submit({ id });
      if (answer.outcome === "aborted") stage.a.votesNo(answer.reason);
      stage.b.works();
      await stage.catchUp();
      expect([answers, retry.answers, preparesAtA(stage).length]).toEqual([[answer], [answer], 1]);
    },
  );

  test("aborts with the reason of a branch that fails, and ignores the end of the other's work", async () => {
    const stage = new Stage();
    stage.a.neverWorks();
    stage.b.failsWork("CONSTRAINT");
    const { answers } = stage.submit({ protocol: "3pc" });
    await stage.pass();
    expect(answers).toEqual([aborted("CONSTRAINT", "b")]);
    expect([stage.aborts.length, stage.coordinator.runner.underway]).toEqual([1, 0]);
  });

  test("tells its abort also to the one who asked for that", async () => {
    const { stage, id, answers } = await working();
    expect([await stage.abort({ id }), ...answers]).toMatchObject([{ reason: "CANCELLED" }, { reason: "CANCELLED" }]);
  });

  test("answers a retry past the limit only once, as pending", async () => {
    const { stage, id } = await working();
    const retries = Array.from({ length: limits.waitingRetries + 1 }, () => stage.submit({ id }).answers);
    await stage.abort({ id });
    expect(retries.slice(-2)).toMatchObject([[{ outcome: "aborted" }], [{ outcome: "pending" }]]);
  });
});
