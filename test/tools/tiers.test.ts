/** Which files a run has: vitest lists them, with this repository's configuration, in a clone of empty test files. */

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import { tierOf } from "../../tools/tiers.ts";
import { freshDirectory } from "../cli/nemcon.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const quick = ["test/a.test.ts", "test/released/a.test.ts", "test/system/transactions.test.ts"];
const ci = ["test/released/system/a.test.ts", "test/system/all-stacks.test.ts"];
const [go, java] = ["test/suites/go/a.test.ts", "test/suites/java/a.test.ts"];
const soak = "test/soak/image.test.ts";

// The path of every program in it contains `test/`, as that of a named file does.
const clone = join(freshDirectory(afterAll), "latest", "nemcon");
for (const file of [...quick, ...ci, go, java, soak]) {
  mkdirSync(dirname(join(clone, file)), { recursive: true });
  writeFileSync(join(clone, file), "");
}
for (const file of ["package.json", "tsconfig.base.json", "vitest.config.ts", "tools"])
  cpSync(join(root, file), join(clone, file), { recursive: true });
symlinkSync(join(root, "node_modules"), join(clone, "node_modules"));

test.each<[what: string, environment: Record<string, string>, args: string[], files: string[]]>([
  ["npm test, in a clone under latest/", {}, [], quick],
  ["an option that names a test", {}, ["-t", "test/system"], quick],
  ["CI=true", { CI: "true" }, [], [...quick, ...ci]],
  ["a suite's folder", { CI: "true" }, ["test/suites/go/"], [go]],
  ["a suite's project", {}, ["--project", "java"], [java]],
  ["a file of CI that is named", {}, ["test/system/all-"], ["test/system/all-stacks.test.ts"]],
  ["a file of the soak that is named", {}, [soak], [soak]],
])("%s", async (_what, environment, args, files) => {
  const vitest = join(clone, "node_modules", "vitest", "vitest.mjs");
  const { stdout } = await promisify(execFile)(process.execPath, [vitest, "list", "--filesOnly", ...args], {
    cwd: clone,
    env: { ...process.env, CI: "", TIER: "", ...environment },
  });
  expect(stdout.match(/test\/\S+/g)?.toSorted()).toEqual(files.toSorted());
});

test("TIER comes before CI, and a wrong one is refused", () => {
  expect(tierOf({ CI: "true", TIER: "soak" })).toBe("soak");
  expect(tierOf({ CI: "true", TIER: "quick" })).toBe("quick");
  expect(() => tierOf({ TIER: "all" })).toThrow(/quick, ci, soak/);
});
