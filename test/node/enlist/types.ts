/** The programs of services/ run unbuilt, so their types are checked apart. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { runIn } from "../../support/orms.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));

/** Compiles a program against the ORMs' own types. */
export async function expectTypes(folder: string, ...files: string[]): Promise<void> {
  const paths = { nemcon: [join(root, "node/client/index.ts")], "nemcon/orm": [join(root, "node/enlist/index.ts")] };
  const compilerOptions = { module: "nodenext", types: ["node"], paths };
  const flags = { strict: true, noEmit: true, skipLibCheck: true, allowImportingTsExtensions: true };
  writeFileSync(
    join(folder, "tsconfig.json"),
    JSON.stringify({ compilerOptions: { ...compilerOptions, ...flags }, files }),
  );
  await expect(
    runIn(folder, [process.execPath, join(root, "node_modules/typescript/bin/tsc")]),
  ).resolves.toBeUndefined();
}
