/** Which commits `nemcon serve --restore` may settle by itself. test/suites/replicas/restore.test.ts settles them. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { OpenCommits } from "../../cli/machine/open-commits.ts";
import { RestoreProgress } from "../../cli/machine/restore-progress.ts";
import type { RestoredReport, RestorePlan } from "../../cli/recovery/index.ts";

const ID = "c.0001.00000001";

function planOf(node: string, copy: object = {}, decision?: string | null): RestorePlan {
  return {
    copy: { meta: { node }, damage: "", final: [], has: () => false, ...copy },
    compared: { prepared: new Map(decision === undefined ? [] : [[ID, decision]]), forced: new Map() },
    decision: "abort",
  } as unknown as RestorePlan;
}

const committed = { has: (transaction: string) => transaction === ID };

function add(progress: RestoreProgress, plan: RestorePlan): void {
  progress.add(plan, { service: plan.copy.meta!.node } as RestoredReport);
}

/** @returns the directory of a run that has restored the coordinator c, the participant a, and one more journal */
function interrupted(record: object, last: RestorePlan): string {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-restore-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const progress = resumed(directory);
  const open = { kind: "record", transaction: ID, record: { ...record, participants: ["a", "b"] } };
  for (const plan of [planOf("c", { final: [{ kind: "closed" }, open] }), planOf("a", committed), last])
    add(progress, plan);
  return directory;
}

function resumed(directory: string, outdated = ""): RestoreProgress {
  const progress = new RestoreProgress(directory);
  progress.resume(({ service }) => service !== outdated);
  return progress;
}

function isComplete(record: object, last: RestorePlan): boolean {
  const progress = resumed(interrupted(record, last));
  // The next run restores the coordinator again, whose record may have become heuristic.
  add(progress, planOf("c"));
  return new OpenCommits(progress, new AbortController().signal).isComplete(ID);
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

test.each([
  [null, [{ transaction: ID, decision: "abort" }]],
  ["commit", []],
])("the next run knows whether --decision has applied to a branch with the decision %s", (known, expected) => {
  const { journals } = resumed(interrupted({ kind: "commit" }, planOf("b", {}, known)));
  expect(journals.flatMap(({ undecided }) => undecided)).toEqual(expected);
});

test("a journal that has changed since is forgotten for good, and all are at the end", () => {
  const directory = interrupted({ kind: "commit" }, planOf("b"));
  resumed(directory, "b");
  const progress = resumed(directory);
  expect([progress.has("a"), progress.has("b")]).toEqual([true, false]);
  progress.finish();
  expect(resumed(directory).journals).toEqual([]);
});

test("a damaged file is refused by name", () => {
  const directory = interrupted({ kind: "commit" }, planOf("b"));
  writeFileSync(join(directory, "restore.json"), "[{");
  expect(() => resumed(directory)).toThrow("restore.json can't be read");
});
