/** The answer "committed" is held back until the participants have committed their branches (protocols §A.15-2). */

import { describe, expect, test, vi } from "vitest";
import { UNAPPLIED } from "../../../coordinator/transactions/applied-answers.ts";
import type { SubmitCall } from "../../../coordinator/transactions/calls.ts";
import { AT_HOME } from "../../../coordinator/transactions/keys/fingerprints.ts";
import type { Answer } from "../../../protocols/index.ts";
import { WITH_ACCEPTORS, type ClusterOptions } from "../stage/cluster.ts";
import { Stage } from "../stage/stage.ts";
import { aborted, branchesAt, COMMITTED, FOREIGN_ID, KEY, RESULT, sender, stored, WAITING } from "../stage/values.ts";

const INCOMPLETE = { ...COMMITTED, detail: UNAPPLIED };

/** Neither `a` nor `b` acknowledges a decision. */
function setUp(external: readonly string[] = ["a@1"], options: ClusterOptions = {}): Stage {
  const stage = new Stage(options);
  stage.reportServers(external);
  for (const peer of [stage.a, stage.b]) peer.neverAcknowledges();
  return stage;
}

async function submitted(stage: Stage, more: Partial<SubmitCall> = {}) {
  const submit = stage.submit(more);
  await stage.pass();
  return submit;
}

function sayApplied(stage: Stage, id: string, nodes = ["a@1", "b@1"]): void {
  for (const node of nodes) stage.deliver(node, id, { kind: "applied" });
}

function acknowledge(stage: Stage, peers = [stage.a, stage.b], heuristic: string | null = null): Promise<void> {
  for (const peer of peers) peer.acknowledges(heuristic);
  return stage.catchUp();
}

describe("a first answer", () => {
  test.each([
    [undefined, ["a@1"], 1],
    [undefined, ["c@1"], 0],
    [undefined, [], 0],
    ["applied", [], 1],
    ["decided", ["a@1"], 0],
  ] as const)("asked for when %s, with external databases at %j: %d held", async (answerWhen, external, held) => {
    const stage = setUp(external);
    const { answers } = await submitted(stage, { answerWhen });
    expect([stage.coordinator.applied.size, answers.length]).toEqual([held, 1 - held]);
  });

  test.each([undefined, "applied"] as const)(
    "asked for when %s is not held for an abort, or after the end",
    async (answerWhen) => {
      const stage = setUp();
      stage.b.votesNo("CONSTRAINT");
      const aborting = await submitted(stage, { answerWhen, protocol: "2pc-presumed-nothing" });
      const ended = await submitted(stage, { answerWhen, branches: branchesAt(["a"]) });
      expect([aborting.answers, ended.answers]).toEqual([[aborted("CONSTRAINT", "b")], [COMMITTED]]);
    },
  );

  test("is given when all have said applied, and is held if only another transaction's have", async () => {
    const stage = setUp();
    const { id, answers } = await submitted(stage);
    sayApplied(stage, id);
    expect(answers).toEqual([COMMITTED]);
    expect((await submitted(stage, { id })).answers).toEqual([COMMITTED]);
    expect((await submitted(stage)).answers).toEqual([]);
  });

  test("is given when one has said applied and the other then acknowledges", async () => {
    const stage = setUp();
    const { id, answers } = await submitted(stage);
    sayApplied(stage, id, ["a@1"]);
    expect(answers).toEqual([]);
    await acknowledge(stage, [stage.b]);
    expect(answers).toEqual([COMMITTED]);
  });

  test("is held through other changes, reaches all callers once at the end, and leaves no timer", async () => {
    const stage = setUp();
    const { timerCount } = stage;
    const { id, answers } = await submitted(stage);
    const retry = await submitted(stage, { id });
    await acknowledge(stage, [stage.a]);
    expect([answers, retry.answers]).toEqual([[], []]);
    await acknowledge(stage);
    expect([answers, retry.answers]).toEqual([[COMMITTED], [COMMITTED]]);
    expect([stage.coordinator.applied.size, stage.timerCount]).toEqual([0, timerCount]);
  });

  test("waits for the last ACK once a branch has reported damage, and then tells of it", async () => {
    const stage = setUp();
    const { id, answers } = await submitted(stage);
    await acknowledge(stage, [stage.a], "rolled back");
    sayApplied(stage, id);
    expect(answers).toEqual([]);
    await acknowledge(stage);
    expect(answers).toEqual([{ ...COMMITTED, heuristic: true }]);
  });

  test("is passed on unchanged if its transaction ends without a kept outcome", async () => {
    const stage = setUp(["a@1"], WITH_ACCEPTORS);
    const { id, answers } = await submitted(stage, { protocol: "paxos-commit" });
    // A participant knows of the commit by its key, while the leader still waits for the acceptors.
    stage.a.recalls(stored([id, AT_HOME, RESULT, null]));
    const beginning = stage.calls.keys.lookUp(KEY, "a", sender("ann"));
    expect(await stage.settled(beginning)).toBe(WAITING);
    sayApplied(stage, id, ["a@1"]);
    await stage.closeAtAcceptors(id, null);
    expect(answers).toEqual([{ outcome: "forgotten" }]);
    expect(await stage.settled(beginning)).toHaveProperty("answer", COMMITTED);
  });

  test.each([
    [5_000, 1_000],
    [300, 300],
  ])("with %d ms left is held for %d ms, and then says what is missing", async (timeoutMs, waitMs) => {
    const stage = setUp();
    const { answers } = stage.submit({ timeoutMs });
    await stage.pass(waitMs - 1);
    expect(answers).toEqual([]);
    await stage.pass(1);
    expect(answers).toEqual([INCOMPLETE]);
  });

  test("is given when the coordinator closes, with what is missing", async () => {
    const stage = setUp();
    const { answers } = await submitted(stage);
    stage.coordinator.close();
    expect(answers).toEqual([INCOMPLETE]);
  });
});

