/** The processes of a run: nemcon's servers and the benchmark's own processes. All of them end with the run. */

import { spawn, type ChildProcess } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { NemconError } from "../../runtime/errors/index.ts";
import { BenchCaller, type WorkerRole } from "./calls.ts";
import { profiling } from "./profile.ts";

export interface StartedServer {
  readonly name: string;
  readonly pid: number;
  readonly address: string;
}

export interface StartedWorker {
  readonly name: string;
  readonly pid: number;
  call<R>(method: string, argument: unknown): Promise<R>;
}

const LAST_WORDS = 5;
/** How long a process may take to stop before it is killed, in milliseconds. */
const STOP_MS = 5_000;
/** The script is next to this file, both in the sources and in the package. */
const worker = fileURLToPath(new URL(import.meta.url.endsWith(".ts") ? "./worker.ts" : "./worker.js", import.meta.url));

/** Without the environment variables of nemcon and OpenTelemetry, so that servers have their default settings. */
const environment = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(NEMCON|OTEL)_/.test(name)));

/** The beginnings of command lines. */
interface Commands {
  readonly nemcon: readonly string[];
  /** Node with the options that servers run with. */
  readonly serverNode: readonly string[];
}

export class Processes {
  private readonly directory: string;
  private readonly commands: Commands;
  private readonly profiles: string | null;
  private readonly children = new Set<ChildProcess>();
  private readonly dismissed = new Set<ChildProcess>();
  private stopping = false;
  /** Rejects when a process ends before it was told to. */
  readonly lost: Promise<never>;
  private lose: (error: NemconError) => void = () => undefined;

  /**
   * @param profiles the directory where each process writes its CPU profile when it ends; null: no profiles are written
   */
  constructor(directory: string, commands: Commands, profiles: string | null = null) {
    this.directory = directory;
    this.commands = commands;
    this.profiles = profiles;
    this.lost = new Promise((_resolve, reject) => (this.lose = reject));
    // Prevents an unhandled rejection where no code waits for this promise.
    this.lost.catch(() => undefined);
  }

  /**
   * Starts one of nemcon's servers with default settings, and waits until it is ready. @throws NemconError if it ends
   * before that
   *
   * @param more variables for its environment
   */
  async server(
    directory: string,
    name: string,
    args: readonly string[],
    more: Readonly<Record<string, string>> = {},
  ): Promise<StartedServer> {
    const [program = "", ...words] = this.commands.nemcon;
    const child = this.start(
      logFile(directory, name),
      program,
      [...this.profiling(name), ...words, ...args, "--node", name, "--json", "--stop-with-stdin"],
      "pipe",
      more,
    );
    const address = await new Promise<string>((resolve, reject) => {
      if (child.stdout !== null)
        createInterface({ input: child.stdout }).on("line", (line) => {
          if (line.startsWith('{"ready":true')) resolve((JSON.parse(line) as { address: string }).address);
        });
      child.once("error", reject);
      void this.lost.catch(reject);
    });
    return { name, pid: child.pid ?? 0, address };
  }

  /** Starts one of the benchmark's own processes: a server with the same Node options as nemcon's, or a client. */
  worker(name: string, role: WorkerRole): StartedWorker {
    const [program = "", ...flags] = role === "fan-out" ? this.commands.serverNode : [process.execPath];
    const child = this.start(
      logFile(this.directory, name),
      program,
      [...this.profiling(name), ...flags, worker, role],
      "ipc",
    );
    const caller = new BenchCaller(name, child);
    return { name, pid: child.pid ?? 0, call: (method, argument) => caller.call(method, argument) };
  }

  private profiling(name: string): string[] {
    return this.profiles === null ? [] : profiling(this.profiles, name);
  }

  /** Ends all processes. */
  async stop(): Promise<void> {
    this.stopping = true;
    await this.end([...this.children]);
  }

  /** Ends some processes, while the run goes on. */
  dismiss(pids: readonly number[]): Promise<void> {
    return this.end([...this.children].filter(({ pid = 0 }) => pids.includes(pid)));
  }

  private async end(children: readonly ChildProcess[]): Promise<void> {
    await Promise.all(
      children.map(async (child) => {
        this.dismissed.add(child);
        const gone = new Promise<void>((resolve) => child.once("exit", () => resolve()));
        if (!this.children.has(child)) return;
        if (child.connected) child.disconnect();
        child.stdin?.end();
        const bound = setTimeout(() => child.kill("SIGKILL"), STOP_MS);
        await gone;
        clearTimeout(bound);
      }),
    );
  }

  private start(
    log: string,
    program: string,
    args: readonly string[],
    kind: "pipe" | "ipc",
    more: Readonly<Record<string, string>> = {},
  ): ChildProcess {
    if (this.stopping) throw new NemconError("SHUTTING_DOWN", "The bench stops.");
    const descriptor = openSync(log, "a");
    const child = spawn(program, args, {
      stdio: kind === "ipc" ? ["ignore", "ignore", descriptor, "ipc"] : ["pipe", "pipe", descriptor],
      serialization: "advanced",
      env: { ...environment, ...more },
      // In a process group of its own: Ctrl-C in the terminal then reaches only the benchmark, which ends the others in
      // order.
      detached: true,
    });
    closeSync(descriptor);
    this.children.add(child);
    child.once("exit", (code, signal) => {
      this.children.delete(child);
      if (!this.dismissed.delete(child)) this.lose(ended(log, signal ?? `exit ${code}`));
    });
    return child;
  }
}

function ended(log: string, how: string): NemconError {
  const words = readFileSync(log, "utf8").trim().split("\n").slice(-LAST_WORDS).join(" ");
  return new NemconError("INTERNAL", `${basename(log, ".log")} ended in the middle (${how}): ${words}`);
}

function logFile(directory: string, name: string): string {
  return join(directory, `${name}.log`);
}
