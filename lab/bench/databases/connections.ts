/** The databases that a benchmark creates, and its own connections to them. */

import type { Client } from "pg";
import { processCpuMs } from "../processes/usage.ts";

export class BenchDatabase {
  readonly url: string;
  private readonly client: Client;

  constructor(url: string, client: Client) {
    this.url = url;
    this.client = client;
  }

  async rows<Row extends object>(sql: string, ...values: unknown[]): Promise<Row[]> {
    return (await this.client.query<Row>(sql, values)).rows;
  }

  /** The first column of the first row. */
  async number(sql: string, ...values: unknown[]): Promise<number> {
    const [row = {}] = await this.rows(sql, ...values);
    return Number(Object.values(row)[0]);
  }

  /** Starts to count the CPU time of the other sessions in this database. @returns what tells it, in milliseconds */
  async watchCpu(): Promise<() => Promise<number>> {
    const before = await this.cpuMsBySession();
    return async () =>
      (await this.cpuMsBySession()).entries().reduce((sum, [pid, cpuMs]) => sum + cpuMs - (before.get(pid) ?? 0), 0);
  }

  private async cpuMsBySession(): Promise<Map<number, number>> {
    const sessions = await this.rows<{ pid: number }>(`SELECT pid FROM pg_stat_activity
      WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()`);
    // A session may have ended since.
    return new Map(sessions.map(({ pid }) => [pid, processCpuMs(pid)] as const).filter(([, cpuMs]) => cpuMs >= 0));
  }
}

export class BenchDatabases {
  readonly servers: readonly string[];
  private readonly clients: Client[] = [];

  /** @param servers their addresses */
  constructor(servers: readonly string[]) {
    this.servers = servers;
  }

  /** @param server its place in the list */
  async create(server: number, name: string, schema: readonly string[]): Promise<BenchDatabase> {
    const url = this.servers[server] ?? "";
    await this.open(url, [`CREATE DATABASE "${name}"`]);
    return this.open(new URL(name, url).href, schema);
  }

  async close(): Promise<void> {
    await Promise.all(this.clients.splice(0).map((client) => client.end()));
  }

  async open(url: string, statements: readonly string[] = []): Promise<BenchDatabase> {
    // Loaded here, since the other benchmarks run without the driver.
    const { default: pg } = await import("pg");
    // A lost connection shows in its next query.
    const client = new pg.Client(url).on("error", () => undefined);
    this.clients.push(client);
    await client.connect();
    for (const statement of statements) await client.query(statement);
    return new BenchDatabase(url, client);
  }
}
