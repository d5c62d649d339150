/** The members of an earlier process's convoy get their outcomes from its own (protocols §C.10-5). */

import { expect, test, vi } from "vitest";
import { convoyIn, keepMemberOutcomes, memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import type { Engine } from "../../../runtime/engine/index.ts";
import { EngineMemory, fake, row } from "../transactions/fakes.ts";

function setUp() {
  const [memory, hook] = [new EngineMemory(), vi.fn<() => void>()];
  memory.engine.keepConvoy("convoy", ["a", "b"]);
  return { memory, hook, engine: fake<Engine>({ ...memory.engine, hook }) };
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
  const { memory, hook, engine } = setUp();
  if (closed !== null) memory.end("convoy", closed);
  keepMemberOutcomes(engine, () => true);
  const kept = isCommit ? { protocol: "2pc", closed: memberOutcome("convoy", ["P1", "P2"]), atMs: 9 } : undefined;
  expect([memory.kept.get("a"), memory.kept.get("b")]).toEqual([kept, kept]);
  expect([memory.convoys.size, hook.mock.calls]).toEqual([0, [["convoy", null]]]);
});

test("a convoy that is not over keeps its note", () => {
  const { memory, hook, engine } = setUp();
  keepMemberOutcomes(engine, () => false);
  expect([memory.convoys.size, hook.mock.calls]).toEqual([1, []]);
});
