/** Builds the Spring service of the proxy's tests. */

import { mkdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { javaOrms, type CommandLine } from "../../orms.ts";

export async function buildSpring(folder: string): Promise<CommandLine> {
  mkdirSync(folder, { recursive: true });
  const steps = fileURLToPath(new URL("Steps.java", import.meta.url));
  return [...(await javaOrms(folder, [steps])), "steps.Steps"];
}
