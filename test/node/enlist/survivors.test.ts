/** When code of a local transaction may outlive its rollback. */

import { expect, test } from "vitest";
import { SurvivorWatch } from "../../../node/enlist/effects/survivors.ts";
import { turns } from "./globals.ts";
import { statementOf } from "./recording.ts";

test.for([
  ["ROLLBACK, done", false],
  ["ROLLBACK", true],
  ["SELECT 1, SELECT 2, done, ROLLBACK TO a, done", true],
  ["SELECT 1, SELECT 2, done, SELECT 3, done, ROLLBACK, done", false],
  ["ROLLBACK, SELECT 1, done", true],
] as const)("after %s: %s", async ([steps, mayHaveSurvivors]) => {
  const watch = new SurvivorWatch();
  for (const step of steps.split(", "))
    if (step === "done") await turns();
    else watch.note(statementOf(step), Promise.resolve());
  expect(watch.mayHaveSurvivors).toBe(mayHaveSurvivors);
});
