/** A command that runs beside nemcon: its signals, its exit code, and what it has started. */

import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { constants } from "node:os";
import { NemconError } from "../errors/index.ts";

/** A shell's exit code for a command that a signal has ended, less the signal's number. */
const BY_SIGNAL = 128;

export class Child {
  /** Its exit code. @throws NemconError USAGE if it can't be started */
  readonly ended: Promise<number>;
  private readonly child: ChildProcess;
  /**
   * Whether it has a process group of its own, whose processes get each signal. On a terminal it has not: it could not read
   * from there, and Ctrl-C reaches both. Then signals go to the processes that it and its children have started.
   */
  readonly isGroup: boolean;

  /** @param environment variables that it gets beside those of this process */
  constructor(program: string, args: readonly string[], environment: Readonly<Record<string, string>>) {
    const { stdin, stdout, stderr } = process;
    const isOnTerminal = [stdin, stdout, stderr].some(({ isTTY }) => isTTY);
    this.isGroup = !isOnTerminal && process.platform !== "win32";
    // The shell starts first: this process may be killed as soon as the command runs.
    const watch = watchCommand(this.isGroup);
    const env = { ...process.env, ...environment, ...watch.environment };
    this.child = spawn(program, args, { stdio: "inherit", detached: this.isGroup, env });
    if (this.child.pid === undefined) watch.cancel();
    else watch.started(this.child.pid);
    this.child.once("exit", watch.cancel);
    this.ended = new Promise((resolve, reject) => {
      this.child.once("error", (cause) =>
        reject(new NemconError("USAGE", `${program} can't be started: ${cause.message}.`, { cause })),
      );
      this.child.once("exit", (exitCode, signal) => resolve(signal === null ? (exitCode ?? 0) : codeOf(signal)));
    });
  }

  /** Passes a signal on that nemcon has received. */
  pass(signal: NodeJS.Signals): void {
    // The terminal has sent these to both.
    if (this.isGroup || (signal !== "SIGINT" && signal !== "SIGQUIT")) this.kill(signal);
  }

  kill(signal: NodeJS.Signals): void {
    const { pid } = this.child;
    if (pid === undefined) return;
    if (!this.isGroup) {
      const { error } = spawnSync("sh", ["-c", SIGNAL_TREE, signal.slice("SIG".length), String(pid)], {
        stdio: "ignore",
      });
      if (error !== undefined) this.child.kill(signal);
      return;
    }
    try {
      process.kill(-pid, signal);
    } catch {
      // All of them have ended.
    }
  }
}

export function codeOf(signal: NodeJS.Signals): number {
  return BY_SIGNAL + constants.signals[signal];
}

/** For a shell: sends the signal $0 to the processes or groups (negative) in its arguments, and to all that those have started, if there is `ps`. */
const SIGNAL_TREE = `
  all=$(ps -A -o pid= -o ppid=)
  tree() {
    printf '%s\\n' "$1"
    printf '%s\\n' "$all" | while read -r pid parent; do [ "$parent" != "$1" ] || tree "$pid"; done
  }
  kill -s "$0" -- $(for root; do tree "$root"; done)`;

/**
 * Sends a signal when this process has ended, however it ends.
 *
 * @param pid the process that gets it, with all that it has started; negative: a process group
 * @returns a function that makes it not happen
 */
export function signalAtTheEnd(signal: "CONT", pid: number): () => void {
  const shell = startShell(`read -r _; ${SIGNAL_TREE}`, [signal, String(pid)]);
  return () => void shell?.kill("SIGKILL");
}

/** The variable by which a command is found whose process id was not told in time. */
const MARK = "STARTED_BY_NEMCON";

/**
 * For a shell: reads a process id, and signals that process at the end of the input. If the input ends without an id, the
 * processes get the signal that have $1 in their environment, which only Linux shows. The shell waits a second before it
 * looks, since a program that is being loaded shows no environment.
 */
const WATCH_COMMAND = `
  if read -r target; then read -r _
  else sleep 1; target=$(grep -lF "$1" /proc/[0-9]*/environ | cut -d / -f 3)
  fi
  set -- $target
  ${SIGNAL_TREE}`;

/** Sends SIGTERM to a command when this process has ended. To be called before the command starts with `environment`. */
function watchCommand(isGroup: boolean) {
  const id = randomUUID();
  const shell = startShell(WATCH_COMMAND, ["TERM", `${MARK}=${id}`]);
  return {
    environment: { [MARK]: id },
    started: (pid: number): void => void shell?.stdin?.write(`${isGroup ? -pid : pid}\n`),
    cancel: (): void => void shell?.kill("SIGKILL"),
  };
}

/** Starts a shell that outlives this process. No code of this process runs after a SIGKILL, but the shell's input ends. */
function startShell(script: string, args: readonly string[]): ChildProcess | null {
  if (process.platform === "win32") return null;
  const shell = spawn("sh", ["-c", script, ...args], { stdio: ["pipe", "ignore", "ignore"], detached: true });
  // A container may have no shell.
  shell.once("error", () => undefined);
  if (shell.pid === undefined) return null;
  shell.stdin.on("error", () => undefined);
  shell.unref();
  return shell;
}
