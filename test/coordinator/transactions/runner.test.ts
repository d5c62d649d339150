/** How a commit, an abort and a retry begin, and who hears of a decision. */

import { describe, expect, test } from "vitest";
import { unlinked } from "../../../protocols/index.ts";
import { limits } from "../../../runtime/base/values/index.ts";
import { WITH_ACCEPTORS } from "../stage/cluster.ts";
import type { ScriptedPeer } from "../stage/peer.ts";
import { Stage } from "../stage/stage.ts";
import { COMMITTED, EARLIER_ID, FOREIGN_ID, FULL_DISK, KEY, refusalOf, TOKEN, UPDATE } from "../stage/values.ts";

describe("a commit", () => {
  test("names this coordinator and the acceptors of its protocol, and begins at its initiator", async () => {
    const stage = new Stage(WITH_ACCEPTORS);
    await stage.work(stage.begin({ initiator: "a" }, "paxos-commit"), UPDATE, { last: true });
    const membership = { coordinator: "C", participants: ["a@1"], group: { acceptors: ["A1", "A2", "A3"] } };
    expect(stage.prepares).toMatchObject([{ to: "a@1", body: { kind: "paxos-last-work", membership } }]);
  });

  test("aborts at once if a participant is down, and only branches that have begun hear of it", async () => {
    const stage = new Stage();
    const open = stage.begin({ initiator: "a" });
    for (const participant of ["b", "c"]) await stage.work(open, UPDATE, { participant });
    await stage.takeDown("c@1");
    const { reason, detail } = unlinked(["c@1"]);
    expect(await stage.work(open, UPDATE, { last: true })).toMatchObject({ answer: { reason, detail } });
    expect([stage.prepares, stage.sentAs("decision")]).toMatchObject([[], [{ to: "b@1" }, { to: "c@1" }]]);
  });

  test.each<[string, (peer: ScriptedPeer) => void, number, [string, number][]]>([
    ["committed", (peer) => peer.votesYes(), 1, []],
    ["aborted", (peer) => peer.votesNo("CONSTRAINT"), 0, [["CONSTRAINT", 1]]],
    ["aborted", (peer) => peer.neverVotes(), 0, [["TIMEOUT", 1]]],
  ])("that has %s is counted, traced and answered: %#", async (outcome, script, committed, reasons) => {
    const stage = new Stage();
    script(stage.a);
    const { id, answers } = stage.submit({ timeoutMs: 100 });
    await stage.pass(150);
    expect(stage.coordinator.runner.counts.totals()).toMatchObject({ committed, aborted: new Map(reasons) });
    expect([stage.endedSpans, answers]).toMatchObject([[{ id, outcome }], [{ outcome }]]);
  });

  test("whose outcome is forgotten is traced and answered, and not counted", async () => {
    const stage = new Stage(WITH_ACCEPTORS);
    const { id, answers } = stage.submit({ protocol: "paxos-commit" });
    await stage.closeAtAcceptors(id, null);
    expect(stage.coordinator.runner.counts.totals()).toMatchObject({ committed: 0, aborted: new Map() });
    expect([stage.endedSpans, answers]).toEqual([[{ id, outcome: "forgotten" }], [{ outcome: "forgotten" }]]);
  });

  test("waits for acknowledgements only for the rest of its time", async () => {
    const stage = new Stage({ spans: null });
    stage.a.neverVotes();
    stage.a.neverAcknowledges();
    const { answers } = stage.submit({ timeoutMs: 500, answerWhen: "applied" });
    await stage.pass(40);
    stage.a.votesYes();
    await stage.catchUp();
    await stage.pass(459);
    expect(answers).toEqual([]);
    await stage.pass(1);
    expect(answers).toMatchObject([COMMITTED]);
  });

  test("of a session ends the session, and has the branches that have worked with its age", async () => {
    const stage = new Stage();
    const open = stage.begin({ since: 3 });
    await stage.work(open, UPDATE);
    await stage.commit(open, { timeoutMs: 700 });
    expect([stage.openTransactions.size, stage.sent]).toMatchObject([0, [{ began: 3 }]]);
    expect(stage.prepares).toMatchObject([{ to: "a@1", timeoutMs: 700, body: { token: TOKEN, workCount: 1 } }]);
  });
});

