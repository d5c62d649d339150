/** What every command receives: its output, its exit code, and the signal to stop. */

import type { Command } from "commander";
import { exit } from "../runtime/base/errors/index.ts";
import type { Output } from "./output.ts";

const stopSignals = ["SIGINT", "SIGTERM"] as const;
const SIGNAL_EXIT = { SIGINT: 130, SIGTERM: 143 } as const;
/** Signals that are passed on to a command which nemcon runs. Without a listener, SIGUSR1 would start Node's debugger. */
const passedSignals = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
const workerSignals = ["SIGTTIN", "SIGTTOU", "SIGWINCH"] as const;

export class Shell {
  readonly output: Output;
  /** An `ExitCode`, or that of a command which nemcon has run. */
  exitCode: number = exit.done;
  /** The arguments as they were given, without the program's name. */
  commandLine: readonly string[] = [];
  private readonly signals: NodeJS.EventEmitter;
  private stop: AbortController | null = null;

  /** @param signals where the process's signals arrive */
  constructor(output: Output, signals: NodeJS.EventEmitter = process) {
    this.output = output;
    this.signals = signals;
  }

  /**
   * Aborts at the first Ctrl-C or SIGTERM, so that the command can stop cleanly; the second one ends the process at
   * once. A command that never reads this property is ended by the first one.
   */
  get signal(): AbortSignal {
    if (this.stop !== null) return this.stop.signal;
    const stop = new AbortController();
    this.stop = stop;
    for (const name of stopSignals) {
      this.signals.on(name, () => {
        if (stop.signal.aborted) process.exit(SIGNAL_EXIT[name]);
        stop.abort();
      });
    }
    whenLeftByNpm(() => stop.abort());
    return stop.signal;
  }

  /** Calls `take` for each signal, which then does not end this process. In place of `signal`. */
  onSignal(take: (name: (typeof passedSignals)[number]) => void): void {
    for (const name of passedSignals) this.signals.on(name, () => take(name));
    whenLeftByNpm(() => take("SIGTERM"));
  }

  /** Calls `take` for the signals by which servers such as gunicorn and Puma change their workers. Not for a terminal, which sends them too. */
  onWorkerSignal(take: (name: NodeJS.Signals) => void): void {
    for (const name of workerSignals) this.signals.on(name, () => take(name));
  }
}

const PARENT_MS = 500;

/**
 * npm and npx end at SIGTERM without passing it on, so a command that they started stops when its parent process is
 * gone.
 */
function whenLeftByNpm(run: () => void): void {
  if (process.env["npm_command"] === undefined) return;
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    run();
  }, PARENT_MS);
  timer.unref();
}

/** Builds the whole command line anew. Only the named command gets its options and subcommands. */
export type ProgramFor = (name: string | undefined) => Promise<Command>;

/** Adds the options, the examples and the action of a command. */
export type Define = (command: Command, shell: Shell, programFor: ProgramFor) => void;

/** One example under --help. */
export type Example = readonly [command: string, explanation: string];

/** Adds examples to a command's help. */
export function withExamples(command: Command, examples: readonly Example[]): Command {
  return command.addHelpText("after", () => {
    const width = (command.configureOutput().getOutHelpWidth?.() ?? 80) - "  # ".length;
    const comment = (text: string): string => command.createHelp().boxWrap(text, width).replaceAll(/^/gm, "  # ");
    // A command stays on one line, so that it can be pasted.
    const lines = examples.map(([line, explanation]) => `${comment(explanation)}\n  $ ${line}`);
    return `\nExamples:\n${lines.join("\n")}`;
  });
}

/** Adds --json, which every command has. */
export function withJson(command: Command): Command {
  return command.option("--json", "machine-readable output on stdout");
}
