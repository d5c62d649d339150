/** Runs linearizable/, which gives a history to porcupine, a linearizability checker that knows nothing of nemcon. */

import { execFile, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { inCi } from "../../support/counts.ts";
import { runIn } from "../../support/orms.ts";
import type { Operation } from "./history.ts";

export const isGoMissing = !inCi && spawnSync("go", ["version"]).status !== 0;

/** An object whose operations are not linearizable. */
export interface Violation {
  readonly model: Operation["model"];
  readonly object: string;
  readonly unexplained: Operation;
}

export type Checker = (history: readonly Operation[]) => Promise<Violation[]>;

/** Builds the program, which is removed with the test. */
export async function porcupine(): Promise<Checker> {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-porcupine-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const program = join(directory, "linearizable");
  await runIn(join(import.meta.dirname, "linearizable"), ["go", "build", "-buildvcs=false", "-o", program, "."]);
  const over = new AbortController();
  onTestFinished(() => over.abort());
  return async (history) => {
    const running = promisify(execFile)(program, { signal: over.signal, maxBuffer: Number.POSITIVE_INFINITY });
    running.child.stdin?.on("error", () => undefined).end(JSON.stringify(history));
    return JSON.parse((await running).stdout) as Violation[];
  };
}
