/**
 * Prints each failure when it happens, with the command that repeats it. Vitest keeps the errors until the end of the run.
 * A run with several failed files ends with one command for all of them.
 */
import { stripVTControlCharacters } from "node:util";
import type { Reporter, TestCase, TestModule, TestSuite } from "vitest/node";
import { tierOf } from "./tiers.ts";

type Errors = ReturnType<TestModule["errors"]>;

/** Vitest's own report has the whole text. */
const MOST_LINES = 40;

function commandFor(files: Iterable<string>): string {
  const { SEED } = process.env;
  const seed = SEED === undefined ? "" : ` SEED=${SEED}`;
  return `TIER=${tierOf(process.env)}${seed} npx vitest run ${[...files].join(" ")}`;
}

export default class FailureReporter implements Reporter {
  readonly #failedFiles = new Set<string>();

  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result();
    if (state === "failed") this.#print(test.module, test.fullName, errors);
  }

  onTestSuiteResult(suite: TestSuite): void {
    this.#print(suite.module, suite.fullName, suite.errors());
  }

  /** A file's own errors are those of its imports and its outer hooks. */
  onTestModuleEnd(module: TestModule): void {
    this.#print(module, "outside its tests", module.errors());
  }

  onTestRunEnd(): void {
    if (this.#failedFiles.size > 1)
      process.stdout.write(`To repeat the failed files: ${commandFor(this.#failedFiles)}\n`);
  }

  #print({ relativeModuleId: file }: TestModule, name: string, [error]: Readonly<Errors>): void {
    if (error === undefined) return;
    this.#failedFiles.add(file);
    const diff = typeof error["diff"] === "string" ? error["diff"] : "";
    const text = stripVTControlCharacters(`${error.stack ?? error.message}\n${diff}`);
    const lines = text
      .split("\n")
      .filter((line) => line.trim() !== "" && !/^\s+at .*(node_modules|node:|<anonymous>\))/.test(line));
    const report = [`FAILED ${file} > ${name}`, ...lines.slice(0, MOST_LINES), `To repeat it: ${commandFor([file])}`];
    process.stdout.write(`${report.join("\n  ")}\n`);
  }
}
