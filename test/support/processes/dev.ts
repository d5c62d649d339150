/** `nemcon dev` as a process of its own, told and asked over its standard streams. */

import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeFolder } from "../../../tools/clean-up.ts";
import { eventually } from "./processes.ts";
import { launch } from "../launch.ts";
import { main, shortLog } from "../command.ts";

export { main };

/** Its first line of stdout. */
export interface Ready {
  readonly ready: true;
  readonly directory: string;
  /** The first coordinator's URL. */
  readonly gateway: string;
  /** The page's URL; not with --once. */
  readonly page?: string;
  readonly coordinators: readonly string[];
  readonly participants: readonly { readonly name: string; readonly address: string; readonly database: string }[];
  readonly acceptors: readonly string[];
  readonly pids: Readonly<Record<string, number>>;
}

export interface Dev {
  readonly child: ChildProcessWithoutNullStreams;
  /** Its exit code. */
  readonly ended: Promise<number | null>;
  readonly stderr: () => string;
  /** The next line of stdout. */
  readonly line: <T>() => Promise<T>;
  /** Waits until stderr has the words. */
  readonly says: (words: string) => Promise<void>;
}

/** Starts it, with a small and short demonstration. `command`: the file that is run as `nemcon`. */
export function dev(args: readonly string[], command = main, environment: NodeJS.ProcessEnv = {}): Dev {
  // Without --directory it keeps its data in one of the two folders that are set to this one.
  const state = mkdtempSync(join(tmpdir(), "nemcon-state-"));
  const env = { ...process.env, ...shortLog, XDG_STATE_HOME: state, TMPDIR: state, ...environment };
  const small = ["dev", "--json", "--customers", "200", "--seconds", "1"];
  const { child, finished, printed, line } = launch([...small, ...args], { env }, command);
  child.once("close", () => removeFolder(state));
  return {
    child,
    ended: finished.then(({ code }) => code),
    stderr: () => printed.stderr,
    line: async <T>(): Promise<T> => JSON.parse(await line()) as T,
    says: (words) =>
      eventually(
        () => `it says ${words}, not ${printed.stderr}`,
        () => Promise.resolve(printed.stderr.includes(words)),
      ),
  };
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
