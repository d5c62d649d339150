/** A leader for a convoy's member gets its promises only after the convoy's decision is known (protocols §C.10-3). */

import { expect, test, vi } from "vitest";
import { memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import { ConvoyPromises } from "../../../coordinator/convoys/promises.ts";
import { WITH_ACCEPTORS } from "../stage/cluster.ts";
import { Stage } from "../stage/stage.ts";

const BALLOT = { counter: 1, node: "C", incarnation: 2 };

/** Clients have asked for two members of another coordinator's convoy, so this one leads a ballot for each. */
async function setUp() {
  const stage = new Stage(WITH_ACCEPTORS);
  const idOf = (number: number) => stage.withGroup(`D.0001.0000000${number}`);
  const [member, other, convoy] = [idOf(1), idOf(2), idOf(3)];
  for (const id of [member, other]) stage.submit({ id });
  await stage.pass();
  const promise = (id = member, acceptors = ["A1", "A2"]): Promise<void> => {
    for (const from of acceptors)
      stage.deliver(from, id, { kind: "convoy-promise", ballot: BALLOT, convoy }, "paxos-commit");
    return stage.pass();
  };
  const countOf = (kind: "phase-1a" | "phase-2a", id: string) =>
    stage.sentAs(kind).filter(({ to, transaction }) => to === "A1" && transaction === id).length;
  /** With promises that have no votes, a leader proposes its transaction's abort. */
  const progressOf = (id = member) => {
    if (stage.coordinator.engine.outcomes.get(id)?.closed.outcome === "committed") return "committed";
    return countOf("phase-2a", id) > 0 ? "proposing" : "waiting";
  };
  return { stage, member, other, convoy, promise, progressOf, questionCount: () => countOf("phase-1a", convoy) };
}

test("a promise for a member that nobody leads here is dropped", async () => {
  const { stage, promise } = await setUp();
  const { length } = stage.messages;
  await promise(stage.withGroup("D.0001.00000009"));
  expect(stage.messages).toHaveLength(length);
});

test("a member that runs alone gets its promise at once, since its convoy has aborted", async () => {
  const { stage, member, promise, progressOf, questionCount } = await setUp();
  await stage.reportDoubt(member);
  await promise();
  expect([questionCount(), progressOf()]).toEqual([0, "proposing"]);
  await stage.closeAtAcceptors(member, "abort");
  expect(await stage.status({ id: member })).toMatchObject({ state: "aborted" });
});

test("the convoy is asked for once, and then each acceptor's promise for each member is passed on once", async () => {
  const { stage, member, other, convoy, promise, progressOf } = await setUp();
  // A machine ignores repeated inputs, so only the engine can show them.
  const [ask, deliver] = [vi.spyOn(stage.coordinator.engine, "ask"), vi.spyOn(stage.coordinator.engine, "deliver")];
  await promise(member, ["A1", "A1", "A2"]);
  await promise(other, ["A1"]);
  expect([ask.mock.calls.length, progressOf()]).toEqual([1, "waiting"]);
  await stage.reportDoubt(convoy);
  await stage.closeAtAcceptors(convoy, "commit");
  expect([progressOf(member), progressOf(other)]).toEqual(["committed", "committed"]);
  const passed = deliver.mock.calls.filter(([, [envelope]]) => envelope?.transaction !== convoy);
  expect(passed.map(([from]) => from)).toEqual(["A1", "A2", "A1"]);
});

test("after the convoy's abort a member is decided by itself", async () => {
  const { stage, member, convoy, promise, progressOf } = await setUp();
  await promise();
  await stage.closeAtAcceptors(convoy, "abort");
  expect(progressOf()).toBe("proposing");
  await stage.closeAtAcceptors(member, "abort");
  expect(await stage.status({ id: member })).toMatchObject({ state: "aborted" });
});

test.each([
  ["committing", "commit", [], "committed"],
  ["aborting", "abort", [], "proposing"],
  ["committed", "commit", ["a@1", "b@1"], "committed"],
  ["aborted", "abort", ["a@1", "b@1"], "proposing"],
  ["heuristic", "commit", ["a@1", "b@1"], "committed"],
] as const)(
  "a convoy that was being recovered when it was asked for, and is %s later",
  async (state, decision, acknowledging, progress) => {
    const { stage, member, convoy, promise, progressOf } = await setUp();
    stage.a.neverAcknowledges();
    await stage.reportDoubt(convoy);
    await promise();
    expect(progressOf()).toBe("waiting");
    const heuristic = state === "heuristic" ? "rolled back" : null;
    for (const from of acknowledging) stage.deliver(from, convoy, { kind: "ack", decision, heuristic }, "paxos-commit");
    await stage.closeAtAcceptors(convoy, decision);
    expect(await stage.status({ id: convoy })).toMatchObject({ state });
    expect(progressOf(member)).toBe(progress);
  },
);

test.each([
  ["commit", "committed"],
  ["abort", "proposing"],
] as const)("a convoy with the decision %s holds no later promise back", async (decision, progress) => {
  const { stage, convoy, promise, progressOf } = await setUp();
  stage.a.neverAcknowledges();
  await stage.reportDoubt(convoy);
  await stage.closeAtAcceptors(convoy, decision);
  await promise();
  expect(progressOf()).toBe(progress);
});

test("promises are dropped if nothing is known of the convoy, and the next one asks again", async () => {
  const { stage, member, other, convoy, promise, progressOf, questionCount } = await setUp();
  await promise(other);
  await stage.closeAtAcceptors(convoy, null);
  await promise(member);
  await stage.closeAtAcceptors(convoy, "commit");
  expect([questionCount(), progressOf(member), progressOf(other)]).toEqual([2, "committed", "waiting"]);
});

test.each([
  ["open", ["a@1", "b@1"]],
  ["ended", ["a@1", "b@1"]],
  ["known only to the acceptors", []],
])("a member's outcome names its committed convoy that is %s, and its participants", async (state, participants) => {
  const { stage, member, convoy, promise } = await setUp();
  if (state === "open") stage.a.neverAcknowledges();
  if (participants.length > 0) await stage.reportDoubt(convoy);
  else await promise();
  await stage.closeAtAcceptors(convoy, "commit");
  await promise();
  expect(stage.coordinator.engine.outcomes.get(member)?.closed).toEqual({
    ...memberOutcome(convoy, participants),
    until: "closed",
  });
});

test("a convoy's commit leaves nothing behind for a member whose leader has given up", async () => {
  const { stage, member, convoy, promise } = await setUp();
  await promise();
  await stage.closeAtAcceptors(member, null);
  await stage.closeAtAcceptors(convoy, "commit");
  await stage.reportDoubt(member);
  await stage.closeAtAcceptors(member, "commit");
  expect(await stage.status({ id: member })).toMatchObject({ state: "committed", detail: "" });
});

test.each([
  ["commit", "committed"],
  ["abort", "proposing"],
  [null, "waiting"],
] as const)(
  "the engine's answer after the decision %s is enough, without a report of a change",
  async (decision, progress) => {
    const { stage, member, convoy, progressOf, questionCount } = await setUp();
    // The coordinator reports changes only to its own instance.
    const promises = new ConvoyPromises(stage.coordinator.engine);
    const body = { kind: "convoy-promise", ballot: BALLOT, convoy } as const;
    const take = (from: string) => promises.take(from, { transaction: member, protocol: "paxos-commit", body });
    for (const from of ["A1", "A2"]) take(from);
    await stage.closeAtAcceptors(convoy, decision);
    expect(progressOf()).toBe(progress);
    take("A3");
    await stage.pass();
    expect(questionCount()).toBe(decision === null ? 2 : 1);
  },
);
