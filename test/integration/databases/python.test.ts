/** Runs python/run-tests while this file loads, and reports each of pytest's results as a test. pytest reads TIER itself. */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DOMParser } from "linkedom";
import { afterAll, describe, expect, test } from "vitest";
import { freshDirectory } from "../../cli/nemcon.ts";
import { isMissing } from "../../support/database-servers.ts";
import { runIn } from "../../support/orms.ts";

/** Vitest has no time limit for loading a file, so pytest ends a test that hangs. */
const END_HUNG_TEST = ["-o", "faulthandler_timeout=300", "-o", "faulthandler_exit_on_timeout=true"];

async function runPytest() {
  const report = join(freshDirectory(afterAll), "report.xml");
  const command = [
    "bash",
    "python/run-tests",
    "--quiet",
    "--maxfail=10",
    `--junitxml=${report}`,
    ...END_HUNG_TEST,
  ] as const;
  const failure = await runIn(join(import.meta.dirname, "../../.."), command).catch(String);
  const xml = existsSync(report) ? readFileSync(report, "utf8") : "<testsuites/>";
  return { failure, cases: [...new DOMParser().parseFromString(xml, "text/xml").querySelectorAll("testcase")] };
}

const run = isMissing("postgres") ? null : await runPytest();

describe.skipIf(run === null)("bash python/run-tests", () => {
  test("finds tests, and runs to its end", () => {
    expect(run?.failure).toBeUndefined();
    expect(run?.cases.length).toBeGreaterThan(0);
  });

  for (const each of run?.cases ?? [])
    test(`${each.getAttribute("classname").replace(".", "/")}.py::${each.getAttribute("name")}`, ({ skip }) => {
      skip(each.querySelector("skipped") !== null);
      expect(each.querySelector("failure, error")?.textContent).toBeUndefined();
    });
});
