/** The examples of docs/use/testing.md are tests, and run here as the page has them. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const page = readFileSync(new URL("../../../docs/use/testing.md", import.meta.url), "utf8");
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
