/** Builds Go programs on the module in go/, such as the service of the proxy's tests. */

import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runIn, type CommandLine } from "../../../support/orms.ts";

const root = fileURLToPath(new URL("../../../../", import.meta.url));

/** Builds the folder's Go files, which may import the module, GORM, sqlx and the drivers. @returns the program */
export async function buildWithModule(folder: string): Promise<CommandLine> {
  for (const file of ["go.mod", "go.sum"]) cpSync(join(root, "test/orm/packages", file), join(folder, file));
  const module = "nemcon.invalid/nemcon";
  await runIn(folder, ["go", "mod", "edit", `-require=${module}@v0.0.0`, `-replace=${module}=${join(root, "go")}`]);
  await runIn(folder, ["go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", "service", "."]);
  return [join(folder, "service")];
}

export function buildGo(folder: string): Promise<CommandLine> {
  mkdirSync(folder, { recursive: true });
  cpSync(new URL("steps.go", import.meta.url), join(folder, "steps.go"));
  return buildWithModule(folder);
}
