/** Which commits `nemcon serve --restore` may settle by itself. test/system/replicas/restore.test.ts settles them. */

import { expect, test } from "vitest";
import { OpenCommits } from "../../cli/machine/open-commits.ts";
import type { RestorePlan } from "../../recovery/index.ts";

const ID = "c.0001.00000001";

function planOf(node: string, copy: object = {}, decision?: string | null): RestorePlan {
  return {
    copy: { meta: { node }, damage: "", final: [], has: () => false, ...copy },
    compared: { prepared: new Map(decision === undefined ? [] : [[ID, decision]]) },
  } as unknown as RestorePlan;
}

const committed = { has: (transaction: string) => transaction === ID };

function isComplete(record: object, ...others: RestorePlan[]): boolean {
  const commits = new OpenCommits(new AbortController().signal);
  const final = [{ kind: "record", transaction: ID, record: { ...record, participants: ["a", "b"] } }];
  for (const plan of [planOf("c", { final }), planOf("a", committed), ...others]) commits.noteRestored(plan);
  return commits.isComplete(ID);
}

test.each([
  ["has committed it", planOf("b", committed), true],
  ["has prepared it, and was told to commit", planOf("b", {}, "commit"), true],
  ["has prepared it, and only the operator decides", planOf("b", {}, null), false],
  ["lacks it", planOf("b"), false],
  ["is damaged", planOf("b", { ...committed, damage: "cut off" }), false],
  ["was not restored", planOf("other", committed), false],
])("a commit whose second participant's journal %s", (_what, second, expected) => {
  expect(isComplete({ kind: "commit" }, second)).toBe(expected);
});

test.each([
  [{ kind: "decided", decision: "commit" }, true],
  [{ kind: "decided", decision: "abort" }, false],
])("the coordinator's record %j", (record, expected) => {
  expect(isComplete(record, planOf("b", committed))).toBe(expected);
});
