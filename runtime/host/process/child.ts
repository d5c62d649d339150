/** A command that runs beside nemcon: its signals, its exit code, and what it has started. */

import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { NemconError } from "../../base/errors/index.ts";
import { catches, listProcesses, withDescendants, type ProcessEntry } from "./table.ts";

/** A shell's exit code for a command that a signal has ended, less the signal's number. */
const BY_SIGNAL = 128;
const POLL_MS = 50;

export class Child {
  /** Its exit code. @throws NemconError USAGE if it can't be started */
  readonly ended: Promise<number>;
  private readonly child: ChildProcess;
  /**
   * Whether it has a process group of its own, which `kill` signals. On a terminal it has not: it could not read
   * from there, and Ctrl-C reaches both. Then signals go to the processes that it and its children have started.
   */
  readonly isGroup: boolean;
  /** The command's processes at the last `passToApplication`. Without a group, nothing else identifies its orphans. */
  private known: readonly ProcessEntry[] = [];
  /** The processes that were asked to stop. Many servers take a second request as an order to drop their work. */
  private readonly stopping = new Set<number>();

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

  /** Passes a signal that nemcon has received to all of the command's processes. */
  pass(signal: NodeJS.Signals): void {
    // The terminal has sent these to both.
    if (this.isGroup || !isKeyboardSignal(signal)) this.kill(signal);
  }

  /**
   * Passes a signal to the command's own process, as a supervisor does: a server stops or reloads its workers itself.
   * SIGINT and SIGQUIT go to all processes, since launchers such as `go run` count on a terminal to do that.
   */
  passToApplication(signal: NodeJS.Signals): void {
    const all = listProcesses();
    const main = all.filter(({ pid }) => pid === this.child.pid);
    if (main.length > 0 && signal === "SIGQUIT" && this.isGroup) {
      for (const entry of all)
        if (this.owns(entry) && !isBystander(entry, all, signal)) signalIfAlive(entry.pid, signal);
      return;
    }
    if (main.length === 0 || isKeyboardSignal(signal)) return this.pass(signal);
    this.known = withDescendants(main, all, () => true);
    this.signalThroughShells(main, all, signal);
  }

  /**
   * For a command that has ended after `passToApplication`. A launcher such as npm ends before its application, so each
   * orphan gets SIGTERM, and its own children get theirs only if they outlive it.
   *
   * @param waitMs how long to wait for the orphans to end
   */
  async stopOrphans(waitMs: number): Promise<void> {
    if (this.known.length === 0) return;
    const deadlineMs = performance.now() + waitMs;
    for (;;) {
      const all = listProcesses();
      const left = all.filter((entry) => this.owns(entry));
      const orphans = left.filter(({ parent }) => !left.some(({ pid }) => pid === parent));
      const unasked = orphans.filter(({ pid }) => !this.stopping.has(pid));
      this.signalThroughShells(unasked, all, "SIGTERM");
      if (left.length === 0 || performance.now() >= deadlineMs) return;
      await sleep(POLL_MS);
    }
  }

  private owns({ pid, group }: ProcessEntry): boolean {
    if (this.isGroup) return group === this.child.pid;
    return this.known.some((entry) => entry.pid === pid && entry.group === group);
  }

  /** A shell passes no signal on, and runs its traps only after its command has ended. */
  private signalThroughShells(
    roots: readonly ProcessEntry[],
    all: readonly ProcessEntry[],
    signal: NodeJS.Signals,
  ): void {
    for (const entry of withDescendants(roots, all, ({ isShell }) => isShell)) {
      if (signal === "SIGTERM") this.stopping.add(entry.pid);
      if (signal === "SIGTERM" || !isBystander(entry, all, signal)) signalIfAlive(entry.pid, signal);
    }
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
    signalIfAlive(-pid, signal);
  }
}

/** Whether it is a shell that waits for its command and has no trap. A signal for a reload or a thread dump would end it. */
function isBystander(entry: ProcessEntry, all: readonly ProcessEntry[], signal: NodeJS.Signals): boolean {
  return entry.isShell && all.some(({ parent }) => parent === entry.pid) && !catches(entry, signal);
}

function isKeyboardSignal(signal: NodeJS.Signals): boolean {
  return signal === "SIGINT" || signal === "SIGQUIT";
}

/** @param pid negative: a process group */
function signalIfAlive(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // It has ended.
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
