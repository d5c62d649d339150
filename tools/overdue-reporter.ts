/**
 * Names each test file that runs for long, with its open tests and its failures so far. Vitest says nothing of a file until
 * it has ended, so that the log of a run that was cut off would not show what had hung.
 */
import type { Reporter, TestCase, TestModule } from "vitest/node";

const MINUTE_MS = 60_000;

interface Progress {
  readonly timer: NodeJS.Timeout;
  readonly open: Set<string>;
  readonly failures: string[];
}

export default class OverdueReporter implements Reporter {
  readonly #files = new Map<string, Progress>();
  readonly #everyMinutes: number;

  constructor({ everyMinutes }: { readonly everyMinutes: number }) {
    this.#everyMinutes = everyMinutes;
  }

  onTestModuleQueued({ moduleId, relativeModuleId }: TestModule): void {
    const open = new Set<string>();
    const failures: string[] = [];
    let minutes = 0;
    const report = (): void => {
      minutes += this.#everyMinutes;
      const lines = [...failures, ...open.values().map((name) => `running: ${name}`)].map((line) => `  ${line}\n`);
      process.stdout.write(`${relativeModuleId} has run for ${minutes} minutes.\n${lines.join("")}`);
    };
    this.#files.set(moduleId, { timer: setInterval(report, this.#everyMinutes * MINUTE_MS).unref(), open, failures });
  }

  onTestCaseReady({ module, fullName }: TestCase): void {
    this.#files.get(module.moduleId)?.open.add(fullName);
  }

  onTestCaseResult(test: TestCase): void {
    const progress = this.#files.get(test.module.moduleId);
    progress?.open.delete(test.fullName);
    const { state, errors } = test.result();
    if (state === "failed") progress?.failures.push(`failed: ${test.fullName}: ${errors[0]?.message.split("\n")[0]}`);
  }

  onTestModuleEnd({ moduleId }: TestModule): void {
    clearInterval(this.#files.get(moduleId)?.timer);
    this.#files.delete(moduleId);
  }
}
