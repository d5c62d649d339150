/** The processes of a run: nemcon's servers and the benchmark's own processes. All of them end with the run. */

import { execFile, spawn, type ChildProcess } from "node:child_process";
import { appendFileSync, closeSync, openSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { NemconError } from "../../../runtime/errors/index.ts";
import { commandFile, serverNode, sharedCompileCache } from "../../../runtime/process/index.ts";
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

const LAST_WORDS = 5;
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
    this.checkRuns();
    const log = logFile(directory, name);
    const { child, ready } = launch({
      name,
      args,
      nodeFlags: this.profiling(name),
      environment: { ...environment, ...more },
      onLine: (line) => appendFileSync(log, `${line}\n`),
      logFile: log,
    });
    this.watch(child, log);
    const address = await Promise.race([ready, this.lost]);
    return { name, pid: child.pid ?? 0, address };
  }

  /** Starts `nemcon sidecar` as users do, without flags of Node. @returns it, with the address for its application */
  async sidecar(name: string, args: readonly string[]): Promise<StartedServer> {
    this.checkRuns();
    const log = logFile(this.directory, name);
    const all = ["sidecar", "--local", "127.0.0.1:0", ...args, "--", "sh", "-c", 'echo "$NEMCON_URL"; read -r _'];
    const child = spawn(process.execPath, [commandFile, ...all], { env: environment, detached: true });
    child.stderr.on("data", (text: Buffer) => appendFileSync(log, text));
    this.watch(child, log);
    const url = new Promise<string>((resolve) => createInterface({ input: child.stdout }).once("line", resolve));
    return { name, pid: child.pid ?? 0, address: new URL(await Promise.race([url, this.lost])).host };
  }

  /** Runs a short command of nemcon to its end. @throws Error if it fails */
  async command(args: readonly string[]): Promise<void> {
    this.checkRuns();
    await promisify(execFile)(process.execPath, [commandFile, ...args], { env: environment });
  }

  /**
   * Starts one of the benchmark's own processes: a server with the same Node options as nemcon's, or a client.
   *
   * @param more variables for its environment
   */
  worker(name: string, role: WorkerRole, more: Readonly<Record<string, string>> = {}): StartedWorker {
    this.checkRuns();
    const [program, ...flags] = role === "fan-out" || role === "tpcc-participant" ? serverNode : [process.execPath];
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

function ended(log: string, why: string): NemconError {
  const words = readFileSync(log, "utf8").trim().split("\n").slice(-LAST_WORDS).join(" ");
  return new NemconError("INTERNAL", `${basename(log, ".log")} ended in the middle (${why}): ${words}`);
}

function logFile(directory: string, name: string): string {
  return join(directory, `${name}.log`);
}
