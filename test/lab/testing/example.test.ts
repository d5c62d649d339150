/** The examples of node/client/README.md for a simulated cluster are tests, and run here as the page has them. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { textOf } from "../../support/manual/page.ts";
import * as manual from "../../support/manual/sections.ts";

const page = textOf(manual.simulatedCluster);
const source = [...page.matchAll(/```ts\n(.*?)```/gsu)]
  .map(([, example = ""]) => example)
  .join("\n")
  .replaceAll('"vitest"', JSON.stringify(import.meta.resolve("vitest")))
  .replaceAll('"nemcon/testing"', JSON.stringify(new URL("../../../lab/testing/index.ts", import.meta.url).href));

const directory = mkdtempSync(join(tmpdir(), "nemcon-example-"));
const file = join(directory, "examples.mts");
try {
  writeFileSync(file, source);
  await import(pathToFileURL(file).href);
} finally {
  rmSync(directory, { recursive: true });
}
