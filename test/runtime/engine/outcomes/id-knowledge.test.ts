/** What a node knows of ids without a state: whether they are new, closed, forgotten, or wait for an operator. */
import { describe, expect, test } from "vitest";
import { transactionId, type OutcomeRow } from "../../../../protocols/index.ts";
import { needsOperator, otherIdKnowledge, Outcomes, type StoredOutcome } from "../../../../runtime/engine/index.ts";
import { A, B, committed, D, NO_BYTES, ScriptedNode, viewOf } from "../scripted.ts";

const kept: StoredOutcome = { protocol: "2pc", closed: committed, atMs: 0, sequence: 1 };

test("ids below the last watermark are forgotten, and those from the first one on began after the start", () => {
  const outcomes = new Outcomes();
  expect(otherIdKnowledge.absence(A, outcomes)).toEqual({ kind: "fresh" });
  outcomes.close("C", B, [], 1);
  outcomes.close("C", D, [B], 2);
  const ids = [A, B, "no id"];
  expect(ids.map((id) => otherIdKnowledge.absence(id, outcomes))).toEqual([
    { kind: "forgotten" },
    { kind: "fresh", sinceStart: true },
    { kind: "foreign" },
  ]);
  expect(ids.map((id) => otherIdKnowledge.isSinceStart(id, outcomes))).toEqual([false, true, false]);
});

describe("forgotten ids", () => {
  const decided = (sequence: number) => transactionId("C", 1, sequence, "group001");

  test("reach up to the highest mark of their own coordinator", () => {
    const outcomes = new Outcomes();
    for (const id of [B, A]) outcomes.noteForgotten(id);
    expect([A, B, D, transactionId("B", 1, 1)].map((id) => outcomes.isForgotten(id))).toEqual([
      true,
      true,
      false,
      false,
    ]);
    expect([...outcomes.allForgotten()]).toEqual([{ through: B, byAcceptors: false }]);
  });

  test("of acceptors are only those that name a group", () => {
    const outcomes = new Outcomes();
    expect(outcomes.isForgotten(decided(1))).toBe(false);
    outcomes.noteForgotten(decided(2), true);
    expect([A, decided(1), decided(2), decided(3)].map((id) => outcomes.isForgotten(id))).toEqual([
      false,
      true,
      true,
      false,
    ]);
  });

  test("end at the higher of both marks", () => {
    const outcomes = new Outcomes();
    expect(outcomes.forgottenThrough("C")).toBe("");
    outcomes.noteForgotten(A);
    outcomes.noteForgotten(decided(2), true);
    expect(outcomes.forgottenThrough("C")).toBe(decided(2));
    outcomes.noteForgotten(D);
    expect(outcomes.forgottenThrough("C")).toBe(D);
  });

  test("include those of a page that a listing can't read", () => {
    const outcomes = new Outcomes({
      get: () => undefined,
      entries: () => [[B, "unreadable"]],
      ageMs: 0,
      lastBefore: () => "",
      expired: () => [],
    });
    expect([[...outcomes.all()], outcomes.isForgotten(A)]).toEqual([[], true]);
    expect([[...new Outcomes().all()], new Outcomes().get(A)]).toEqual([[], undefined]);
  });
});

describe("two outcomes in a row", () => {
  const closedAs = (change: Partial<OutcomeRow>) => ({ ...kept, closed: { ...committed, ...change } });

  function added(first: StoredOutcome, second: StoredOutcome) {
    const outcomes = new Outcomes();
    outcomes.add(A, first);
    outcomes.add(B, second);
    return outcomes.get(B);
  }

  test("share one object if they are alike", () => {
    const first = closedAs({ participants: ["P1"] });
    expect(added(first, closedAs({ participants: ["P1"] }))).toBe(first);
    const withResult = closedAs({ result: NO_BYTES });
    expect(added(withResult, { ...withResult })).toBe(withResult);
  });

  test.each([
    ["row", kept, { ...kept, sequence: 2 }],
    ["time", kept, { ...kept, atMs: 2 }],
    ["protocol", kept, { ...kept, protocol: "3pc" }],
    ["result", kept, closedAs({ result: NO_BYTES })],
    ["number of participants", kept, closedAs({ participants: ["P1"] })],
    ["second participant", closedAs({ participants: ["P1", "P2"] }), closedAs({ participants: ["P1", "P3"] })],
  ] as const)("stay apart if they differ in their %s", (_what, one, other) => {
    expect([added(one, other), added(other, one)]).toEqual([other, one]);
  });
});

describe("an operator is needed", () => {
  test("for a live transaction only if it is heuristic", async () => {
    const node = new ScriptedNode().open();
    await node.take(A, { state: viewOf("heuristic") });
    await node.take(B, { state: viewOf("in-doubt") });
    expect([A, B].map((id) => needsOperator(node.engine, "participant", id))).toEqual([true, false]);
    expect(needsOperator(node.engine, "coordinator", D)).toBe(false);
  });

  test.each([
    ["coordinator", "heuristic", "acknowledged", true],
    ["coordinator", "heuristic", "retention", false],
    ["coordinator", "committed", "acknowledged", false],
    ["participant", "heuristic", "acknowledged", false],
  ] as const)("at a %s for a %s outcome that is kept until %s: %s", (role, outcome, until, isNeeded) => {
    const { engine } = new ScriptedNode().open();
    engine.keepOutcome(A, "2pc", { ...committed, outcome, until }, 0);
    expect(needsOperator(engine, role, A)).toBe(isNeeded);
  });
});
