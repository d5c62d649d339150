/** Clusters that nobody closes: a test was stopped, or ended the process itself. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";

test("a process that ends without closing its cluster leaves no files behind", () => {
  const temporary = mkdtempSync(join(tmpdir(), "nemcon-unclosed-"));
  const module = new URL("../../../lab/testing/index.ts", import.meta.url);
  const script = `
    import { simulatedCluster } from ${JSON.stringify(module.href)};
    await simulatedCluster({ participants: { "bank-a": "" } });
    process.exit(0);`;
  const env = { ...process.env, TMPDIR: temporary, NODE_OPTIONS: "" };
  execFileSync(process.execPath, ["--input-type=module", "--eval", script], { env });
  expect(readdirSync(temporary)).toEqual([]);
  rmSync(temporary, { recursive: true });
});
