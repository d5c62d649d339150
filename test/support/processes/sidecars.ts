/** A coordinator, and sidecars with proxies, as real processes that a file's tests share. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { shortLog } from "../command.ts";
import type { DatabaseServer } from "../database-servers.ts";
import { launch, type Running } from "../launch.ts";
import { eventually, Server } from "./processes.ts";

/** A service's ports: the proxy's, the application's, the sidecar's HTTP API, and one for each service that it calls. */
export interface Place {
  readonly name: string;
  readonly front: number;
  readonly application: number;
  readonly local: number;
  readonly calls: Readonly<Record<string, number>>;
}

export const at = (port: number | undefined): string => `http://127.0.0.1:${port}`;

export async function placesFor<Name extends string>(names: readonly Name[]): Promise<Record<Name, Place>> {
  const ports = await freePorts(names.length * (3 + names.length));
  const next = () => ports.pop()!;
  const callPorts = () => Object.fromEntries(names.map((name) => [name, next()]));
  const all = names.map((name) => [
    name,
    { name, front: next(), application: next(), local: next(), calls: callPorts() },
  ]);
  return Object.fromEntries(all);
}

export class Sidecar {
  readonly place: Place;
  private readonly args: readonly string[];
  private readonly env: NodeJS.ProcessEnv;
  private earlier = "";
  running: Running | null = null;

  constructor(place: Place, args: readonly string[], env: NodeJS.ProcessEnv) {
    this.place = place;
    this.args = args;
    this.env = env;
  }

  /** What it and its application have printed, in all their lives. */
  get said(): string {
    return this.earlier + (this.running?.printed.both ?? "");
  }

  async start(): Promise<void> {
    this.earlier = this.said;
    this.running = launch(["sidecar", ...this.args], { env: { ...process.env, ...shortLog, ...this.env } });
    await eventually(
      () => `${this.place.name} is ready\n${this.said}`,
      () => this.isReady(),
    );
  }

  isReady(): Promise<boolean> {
    return fetch(`${at(this.place.local)}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  }

  async metric(name: string): Promise<number> {
    const text = await (await fetch(`${at(this.place.local)}/metrics`)).text();
    return Number(
      text
        .split("\n")
        .find((line) => line.startsWith(`${name} `))
        ?.split(" ")[1],
    );
  }

  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    this.running?.child.kill(signal);
    await this.running?.finished;
  }
}

export interface SidecarOptions {
  readonly database: string;
  /** The address of each service that it calls, by the name of its participant. */
  readonly callees: Readonly<Record<string, number>>;
  /** Further flags, and the application after `--`. */
  readonly args: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

export class Sidecars {
  readonly directory = mkdtempSync(join(tmpdir(), "nemcon-proxy-"));
  readonly all: Sidecar[] = [];
  coordinator!: Server;

  async start(): Promise<void> {
    const [port] = await freePorts(1);
    const args = ["coordinator", "--node", "c", "--directory", join(this.directory, "c")];
    this.coordinator = new Server("c", `127.0.0.1:${port}`, args);
    await this.coordinator.start();
  }

  /** Runs when all sidecars are added, and before any starts. Here each of them serves its own database. */
  serveDatabases(_postgres: DatabaseServer): Promise<void> {
    return Promise.resolve();
  }

  variablesFor({ local }: Place): Record<string, string> {
    return { NEMCON_URL: at(local) };
  }

  /** Where the library of this service connects. */
  coordinatorsFor(_place: Place): string {
    return this.coordinator.address;
  }

  add(place: Place, { database, callees, args, env = {} }: SidecarOptions): Sidecar {
    const { name, front, application, local, calls } = place;
    const flags = [
      ["--node", name, "--log-level", "warn", ...this.clusterFlags(name, database)],
      ["--local", `127.0.0.1:${local}`, "--proxy", `127.0.0.1:${front}=127.0.0.1:${application}`],
      Object.entries(callees).flatMap(([callee, port]) => ["--call", `${calls[callee]}=${callee}@${at(port)}`]),
    ];
    const sidecar = new Sidecar(place, [...flags.flat(), ...args], env);
    this.all.push(sidecar);
    return sidecar;
  }

  async close(): Promise<void> {
    await Promise.all([this.coordinator, ...this.all].map((each) => each?.kill()));
    rmSync(this.directory, { recursive: true, force: true });
  }

  protected clusterFlags(name: string, database: string): string[] {
    const storage = database.includes("://") ? ["--directory", join(this.directory, name)] : ["--parts", "allowed"];
    return ["--database", database, "--coordinators", this.coordinator.address, ...storage];
  }
}
