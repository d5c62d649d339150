/** One participant's PostgreSQL: it has the benchmark's tables for each protocol, can crash, and is watched for locks. */

import { setTimeout as pause } from "node:timers/promises";
import type { Client } from "pg";
import { freePorts } from "../../../runtime/host/process/index.ts";
import { accountsSchema, ENTRIES } from "../../bench/shop/pair.ts";
import { RECORDS } from "../plan.ts";
import { LOCK_HOLDERS, SAMPLE_MS, SampledLocks, type HolderRow } from "./locks.ts";
import type { ComparedPostgres } from "./server.ts";

export class WatchedDatabase {
  readonly name: string;
  readonly server: ComparedPostgres;
  readonly locks: SampledLocks;
  private watching: Promise<void> = Promise.resolve();
  private isUp = false;
  /** Why locks are no longer sampled, although no fault has struck the server. */
  private failure: Error | null = null;

  constructor(name: string, server: ComparedPostgres) {
    this.name = name;
    this.server = server;
    this.locks = new SampledLocks(name);
  }

  async start(protocols: readonly string[]): Promise<void> {
    await this.server.start();
    for (const protocol of protocols)
      await connected(this.urlFor(protocol), async (client) => {
        for (const sql of [`CREATE SCHEMA "${protocol}"`, ...accountsSchema(RECORDS), ENTRIES]) await client.query(sql);
      });
    this.watch();
  }

  /** An address at which the tables of this protocol need no prefix. */
  urlFor(protocol: string): string {
    return `${this.server.url}?options=${encodeURIComponent(`-c search_path="${protocol}"`)}`;
  }

  async rows<Row extends object>(sql: string): Promise<Row[]> {
    if (this.failure !== null) throw this.failure;
    return rowsAt(this.server.url, sql);
  }

  async hasLocks(): Promise<boolean> {
    return (await this.rows(LOCK_HOLDERS)).length > 0;
  }

  async crash(): Promise<void> {
    this.isUp = false;
    await Promise.all([this.server.crash(), this.watching]);
  }

  /** The server first recovers on a port that its participant does not know, to show which locks have survived. */
  async restart(): Promise<void> {
    const [port = 0] = await freePorts(1);
    const hidden = new URL(this.server.url);
    hidden.port = String(port);
    await this.server.start({ port });
    const survivors = await rowsAt<HolderRow>(hidden.href, LOCK_HOLDERS);
    await this.server.shutDown();
    await this.server.start();
    this.locks.take(survivors, Date.now());
    this.watch();
  }

  private watch(): void {
    this.isUp = true;
    this.watching = connected(this.server.url, async (client) => {
      while (this.isUp) {
        const { rows } = await client.query<HolderRow>({ name: "holders", text: LOCK_HOLDERS });
        this.locks.take(rows, Date.now());
        await pause(SAMPLE_MS);
      }
    }).catch((cause: Error) => {
      if (this.isUp) this.failure = new Error(`The PostgreSQL of ${this.name} failed: ${cause.message}`, { cause });
    });
  }
}

function rowsAt<Row extends object>(url: string, sql: string): Promise<Row[]> {
  return connected(url, async (client) => (await client.query<Row>(sql)).rows);
}

async function connected<T>(url: string, use: (client: Client) => Promise<T>): Promise<T> {
  // The driver is optional, and a comparison over SQLite runs without it.
  const { default: pg } = await import("pg");
  // A lost connection shows in its next query.
  const client = new pg.Client(url).on("error", () => undefined);
  await client.connect();
  try {
    return await use(client);
  } finally {
    await client.end();
  }
}
