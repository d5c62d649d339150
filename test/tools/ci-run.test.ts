/** What `.ci/run` runs and remembers: the real script, in a small repository whose checks and tests are one line each. */

import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { freshDirectory } from "../cli/nemcon.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const EMPTY =
  `.ci/bare .ci/install .ci/newest .ci/packages go/check java/check php/check python/check ruby/check package-lock.json
  tools/check-shell tools/ensure.cjs tools/bundle-for-tests.ts tools/quick-go.ts tools/tiers.ts
  vitest.config.ts server/main.ts
  test/support/shared-worker.ts test/suites/a/a.test.ts test/support/program.py a/source b/source`.split(/\s+/);
const FILES = {
  ...Object.fromEntries(EMPTY.map((file) => [file, ""])),
  "package.json": '{ "type": "module" }',
  // It stands for npm. A suite fails while its source, or the server, says so.
  "bin/npm": `#!/bin/sh\n[ $1 = test ] && [ $# = 3 ] || exit 0\n! grep -q wrong $(basename $3)/source server/main.ts`,
  "test/suites/b/b.test.ts": 'import { help } from "../../support/helper.ts"; help(process.env["ROUNDS"]);',
  "test/support/helper.ts": 'import { serve } from "../../server/main.ts";',
  "tools/suites/list.ts": `export const suites = ["a", "b"].map((name) => ({ name, about: [name] }));
    export const folderOf = ({ name }) => "test/suites/" + name, needsOf = () => [];`,
};

function repository() {
  const [cwd, cache] = [freshDirectory(), freshDirectory()];
  const git = (...args: string[]) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=test@example.com", ...args], { cwd, stdio: "pipe" });
  const write = (files: Record<string, string>) => {
    for (const [file, text] of Object.entries(files)) {
      mkdirSync(dirname(join(cwd, file)), { recursive: true });
      writeFileSync(join(cwd, file), text, { mode: 0o755 });
    }
  };
  const commit = (files: Record<string, string>) => {
    write(files);
    git("add", "--all");
    git("commit", "--message", "change");
  };
  const variables: Record<string, string> = {};
  /** @returns the exit code, and each part with its result */
  const run = (...args: string[]): string => {
    const env = {
      ...process.env,
      ...variables,
      XDG_CACHE_HOME: cache,
      PATH: `${join(cwd, "bin")}:${process.env["PATH"]}`,
    };
    const { status, stdout } = spawnSync("bash", [".ci/run", ...args], { cwd, env, encoding: "utf8" });
    const results = stdout.matchAll(/^(a|b|core) +(\w+)/gm).map(([, part, result]) => `${part} ${result}`);
    return [status, ...results].join(", ");
  };
  git("init");
  for (const file of [".ci/run", "tools/suites.ts", "tools/suites/inputs.ts"])
    cpSync(join(root, file), join(cwd, file));
  commit(FILES);
  return { write, commit, run, variables };
}

test("a suite runs until it has passed with today's inputs, and the core always runs", () => {
  const { commit, run } = repository();
  expect(run()).toBe("0, a passed, b passed, core passed");
  commit({ "a/source": "wrong" });
  expect(run()).toBe("1, a FAILED, b remembered, core passed");
  expect(run("list")).toBe("0, a due, b remembered");
  commit({ "a/source": "mended", "test/support/program.py": "# A helper of b runs this." });
  expect(run("list")).toBe("0, a due, b due");
});

test("a suite that fails by a change outside its inputs is forgotten", () => {
  const { commit, run } = repository();
  expect(run("suite", "b")).toBe("0, b passed");
  commit({ "server/main.ts": "// wrong" });
  expect(run("list")).toBe("0, a due, b remembered");
  expect(run("all")).toBe("1, a FAILED, b FAILED, core passed");
  expect(run("list")).toBe("0, a due, b due");
});

test("a run tests the last commit, and a mend that is not committed does not count", () => {
  const { write, commit, run } = repository();
  commit({ "a/source": "wrong" });
  write({ "a/source": "mended" });
  expect(run("suite", "a")).toBe("1, a FAILED");
});

test("a run with a variable that a suite reads does not stand for a run without it", () => {
  const { run, variables } = repository();
  variables["ROUNDS"] = "0";
  expect(run("suite", "a", "b")).toBe("0, a passed, b passed");
  variables["ROUNDS"] = "";
  expect(run("list")).toBe("0, a remembered, b due");
});

test("an unknown suite or mode is refused", () => {
  const { run } = repository();
  expect([run("suite", "c"), run("suite"), run("2/6")]).toEqual(["64", "64", "64"]);
});