describe("an abandoned session", () => {
  test("ends its load and its span, and aborts its branches", async () => {
    const stage = new Stage();
    const { id } = stage.submit({ protocol: "3pc" });
    expect(await stage.abort({ id })).toMatchObject({ reason: "CANCELLED" });
    expect(stage.coordinator.runner.underway).toBe(0);
    expect(stage.endedSpans).toEqual([{ id, outcome: "aborted", reason: "CANCELLED" }]);
    expect(stage.sentAs("decision")).toMatchObject(["a@1", "b@1"].map((to) => ({ to, body: { decision: "abort" } })));
  });

  test("counts as an abort only if a client used it", async () => {
    const stage = new Stage({ spans: null });
    const { counts } = stage.coordinator.runner;
    await stage.settled(stage.coordinator.keyed.ask(KEY, ["a"], 100));
    expect(counts.totals().aborted).toEqual(new Map());
    await stage.abort(stage.begin());
    expect(counts.totals().aborted).toEqual(new Map([["CANCELLED", 1]]));
  });
});

describe("a retry", () => {
  test("begins nothing, and gets the outcome that the acceptors of its id have", async () => {
    const stage = new Stage(WITH_ACCEPTORS);
    const { id, answers } = stage.submit({ id: stage.withGroup(FOREIGN_ID) });
    await stage.closeAtAcceptors(id, "commit");
    expect(stage.sentAs("phase-1a")[0]).toMatchObject({ transaction: id, protocol: "paxos-commit" });
    expect([answers, stage.prepares]).toEqual([[COMMITTED], []]);
  });

  test("past the limit is told only that the outcome is not known", async () => {
    const stage = new Stage();
    const { id } = stage.submit();
    const retries = Array.from({ length: limits.waitingRetries + 1 }, () => stage.submit({ id }).answers);
    await stage.pass();
    expect(retries.slice(-2)).toEqual([[COMMITTED], [{ outcome: "pending", state: "preparing", participants: [] }]]);
  });
});

test("a transaction's caller is known from its admission or its session", () => {
  const stage = new Stage();
  const ids = [stage.begin().id, stage.submit({ caller: "bob" }).id, EARLIER_ID];
  expect(ids.map((id) => stage.coordinator.runner.callerOf(id))).toEqual(["ann", "bob", null]);
});

test("under way are admitted transactions, queued requests and sessions, and a submit with a session counts once", async () => {
  const stage = new Stage();
  stage.a.neverVotes();
  stage.submit();
  await stage.pass();
  stage.submit({ protocol: "3pc" });
  stage.begin();
  stage.submit({ id: EARLIER_ID });
  expect(stage.coordinator.runner.underway).toBe(4);
});

test("a stopping coordinator refuses, and says when to try again", () => {
  const stage = new Stage();
  void stage.coordinator.drain();
  expect(refusalOf(() => stage.submit())).toMatchObject({ reason: "SHUTTING_DOWN", retryAfterMs: 1_000 });
});

test.each([
  ["paxos-commit", [], false],
  ["paxos-commit", ["A1", "c@1"], false],
  ["paxos-commit", ["A1", "A2"], true],
  ["2pc", ["A1", "A2"], false],
] as const)("%s with %j full or down lacks acceptors: %s", async (protocol, nodes, isRefused) => {
  const stage = new Stage(WITH_ACCEPTORS);
  for (const node of nodes) stage.coordinator.onDiskSpace(node, FULL_DISK);
  expect(refusalOf(() => stage.submit({ protocol }))?.reason).toBe(isRefused ? "DISK_FULL" : undefined);
  for (const node of nodes) stage.coordinator.onDiskSpace(node, null);
  await stage.takeDown(...nodes);
  const refusal = refusalOf(() => stage.submit({ protocol }));
  expect(refusal && [refusal.reason, refusal.retryAfterMs]).toEqual(isRefused ? ["ACCEPTOR_UNREACHABLE", 1_000] : null);
});
