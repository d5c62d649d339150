/** Each rule has a test in the core or in a suite. The soak only adds counts and combinations. */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { leftOut, soakOnly } from "../../tools/tiers.ts";

const cwd = join(import.meta.dirname, "../..");
const SOAK = String.raw`\b(inSoak|IN_SOAK|byTier)\b`;
/** A condition for a test or a statement, or a count that is a switch. */
const PRESENCE = new RegExp(
  String.raw`\b(runIf|skipIf|skipif|skip|if )\(\s*[^{;\n]*${SOAK}|^\s*if .*IN_SOAK|\bci: (false|0|\[\])[, ]`,
  "m",
);

test("CI leaves out at most eight files, each with its reason", () => {
  expect(globSync(leftOut("ci", []), { cwd }).length).toBeLessThanOrEqual(8);
  for (const reason of Object.values(soakOnly)) expect(reason).toMatch(/^[A-Z].{20,}\.$/);
});

test("no test or assertion runs only in the soak", () => {
  const files = globSync(["test/**/*.ts", "python/tests/*.py"], { cwd, exclude: ["test/repository/tiers.test.ts"] });
  expect(files.filter((file) => PRESENCE.test(readFileSync(join(cwd, file), "utf8")))).toEqual([]);
});

test.each([
  "test.runIf(inSoak)(",
  'describe.skipIf(isMissing("postgres") || !inSoak)(',
  "if (!inSoak) return;",
  "byTier({ quick: false, ci: false, soak: true })",
  "@pytest.mark.skipif(not IN_SOAK)",
])("the check notices %s", (line) => expect(line).toMatch(PRESENCE));
