/** Builds the Go service of the proxy's tests. */

import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { goOrms, type CommandLine } from "../../../support/orms.ts";

export function buildGo(folder: string): Promise<CommandLine> {
  mkdirSync(folder, { recursive: true });
  for (const file of ["joined.go", "proxied.go"])
    cpSync(new URL(`../../../../examples/recipes/${file}`, import.meta.url), join(folder, file));
  cpSync(new URL("steps.go", import.meta.url), join(folder, "steps.go"));
  return goOrms(folder);
}
