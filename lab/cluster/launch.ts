/** Starts one of nemcon's servers as a child process, which ends with this one. */

import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { createInterface } from "node:readline";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { commandFile, serverNode, sharedCompileCache } from "../../runtime/host/process/index.ts";

export interface Launch {
  readonly name: string;
  readonly args: readonly string[];
  /** Options of Node, beside those that all servers have. */
  readonly nodeFlags?: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /** Gets each line that the server prints. */
  readonly onLine: (line: string) => void;
  /** Where these lines go, for the error of a failed start. */
  readonly logFile: string;
}

export interface Launched {
  readonly child: ChildProcessWithoutNullStreams;
  /** Its address, when it serves. Rejects with a NemconError if it ends before that. */
  readonly ready: Promise<string>;
  /** The error with which it has ended by itself; null: there is none. */
  readonly fatal: () => NemconError | null;
}

const LAST_WORDS = 20;

export function launch({ name, args, nodeFlags = [], environment, onLine, logFile }: Launch): Launched {
  const [node, ...flags] = serverNode;
  const child = spawn(node, [...nodeFlags, ...flags, commandFile, ...args, "--json", "--stop-with-stdin"], {
    env: { ...environment, ...sharedCompileCache() },
    // In a process group of its own, so that Ctrl-C on the terminal reaches only this process, which then stops all
    // servers in order.
    detached: true,
  });
  const lastWords: string[] = [];
  const fatal = (): NemconError | null => fatalIn(lastWords, name);
  const ready = new Promise<string>((resolve, reject) => {
    for (const input of [child.stdout, child.stderr])
      createInterface({ input }).on("line", (line) => {
        onLine(line);
        if (line.startsWith('{"ready":true')) resolve((JSON.parse(line) as { address: string }).address);
        else if (lastWords.push(line) > LAST_WORDS) lastWords.shift();
      });
    child.once("error", reject);
    child.once("close", (code, signal) => {
      const message = `${name} ended before it served (${describeExit(code, signal)}): ${lastWords.join(" ")}. Its log: ${logFile}`;
      reject(fatal() ?? new NemconError("INTERNAL", message));
    });
  });
  return { child, ready, fatal };
}

/** How a process has ended. */
export function describeExit(code: number | null, signal: NodeJS.Signals | null): string {
  return signal ?? `exit ${code}`;
}

/** The error with which a server has ended by itself, from its output; null: there is none. */
function fatalIn(lines: readonly string[], name: string): NemconError | null {
  const line = lines.findLast((each) => /^\{("level":"fatal"|"error":).*\}$/.test(each));
  if (line === undefined) return null;
  const said = JSON.parse(line) as { reason?: string; msg?: string; error?: { reason: string; message: string } };
  const { reason, message } = said.error ?? { reason: said.reason, message: said.msg };
  return reason === undefined ? null : NemconError.fromWire(reason, `${name}: ${message}`);
}
