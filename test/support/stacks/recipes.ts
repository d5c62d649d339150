/** A service for each recipe and database, and one with Django, each behind its proxy, and an enlisted one. Each can call all others. */

import type { ChildProcess } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import Database from "better-sqlite3";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { startPuppet } from "../../contract/puppet.ts";
import { commandOf } from "../frameworks/launch.ts";
import { startServer, type DatabaseServer } from "../database-servers.ts";
import { pythonOrms, type CommandLine } from "../orms.ts";
import { buildGo } from "./go/build.ts";
import { buildSpring } from "./spring/build.ts";
import { at, placesFor, Sidecars, type Place, type Sidecar } from "../processes/sidecars.ts";
import { startNginx, Workers, type WorkerPorts } from "./workers.ts";

export const RECIPES = [
  "rails-sqlite",
  "go",
  "laravel-sqlite",
  "rails-postgres",
  "spring",
  "laravel-postgres",
] as const;
export const NAMES = [...RECIPES, "django", "node"] as const;
export type Name = (typeof NAMES)[number] | "spring-mysql";

const TABLES = "CREATE TABLE orders (name text)";
/** Both the service and its participant have this user, who gets no connection without TLS. */
const MYSQL_USER = ["CREATE USER app REQUIRE SSL", "GRANT ALL ON *.* TO app"];
const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));

export class Services {
  readonly group: Sidecars;
  readonly sidecars = new Map<Name, Sidecar>();
  readonly workers = new Map<Name, Workers>();
  postgres!: DatabaseServer;
  mysql: DatabaseServer | null = null;
  private readonly names: readonly Name[];
  private places!: Record<Name, Place>;
  private readonly ports: WorkerPorts[] = [];
  private readonly variables = new Map<Name, object>();
  private nginx: Promise<ChildProcess> | null = null;

  constructor(names: readonly Name[] = NAMES, group = new Sidecars()) {
    this.names = names;
    this.group = group;
  }

  async start(): Promise<void> {
    const starting = [placesFor(this.names), startServer("postgres"), this.group.start()] as const;
    [this.places, this.postgres] = await Promise.all(starting);
    if (this.names.includes("spring-mysql")) this.mysql = await startServer("mysql");
    await this.mysql?.sql("", ...MYSQL_USER);
    await Promise.all(this.names.map((name) => this.add(name)));
    await this.group.serveDatabases(this.postgres);
    await Promise.all(this.group.all.map((sidecar) => sidecar.start()));
  }

  async startNginx(): Promise<void> {
    await (this.nginx ??= startNginx(this.group.directory, this.ports));
  }

  /** Where clients and other services reach it. */
  portOf(name: Name): number {
    return name === "node" ? this.places.node.application : this.places[name].front;
  }

  applicationPortOf(name: Name): number {
    return this.places[name].application;
  }

  /** The address that one service's code has for another. */
  addressAt(caller: Name, callee: Name): string {
    return at(caller === "node" || caller === "django" ? this.portOf(callee) : this.places[caller].calls[callee]);
  }

  /** The names of its committed orders. */
  async orders(name: Name): Promise<string[]> {
    const sql = "SELECT name FROM orders";
    if (!name.endsWith("sqlite")) return (await this.serverOf(name).sql(this.databaseName(name), sql)).flat();
    const database = new Database(this.databaseOf(name), { readonly: true });
    const all = database.prepare<[], string>(sql).pluck().all();
    database.close();
    return all;
  }

  databaseName(name: Name): string {
    return name.replace("-", "_");
  }

  async restartWith(name: Name, variables: object): Promise<void> {
    this.variables.set(name, variables);
    await this.workers.get(name)!.kill();
    // Without this folder, Laravel's application makes the tables of its stores.
    rmSync(join(this.folderOf(name), "sessions"), { recursive: true, force: true });
    await this.workers.get(name)!.start();
  }

  async close(): Promise<void> {
    (await this.nginx)?.kill("SIGKILL");
    await Promise.all([...this.workers.values()].map((each) => each.kill()));
    await Promise.all([this.group.close(), this.postgres.close(), this.mysql?.close()]);
  }

  private folderOf(name: Name): string {
    return join(this.group.directory, `${name}-application`);
  }

  private serverOf(name: Name): DatabaseServer {
    return name === "spring-mysql" ? this.mysql! : this.postgres;
  }

  private databaseOf(name: Name): string {
    if (name === "spring-mysql") return `${this.mysql!.urlOf(this.databaseName(name), "app")}?sslMode=REQUIRED`;
    return name.endsWith("sqlite")
      ? join(this.folderOf(name), "orders.db")
      : this.postgres.urlOf(this.databaseName(name));
  }

  private async add(name: Name): Promise<void> {
    const database = this.databaseOf(name);
    mkdirSync(this.folderOf(name));
    if (name.endsWith("sqlite")) new Database(database).exec(TABLES).close();
    else await this.serverOf(name).create(this.databaseName(name), TABLES);
    const others = this.names.filter((other) => other !== name);
    const callees = Object.fromEntries(others.map((other) => [other, this.portOf(other)]));
    // The enlisted service's sidecar only serves its database.
    const args =
      name === "node"
        ? []
        : ["--atomic", "/orders", "--atomic-at-once", "2", "--atomic-attempts=1000", "--atomic-timeout-ms", "60s"];
    const sidecar = this.group.add(this.places[name], { database, callees, args });
    this.sidecars.set(name, sidecar);
    const commandFor = await this.build(name, database);
    const [nginx, ...own] = await freePorts(3);
    const ports = { application: this.places[name].application, nginx: nginx!, workers: own };
    const env = {
      NEMCON_URL: at(this.places[name].local),
      ...(name === "django" && this.group.variablesFor(this.places[name])),
      NEMCON_COORDINATORS: this.group.coordinatorsFor(this.places[name]),
      PYTHONPATH: pathOf("../../../python/src"),
    };
    const launch = (port: number) =>
      startPuppet(commandFor(port), this.folderOf(name), { ...env, ...this.variables.get(name) });
    this.ports.push(ports);
    this.workers.set(name, new Workers(ports, launch));
    await this.workers.get(name)!.start();
  }

  private async build(name: Name, database: string): Promise<(port: number) => CommandLine> {
    if (/^(rails|laravel)/.test(name))
      return (port) => commandOf(name.startsWith("rails") ? "rails" : "laravel", database, port);
    const program = await this.programOf(name);
    const others = this.names.filter((other) => other !== name);
    const services = JSON.stringify(Object.fromEntries(others.map((other) => [at(this.portOf(other)), other])));
    return (port) => [...program, database, String(port), services];
  }

  private async programOf(name: Name): Promise<CommandLine> {
    const folder = this.folderOf(name);
    if (name === "go") return buildGo(folder);
    if (name.startsWith("spring")) return buildSpring(folder);
    if (name === "django") return [...(await pythonOrms()), "-B", pathOf("python/steps.py")];
    return [process.execPath, pathOf("enlisted.ts")];
  }
}
