/**
 * Names each test file that runs for long, with its open tests. Vitest says nothing of a file until
 * it has ended, so that the log of a run that was cut off would not show what had hung.
 */
import type { Reporter, TestCase, TestModule } from "vitest/node";

const MINUTE_MS = 60_000;

interface Progress {
  readonly timer: NodeJS.Timeout;
  readonly open: Set<string>;
}

export default class OverdueReporter implements Reporter {
  readonly #files = new Map<string, Progress>();
  readonly #everyMinutes: number;

  constructor({ everyMinutes }: { readonly everyMinutes: number }) {
    this.#everyMinutes = everyMinutes;
  }

  onTestModuleQueued({ moduleId, relativeModuleId }: TestModule): void {
    const open = new Set<string>();
    let minutes = 0;
    const report = (): void => {
      minutes += this.#everyMinutes;
      const lines = Array.from(open, (name) => `  running: ${name}\n`);
      process.stdout.write(`${relativeModuleId} has run for ${minutes} minutes.\n${lines.join("")}`);
    };
    this.#files.set(moduleId, { timer: setInterval(report, this.#everyMinutes * MINUTE_MS).unref(), open });
  }

  onTestCaseReady({ module, fullName }: TestCase): void {
    this.#files.get(module.moduleId)?.open.add(fullName);
  }

  onTestCaseResult({ module, fullName }: TestCase): void {
    this.#files.get(module.moduleId)?.open.delete(fullName);
  }

  onTestModuleEnd({ moduleId }: TestModule): void {
    clearInterval(this.#files.get(moduleId)?.timer);
    this.#files.delete(moduleId);
  }
}
