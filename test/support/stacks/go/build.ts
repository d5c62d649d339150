/** Builds Go programs on the module in go/, such as the service of the proxy's tests. */

import { cpSync, globSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { version } from "../../../../runtime/host/process/index.ts";
import { BUILDS, madeOnce, runIn, type CommandLine } from "../../orms.ts";

const root = fileURLToPath(new URL("../../../../", import.meta.url));

/** Builds the folder's Go files, which may import the module, GORM, sqlx and the drivers. @returns the program */
export async function buildWithModule(folder: string): Promise<CommandLine> {
  for (const file of ["go.mod", "go.sum"]) cpSync(join(root, "test/node/enlist/packages", file), join(folder, file));
  const edits = ["", "/nemcongrpc"].flatMap((path) => [
    `-require=nemcon.invalid/nemcon${path}@v${version()}`,
    `-replace=nemcon.invalid/nemcon${path}=${join(root, "go", path)}`,
  ]);
  await runIn(folder, ["go", "mod", "edit", ...edits]);
  const inputs = [folder, join(root, "go")].flatMap((cwd) =>
    globSync("**/{*.go,go.mod}", { cwd })
      .toSorted()
      .map((file) => readFileSync(join(cwd, file), "utf8")),
  );
  // Go's own cache keeps no linked program.
  const built = await madeOnce(join(BUILDS, "go"), inputs.join(), (own) =>
    runIn(folder, ["go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", join(own, "service"), "."]),
  );
  return [join(built, "service")];
}

export function buildGo(folder: string): Promise<CommandLine> {
  mkdirSync(folder, { recursive: true });
  for (const file of ["steps.go", "drawn.go"]) cpSync(new URL(file, import.meta.url), join(folder, file));
  return buildWithModule(folder);
}