describe("the answer to a retry", () => {
  test.each([
    [undefined, ["b@1"], 1],
    [undefined, [], 0],
    ["decided", ["b@1"], 0],
    ["applied", [], 1],
  ] as const)(
    "asked for when %s, while %j have not linked since a restart: %d held",
    async (answerWhen, absent, held) => {
      const before = setUp();
      const { id } = await submitted(before);
      const stage = setUp([], { journal: before.journal, incarnation: 3, absent });
      const { answers } = await submitted(stage, { id, answerWhen });
      expect([stage.coordinator.applied.size, answers.length]).toEqual([held, 1 - held]);
    },
  );

  async function inConvoy() {
    const stage = setUp(["a@1", "b@1"], { convoyAfter: 1 });
    stage.submit();
    return { stage, id: (await submitted(stage)).id };
  }

  test("of a convoy's member waits for the convoy's branches, also after a restart", async () => {
    const { stage: before, id } = await inConvoy();
    const stage = setUp([], { journal: before.journal, incarnation: 3, absent: ["b@1"] });
    const { answers } = await submitted(stage, { id });
    expect(answers).toEqual([]);
    stage.link("b@1");
    await acknowledge(stage);
    expect(answers).toEqual([COMMITTED]);
  });

  test.each([true, false])("of a convoy's member says whether the convoy is heuristic: %s", async (heuristic) => {
    const { stage, id } = await inConvoy();
    await acknowledge(stage, [stage.a, stage.b], heuristic ? "rolled back" : null);
    expect((await submitted(stage, { id })).answers).toEqual([{ ...COMMITTED, heuristic }]);
    const told: Answer[] = [];
    stage.coordinator.applied.passAgain(id, { outcome: "forgotten" }, undefined, 0, (answer) => told.push(answer));
    expect(told).toEqual([{ outcome: "forgotten" }]);
  });
});

describe("a question for the status", () => {
  test("does not wait unless all have said applied", async () => {
    const stage = setUp();
    const { id } = await submitted(stage);
    expect(await stage.status({ id })).toMatchObject({ state: "committing" });
    sayApplied(stage, id, ["a@1"]);
    expect(await stage.status({ id })).toMatchObject({ state: "committing" });
  });

  test.each<[string, (stage: Stage) => unknown, string]>([
    ["the last ACK", acknowledge, "committed"],
    ["a second", (stage) => stage.pass(1_000), "committing"],
    ["the close", (stage) => stage.coordinator.close(), "committing"],
  ])("then waits for %s, and is answered once", async (_, event, state) => {
    const stage = setUp();
    const { id } = await submitted(stage);
    sayApplied(stage, id);
    const asking = stage.coordinator.queries.status(id);
    const onSettled = vi.fn<() => void>();
    stage.coordinator.applied.whenSettled(id, onSettled);
    await acknowledge(stage, [stage.a]);
    expect(await stage.settled(asking)).toBe(WAITING);
    await event(stage);
    expect(await stage.settled(asking)).toMatchObject({ state });
    await acknowledge(stage);
    await stage.pass(1_000);
    expect(onSettled).toHaveBeenCalledOnce();
  });

  test("applied counts only while the transaction is open: not before it is recovered, and not after its end", async () => {
    const stage = setUp([], WITH_ACCEPTORS);
    const id = stage.withGroup(FOREIGN_ID);
    await submitted(stage, { id });
    sayApplied(stage, id);
    await stage.closeAtAcceptors(id, null);
    sayApplied(stage, id);
    await stage.reportDoubt(id);
    await stage.closeAtAcceptors(id, "commit");
    expect(await stage.status({ id })).toMatchObject({ state: "committing" });
  });
});
