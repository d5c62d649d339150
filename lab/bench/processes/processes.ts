/** The processes of a run: nemcon's servers, the benchmark's own processes, and other programs. All of them end with the run. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, closeSync, openSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { basename, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { serverNode, sharedCompileCache } from "../../../runtime/host/process/index.ts";
import { describeExit, launch } from "../../cluster/index.ts";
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

export interface ProgramOptions {
  /** Further variables for its environment. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Default: the directory of the run. */
  readonly directory?: string;
}

const LAST_WORDS = 12;
const POLL_MS = 50;
/** Ends the program's process group when its input closes, which also happens if the benchmark is killed. */
const WITH_WATCHER = 'exec 3<&0; (read -r _ <&3; kill -TERM 0) >/dev/null 2>&1 & exec "$@" </dev/null 3<&-';
/** How long a process may take to stop before it is killed, in milliseconds. */
const STOP_MS = 5_000;
/** The script is in the folder above, both in the sources and in the package. */
const worker = fileURLToPath(
  new URL(import.meta.url.endsWith(".ts") ? "../worker.ts" : "../worker.js", import.meta.url),
);

/** Without the environment variables of nemcon and OpenTelemetry, so that servers have their default settings. */
const environment = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(NEMCON|OTEL)_/.test(name)));

export class Processes {
  private readonly directory: string;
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
  constructor(directory: string, profiles: string | null = null) {
    this.directory = directory;
    this.profiles = profiles;
    this.lost = new Promise((_resolve, reject) => (this.lose = reject));
    // Prevents an unhandled rejection where no code waits for this promise.
    this.lost.catch(() => undefined);
  }

  /** Starts one of nemcon's servers, and waits until it is ready. @throws NemconError if it ends before that */
  async server(name: string, args: readonly string[]): Promise<StartedServer> {
    this.checkRuns();
    const log = logFile(this.directory, name);
    const { child, ready } = launch({
      name,
      args,
      nodeFlags: this.profiling(name),
      environment,
      onLine: (line) => appendFileSync(log, `${line}\n`),
      logFile: log,
    });
    this.watch(child, log);
    const address = await Promise.race([ready, this.lost]);
    return { name, pid: child.pid ?? 0, address };
  }

  /** Starts any program, and waits until these ports of the loopback address take connections. @returns its id */
  async program(
    name: string,
    command: readonly string[],
    ports: readonly number[],
    options: ProgramOptions = {},
  ): Promise<number> {
    const child = this.spawn(name, command, options);
    for (const port of ports)
      while (!(await isListening(port))) {
        this.checkRuns();
        await Promise.race([pause(POLL_MS), this.lost]);
      }
    return child.pid ?? 0;
  }

  /** Runs a program to its end. @throws NemconError if it fails */
  async command(name: string, command: readonly string[], options: ProgramOptions = {}): Promise<void> {
    const child = this.spawn(name, command, options);
    this.dismissed.add(child);
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
    if (code !== 0) throw ended(logFile(this.directory, name), describeExit(code, signal));
  }

  private spawn(name: string, command: readonly string[], options: ProgramOptions): ChildProcess {
    this.checkRuns();
    const log = logFile(this.directory, name);
    const descriptor = openSync(log, "a");
    const child = spawn("sh", ["-c", WITH_WATCHER, "sh", ...command], {
      stdio: ["pipe", descriptor, descriptor],
      cwd: options.directory ?? this.directory,
      env: { ...environment, ...options.environment },
      detached: true,
    });
    closeSync(descriptor);
    this.watch(child, log);
    return child;
  }

  /**
   * Starts one of the benchmark's own processes: a server with the same Node options as nemcon's, or a client.
   *
   * @param more variables for its environment
   */
  worker(name: string, role: WorkerRole, more: Readonly<Record<string, string>> = {}): StartedWorker {
    this.checkRuns();
    const [program, ...flags] = role === "tpcc-participant" ? serverNode : [process.execPath];
    const log = logFile(this.directory, name);
    const descriptor = openSync(log, "a");
    const child = spawn(program, [...this.profiling(name), ...flags, worker, role], {
      stdio: ["ignore", "ignore", descriptor, "ipc"],
      serialization: "advanced",
      env: { ...environment, ...sharedCompileCache(), ...more },
      // As for servers: Ctrl-C reaches only the benchmark.
      detached: true,
    });
    closeSync(descriptor);
    this.watch(child, log);
    const caller = new BenchCaller(name, child);
    return { name, pid: child.pid ?? 0, call: (method, argument) => caller.call(method, argument) };
  }

  /** The options of Node with which a process of this name writes its profile, if the run has profiles. */
  profiling(name: string): string[] {
    return this.profiles === null ? [] : profiling(this.profiles, name);
  }

  /** The end of what a process has printed. */
  lastWords(name: string): string {
    return lastWordsIn(logFile(this.directory, name));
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

  /** Ends some processes as a crash does. The signal is sent before this returns. */
  kill(pids: readonly number[]): Promise<void> {
    for (const child of this.children) if (pids.includes(child.pid ?? 0)) child.kill("SIGKILL");
    return this.dismiss(pids);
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

  private checkRuns(): void {
    if (this.stopping) throw new NemconError("SHUTTING_DOWN", "The bench stops.");
  }

  private watch(child: ChildProcess, log: string): void {
    appendFileSync(log, "");
    this.children.add(child);
    child.once("exit", (code, signal) => {
      this.children.delete(child);
      // The last lines of the log come before `close`. Node does not send that event after a `disconnect`.
      if (!this.dismissed.delete(child)) child.once("close", () => this.lose(ended(log, describeExit(code, signal))));
    });
  }
}

function isListening(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

function ended(log: string, why: string): NemconError {
  return new NemconError("INTERNAL", `${basename(log, ".log")} ended in the middle (${why}): ${lastWordsIn(log)}`);
}

/** The frames of stack traces are left out, since they would push out the error. */
function lastWordsIn(log: string): string {
  const lines = readFileSync(log, "utf8").trim().split("\n");
  return lines
    .filter((line) => !/^(\s+at |#\d+ )/.test(line))
    .slice(-LAST_WORDS)
    .join(" ");
}

function logFile(directory: string, name: string): string {
  return join(directory, `${name}.log`);
}
