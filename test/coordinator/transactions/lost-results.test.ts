/** A restored participant with an external database can't say that a one-phase commit of its predecessor has aborted. */

import { expect, test } from "vitest";
import type { Message } from "../../../protocols/index.ts";
import { Stage } from "../stage/stage.ts";
import { aborted, branchesAt, RESULT } from "../stage/values.ts";

const ABORT: Message = { kind: "one-phase-result", outcome: "aborted", reason: "CONSTRAINT", detail: "why" };
const COMMIT: Message = { kind: "one-phase-result", outcome: "committed", result: RESULT };

/** A submit waits for the one-phase commit of `a@1`, which `a@2` then replaces. */
async function afterRestore() {
  const stage = new Stage();
  stage.a.neverVotes();
  const { id } = stage.submit({ branches: branchesAt(["a"]) });
  await stage.pass();
  const restored = stage.admit("a@2", { succession: { service: "a", sinceMs: 2 } });
  stage.link("a@2");
  stage.reportServers(["a@2"]);
  return { stage, id, restored };
}

test.each<[string, Message, object]>([
  [
    "an abort becomes unknown",
    ABORT,
    { state: "heuristic", detail: expect.stringContaining("replaced by a@2, whose database") },
  ],
  ["a commit stays", COMMIT, { state: "committed" }],
  ["another message ends nothing", { kind: "inquire" }, { state: "preparing" }],
])("in a transaction of the replaced node, %s", async (_, body, status) => {
  const { stage, id } = await afterRestore();
  stage.deliver("a@2", id, body);
  expect(await stage.status({ id })).toMatchObject(status);
});

test("the abort of a last resource becomes unknown too", async () => {
  const stage = new Stage();
  stage.a.neverVotes();
  const { id } = stage.submit();
  stage.deliver("a@1", id, { kind: "vote", vote: "last", result: RESULT });
  await stage.pass();
  stage.admit("a@2", { succession: { service: "a", sinceMs: 2 } });
  stage.reportServers(["a@2"]);
  stage.deliver("a@2", id, ABORT);
  await stage.pass();
  expect(stage.coordinator.engine.live(id)?.view.waitingFor).toContain("replaced by a@2, whose database");
});

test("the abort of its own transaction stays, also when it is repeated after the end", async () => {
  const { stage, restored } = await afterRestore();
  restored.votesNo("CONSTRAINT");
  const { id, answers } = stage.submit({ branches: branchesAt(["a"]) });
  await stage.pass();
  stage.deliver("a@2", id, ABORT);
  expect([answers, await stage.status({ id })]).toMatchObject([[aborted("CONSTRAINT")], { state: "aborted" }]);
});

test("an abort from a node that has replaced none stays", async () => {
  const stage = new Stage();
  stage.admit("d").votesNo("CONSTRAINT");
  stage.link("d");
  stage.reportServers(["d"]);
  const { answers } = stage.submit({ branches: branchesAt(["d"]) });
  await stage.pass();
  expect(answers).toEqual([aborted("CONSTRAINT", "d")]);
});
