/** A run says what has failed, and where it hangs, while it still runs. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, test } from "vitest";
import { freshDirectory } from "../cli/nemcon.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const FILES = {
  "hangs.test.mjs": `test("first", () => expect({ free: 1 }).toEqual({ free: 2 }));
    describe("a group", () => { beforeAll(() => { throw new Error("no server"); }); test("unreached", () => {}); });
    test("last", () => new Promise(() => {}));`,
  "broken.test.mjs": 'throw new Error("no such helper");',
};
const cwd = freshDirectory(afterAll);
let said = "";

beforeAll(() => {
  const reporters = [
    join(root, "tools/failure-reporter.ts"),
    [join(root, "tools/overdue-reporter.ts"), { everyMinutes: 1 / 256 }],
  ];
  const config = { test: { globals: true, pool: "threads", maxWorkers: 2, testTimeout: 0, reporters } };
  writeFileSync(join(cwd, "vitest.config.mjs"), `export default ${JSON.stringify(config)};`);
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text);
  const env = { ...process.env, TIER: "ci", SEED: "7" };
  const vitest = spawn(process.execPath, [join(root, "node_modules/vitest/vitest.mjs"), "run"], { cwd, env });
  vitest.stdout.setEncoding("utf8").on("data", (text) => (said += text));
  return async () => void (vitest.kill("SIGKILL") && (await once(vitest, "close")));
});

test.for([
  ["a test", "hangs.test.mjs > first", /"free": 2/],
  ["a hook", "hangs.test.mjs > a group", /no server/],
  ["a file's loading", "broken.test.mjs > outside its tests", /no such helper/],
] as const)(
  "a failure in %s is printed with its cause, and with the command that repeats it",
  async ([, name, cause]) => {
    const report = () => said.split(/^(?=\S)/m).find((each) => each.startsWith(`FAILED ${name}\n`));
    await expect.poll(report).toMatch(cause);
    expect(report()).toContain(`TIER=ci SEED=7 npx vitest run ${name.split(" ")[0]}\n`);
  },
);

test("a file that does not end is named, with its open test", async () => {
  await expect.poll(() => said).toMatch(/^hangs\.test\.mjs has run for [\d.]+ minutes\.\n {2}running: last\n/m);
});
