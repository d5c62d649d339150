/** Runs servers as child processes. Restarts them with back-off when they end, except those that are held down. */

import { openSync } from "node:fs";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { Lines } from "../../runtime/base/telemetry/logs/index.ts";
import { signalAtTheEnd } from "../../runtime/host/process/index.ts";
import { doubledMs } from "../../runtime/base/timers/index.ts";
import { describeExit, launch, type Launched } from "./launch.ts";

export interface ServerSpec {
  readonly name: string;
  readonly args: readonly string[];
  /** The file to which its log is appended. */
  readonly logFile: string;
  /** Called before each start. */
  readonly prepare?: () => void;
}

/** "stopped": it is held down, and "starting": it does not serve yet. */
export type ServerState = "running" | "starting" | "paused" | "stopped";

type Child = Launched["child"];

interface Supervised {
  readonly spec: ServerSpec;
  readonly log: Lines;
  child: Child | null;
  ready: Promise<number>;
  held: boolean;
  /** Makes a suspended process go on if this one ends; null: it is not suspended. */
  goOn: (() => void) | null;
  /** The last order to stop or start it, since the next one has to wait for its end. */
  order: Promise<unknown>;
  /** Whether the process has said that it serves. */
  serves: boolean;
  /** Whether any of its processes has. A first start that fails is reported, and not repeated. */
  hasServed: boolean;
  deaths: number;
  retry: NodeJS.Timeout | null;
}

export interface SupervisorEvents {
  /** A server ended although it was neither held nor stopped. @param error its own; null: it gave none */
  died(name: string, how: string, error: NemconError | null): void;
  /** A server that had ended serves again. */
  back(name: string, pid: number): void;
}

const FIRST_RETRY_MS = 100;
const RETRY_CAP_MS = 5_000;
/** How long a server may take to stop cleanly. */
const STOP_BOUND_MS = 10_000;
/** After a run of this length, the pauses before restarts begin short again. */
const LIVED_MS = 5_000;

export class Supervisor {
  private readonly servers = new Map<string, Supervised>();
  private readonly events: SupervisorEvents;
  private stopping = false;

  constructor(events: SupervisorEvents) {
    this.events = events;
    // Before others delete the servers' files: a server that is starting would make its folder again.
    process.prependListener("exit", this.killAll);
  }

  private readonly killAll = (): void => {
    for (const { child } of this.servers.values()) child?.kill("SIGKILL");
  };

  /** Starts a server; resolves with its pid when it serves. @throws NemconError where it ends before that */
  start(spec: ServerSpec): Promise<number> {
    const log = new Lines(openSync(spec.logFile, "a"));
    const server: Supervised = {
      spec,
      log,
      child: null,
      ready: Promise.resolve(0),
      held: false,
      goOn: null,
      order: Promise.resolve(),
      serves: false,
      hasServed: false,
      deaths: 0,
      retry: null,
    };
    this.servers.set(spec.name, server);
    server.ready = this.launch(server);
    return server.ready;
  }

  pid(name: string): number | null {
    return this.server(name).child?.pid ?? null;
  }

  state(name: string): ServerState {
    const { child, held, goOn, serves } = this.server(name);
    if (child === null) return held ? "stopped" : "starting";
    if (goOn !== null) return "paused";
    return serves ? "running" : "starting";
  }

  pids(): Record<string, number | null> {
    return Object.fromEntries([...this.servers.keys()].map((name) => [name, this.pid(name)]));
  }

  /** Kills a server and keeps it down; resolves when its process has ended. */
  hold(name: string): Promise<void> {
    const server = this.server(name);
    return inOrder(server, async () => {
      server.held = true;
      if (server.retry !== null) clearTimeout(server.retry);
      server.retry = null;
      const { child } = server;
      if (child === null) return;
      const gone = ended(child);
      child.kill("SIGKILL");
      await gone;
    });
  }

  /**
   * Starts a server that is held down; resolves with its pid when it serves. Does nothing for a server that is not
   * held, or when all servers are stopping.
   */
  async release(name: string): Promise<number> {
    const server = this.server(name);
    await inOrder(server, () => {
      if (!server.held || this.stopping) return;
      server.held = false;
      server.deaths = 0;
      server.ready = this.launch(server);
      // A failed start is reported by the promise that this method returns.
      server.ready.catch(() => undefined);
    });
    return server.ready;
  }

  /** Suspends a server, as when its machine stands still, until `resume`. */
  pause(name: string): void {
    const server = this.server(name);
    const { child } = server;
    if (server.goOn !== null || child?.pid === undefined || !child.kill(0)) return;
    // Suspended, it would not notice the end of this process, and keep its port and its journal.
    server.goOn = signalAtTheEnd("CONT", child.pid);
    child.kill("SIGSTOP");
  }

  resume(name: string): void {
    const server = this.server(name);
    server.child?.kill("SIGCONT");
    server.goOn?.();
    server.goOn = null;
  }

  /** Stops all servers cleanly. */
  async stop(): Promise<void> {
    this.stopping = true;
    await Promise.all(
      [...this.servers.values()].map(async (server) => {
        if (server.retry !== null) clearTimeout(server.retry);
        const { child } = server;
        if (child !== null) {
          const gone = ended(child);
          child.kill("SIGTERM");
          // A suspended process gets the signal when it goes on.
          child.kill("SIGCONT");
          const bound = setTimeout(() => child.kill("SIGKILL"), STOP_BOUND_MS);
          await gone;
          clearTimeout(bound);
        }
        // The log file stays open: some lines may still arrive.
        server.log.flush();
      }),
    );
    process.off("exit", this.killAll);
  }

  private async launch(server: Supervised): Promise<number> {
    const { spec, log } = server;
    spec.prepare?.();
    const { child, ready, fatal } = launch({
      ...spec,
      environment: process.env,
      onLine: (line) => log.write(`${line}\n`),
    });
    server.child = child;
    server.serves = false;
    const startedMs = performance.now();
    child.once("close", (code, signal) => {
      if (server.child === child) server.child = null;
      server.goOn?.();
      server.goOn = null;
      if (this.stopping || server.held || !server.hasServed) return;
      this.events.died(spec.name, describeExit(code, signal), fatal());
      server.deaths = performance.now() - startedMs > LIVED_MS ? 1 : server.deaths + 1;
      server.retry = setTimeout(
        () => this.relaunch(server),
        doubledMs(FIRST_RETRY_MS, server.deaths - 1, RETRY_CAP_MS),
      );
    });
    await ready;
    server.serves = true;
    server.hasServed = true;
    return child.pid ?? 0;
  }

  private relaunch(server: Supervised): void {
    server.retry = null;
    server.ready = this.launch(server);
    server.ready.then(
      (pid) => this.events.back(server.spec.name, pid),
      // The server ended again before it served, and the next restart is scheduled.
      () => undefined,
    );
  }

  private server(name: string): Supervised {
    const server = this.servers.get(name);
    if (server === undefined)
      throw new NemconError(
        "USAGE",
        `There is no server ${name}. The servers are ${[...this.servers.keys()].join(", ")}.`,
      );
    return server;
  }
}

/** Runs an order to a server when the one before has been carried out. */
function inOrder<T>(server: Supervised, run: () => T | Promise<T>): Promise<T> {
  const done = server.order.then(run);
  server.order = done.catch(() => undefined);
  return done;
}

function ended(child: Child): Promise<void> {
  return new Promise((resolve) => {
    child.once("close", () => resolve());
  });
}
