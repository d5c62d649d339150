/** Every golden scenario gives the trace that its file holds (test/golden/traces/README.md). */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { traceOf } from "./scenario.ts";

const folder = join(import.meta.dirname, "../golden/traces");

test.each(globSync("**/*.txt", { cwd: folder }).sort())("%s", async (name) => {
  const file = join(folder, name);
  const [steps = ""] = readFileSync(file, "utf8").split(/^----\n/m);
  await expect(`${steps.trimEnd()}\n----\n${await traceOf(steps)}`).toMatchFileSnapshot(file);
});

test.each([
  ["jump C", /line 2: jump is no step/],
  ["lose form=C", /line 2: form= is not an option/],
  ["ask T1", /line 2: T1 is no transaction/],
  ['submit P1="add x 1" P2="add y 1"\nrun 5\ncrash C\nrun 100', /not over/],
])("a mistake is named: %s", async (steps, message) => {
  await expect(traceOf(`cluster protocol=2pc\n${steps}`)).rejects.toThrow(message);
});
