/** A run that hangs says where, while it hangs. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { freshDirectory } from "../cli/nemcon.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));

test("a file that does not end is named, with its failure and its open test", async ({ onTestFinished }) => {
  const cwd = freshDirectory(onTestFinished);
  const reporters = [[join(root, "tools/overdue-reporter.ts"), { everyMinutes: 1 / 256 }]];
  const config = { test: { globals: true, pool: "threads", testTimeout: 0, reporters } };
  writeFileSync(join(cwd, "vitest.config.mjs"), `export default ${JSON.stringify(config)};`);
  writeFileSync(
    join(cwd, "hangs.test.mjs"),
    `test("first", () => { throw new Error("the cause"); });
     test("second", () => new Promise(() => {}));`,
  );
  const vitest = spawn(process.execPath, [join(root, "node_modules/vitest/vitest.mjs"), "run"], { cwd });
  onTestFinished(async () => {
    if (vitest.kill("SIGKILL")) await once(vitest, "close");
  });
  let said = "";
  vitest.stdout.setEncoding("utf8").on("data", (text) => (said += text));
  await expect
    .poll(() => said)
    .toMatch(/^hangs\.test\.mjs has run for [\d.]+ minutes\.\n {2}failed: first: the cause\n {2}running: second\n/m);
});
