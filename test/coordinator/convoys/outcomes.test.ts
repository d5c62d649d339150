/** The members of an earlier process's convoy get their outcomes from its own (protocols §C.10-5). */

import { expect, test, vi } from "vitest";
import { convoyIn, keepMemberOutcomes, memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import { Stage } from "../stage/stage.ts";
import { row } from "../stage/values.ts";

const [CONVOY, ...MEMBERS] = ["C.0001.00000003", "C.0001.00000001", "C.0001.00000002"] as const;

function setUp() {
  const stage = new Stage();
  const { engine } = stage.coordinator;
  engine.keepConvoy(CONVOY, MEMBERS);
  // A hook that stays would show only as a leak of memory.
  return { engine, hook: vi.spyOn(engine, "hook") };
}

test("only the outcome of a member names a convoy", () => {
  expect([memberOutcome("convoy", []), row("committed"), undefined].map(convoyIn)).toEqual(["convoy", null, null]);
});

test.each([
  ["committed", row("committed"), true],
  ["heuristic after a commit", row("heuristic"), true],
  ["aborted", row("aborted"), false],
  ["without an outcome", null, false],
])("the note of a convoy that is over and %s goes, and only a commit is kept for members", (_, closed, isCommit) => {
  const { hook, engine } = setUp();
  if (closed !== null) engine.keepOutcome(CONVOY, "2pc", closed, 9);
  keepMemberOutcomes(engine, () => true);
  const kept = isCommit ? { protocol: "2pc", closed: memberOutcome(CONVOY, ["P1", "P2"]), atMs: 9 } : undefined;
  expect(MEMBERS.map((id) => engine.outcomes.get(id))).toMatchObject([kept, kept]);
  expect([engine.outcomes.convoys.size, hook.mock.calls]).toEqual([0, [[CONVOY, null]]]);
});

test("a convoy that is not over keeps its note", () => {
  const { hook, engine } = setUp();
  keepMemberOutcomes(engine, () => false);
  expect([engine.outcomes.convoys.size, hook.mock.calls]).toEqual([1, []]);
});
