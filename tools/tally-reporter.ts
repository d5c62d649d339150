/**
 * Prints first how many test files run, and in which tier. As its last line it prints `N passed, N failed`, for programs
 * that read only one line. From CI on, the slowest files come before that line.
 * With TIMES=FILE it writes the seconds that each test file took into FILE, the longest first.
 */
import { writeFileSync } from "node:fs";
import type { Reporter, TestModule, TestSpecification } from "vitest/node";
import { tierOf } from "./tiers.ts";

const SLOWEST_FILES = 20;

export default class TallyReporter implements Reporter {
  onTestRunStart(files: readonly TestSpecification[]): void {
    const tier = tierOf(process.env);
    const more = tier === "quick" ? "; CI=true runs more" : "";
    process.stdout.write(`${files.length} ${files.length === 1 ? "file" : "files"} to run, tier ${tier}${more}.\n`);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly unknown[]): void {
    const count = { passed: 0, failed: unhandled.length, skipped: 0, pending: 0 };
    for (const module of modules) {
      // A file that fails to load has no tests to count, so that the error must be counted here.
      if (module.errors().length > 0) count.failed += 1;
      for (const test of module.children.allTests()) count[test.result().state] += 1;
    }
    const times = timesOf(modules);
    if (tierOf(process.env) !== "quick" && times.length > 1)
      process.stdout.write(`The slowest files, in seconds:\n${times.slice(0, SLOWEST_FILES).join("")}`);
    const { TIMES } = process.env;
    if (TIMES !== undefined && TIMES !== "") writeFileSync(TIMES, times.join(""));
    const failed = count.failed + count.pending;
    const skipped = count.skipped > 0 ? `, ${count.skipped} skipped` : "";
    process.once("exit", () => process.stdout.write(`\n${count.passed} passed, ${failed} failed${skipped}\n`));
  }
}

/** A line for each file: the seconds of its imports, hooks and tests, a tab, and its path. */
function timesOf(modules: readonly TestModule[]): string[] {
  return modules
    .map((module) => {
      const { collectDuration, duration } = module.diagnostic();
      return { file: module.relativeModuleId, seconds: (collectDuration + duration) / 1_000 };
    })
    .toSorted((a, b) => b.seconds - a.seconds)
    .map(({ file, seconds }) => `${seconds.toFixed(1)}\t${file}\n`);
}
