/** Builds the Spring service of the proxy's tests. */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { javaOrms, type CommandLine } from "../../../support/orms.ts";

export async function buildSpring(folder: string): Promise<CommandLine> {
  mkdirSync(folder, { recursive: true });
  const files = ["NemconFilter.java", "NemconCalls.java"];
  for (const file of files) {
    const recipe = readFileSync(new URL(`../../../../examples/recipes/${file}`, import.meta.url), "utf8");
    writeFileSync(join(folder, file), `package steps;\n${recipe}`);
  }
  const steps = fileURLToPath(new URL("Steps.java", import.meta.url));
  return [...(await javaOrms(folder, ["-d", ".", steps, ...files])), "steps.Steps"];
}
