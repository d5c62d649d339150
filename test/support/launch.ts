/** Starts `nemcon` as a child process, and collects what it prints. */

import { spawn, type ChildProcessWithoutNullStreams, type SpawnOptionsWithoutStdio } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { main } from "./command.ts";

export interface Finished {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Running {
  readonly child: ChildProcessWithoutNullStreams;
  readonly finished: Promise<Finished>;
  /** What it has printed so far. `both` has the two streams in the order of their arrival. */
  readonly printed: Readonly<Record<"stdout" | "stderr" | "both", string>>;
  /** The next line of stdout; throws where the child ends instead. */
  readonly line: () => Promise<string>;
}

/** @param command the file that is run as `nemcon` */
export function launch(args: readonly string[], options: SpawnOptionsWithoutStdio = {}, command = main): Running {
  const child = spawn(process.execPath, [command, ...args], options);
  const printed = { stdout: "", stderr: "", both: "" };
  for (const stream of ["stdout", "stderr"] as const)
    child[stream].setEncoding("utf8").on("data", (text: string) => {
      printed[stream] += text;
      printed.both += text;
    });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const finished = once(child, "close").then(([code, signal]): Finished => ({
    code,
    signal,
    stdout: printed.stdout,
    stderr: printed.stderr,
  }));
  const line = async (): Promise<string> => {
    const next = await lines.next();
    if (next.done === true) throw new Error(`nemcon ${args.join(" ")} ended: ${(await finished).stderr}`);
    return next.value;
  };
  return { child, finished, printed, line };
}
