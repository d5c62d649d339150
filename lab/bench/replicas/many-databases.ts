/** The part `databases`: two processes of `nemcon serve` with twenty databases, at rest and in takeovers. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { connect, type Client, type Operation } from "../../../client/index.ts";
import { journalFile, readOnly } from "../../../runtime/journal/index.ts";
import type { BenchDatabase } from "../databases/connections.ts";
import { startServePair, type ServePair } from "../harness/serve-pair.ts";
import type { StartedServer } from "../processes/processes.ts";
import type { AnswerCheck } from "../report/figures.ts";
import type { ReplicaStage } from "./banks.ts";

export interface ManyDatabases extends AnswerCheck {
  readonly databases: number;
  /** false: the run had no warm-up, so it had fewer databases, and neither filled the journals nor rested. */
  readonly isFullSize: boolean;
  readonly idleConnections: number;
  readonly idleTransactionsPerSecond: number;
  /** The rows of the smallest journal, once they were filled. */
  readonly journalBytes: number;
  /** In each round: from the kill until every database has a new commit. */
  readonly newTakeoversMs: readonly number[];
  readonly agedTakeoversMs: readonly number[];
}

/** A participant drops rows when they reach 8 MiB. PostgreSQL reports the counts of an idle session within 10 s. */
const FULL = {
  databases: 20,
  journalBytes: 7.7 * 1024 * 1024,
  restMs: 60_000,
  countMs: 20_000,
  followMs: 10_000,
  batch: 400,
};
const SMALL = { databases: 4, journalBytes: 1, restMs: 0, countMs: 1_000, followMs: 0, batch: 20 };
/** How many databases a transaction changes. */
const GROUP = 4;
const INSERT = { sql: "INSERT INTO entry VALUES (1)" };
/** It fills a journal like a statement, and needs no time in the database. */
const MESSAGE = { message: { topic: "t", body: 1 } };
const IN_FLIGHT = 64;
const AGAIN_MS = 25;
const GIVE_UP_MS = 120_000;
const CONNECTIONS =
  "SELECT count(*) FROM pg_stat_activity WHERE datname LIKE 'many-%' AND backend_type = 'client backend'";
const TRANSACTIONS = "SELECT sum(xact_commit + xact_rollback) FROM pg_stat_database WHERE datname LIKE 'many-%'";

export async function measureManyDatabases(stage: ReplicaStage): Promise<ManyDatabases> {
  const { databases: servers, progress } = stage;
  const size = stage.warmUpSeconds > 0 ? FULL : SMALL;
  const databases: Record<string, string> = {};
  for (let number = 1; number <= size.databases; number += 1)
    databases[`service-${number}`] = (await servers.create(0, `many-${number}`, ["CREATE TABLE entry (n int)"])).url;
  const { url: journal } = await servers.create(0, "many-journal", []);
  // The benchmark's own connections must not be counted.
  await servers.close();
  // The smaller pools fit into the server's connections.
  const flags = ["--connections", "8"];
  const started = await startServePair(stage, { name: "many", journal, databases, flags });
  const pair = new LoadedPair(stage, started, Object.keys(databases));

  const newTakeoversMs = await pair.takeOvers("new", size.followMs);
  do {
    await pair.load(size.batch, MESSAGE);
    progress(`the journals are ${Math.min(100, (100 * pair.journalBytes) / size.journalBytes).toFixed(0)} % full`);
  } while (pair.journalBytes < size.journalBytes);
  await pair.load(size.batch);
  const { journalBytes } = pair;
  progress("at rest");
  await pause(size.restMs, null, { signal: stage.signal });
  const idle = await countAtRest(await servers.open(servers.servers[0] ?? ""), size.countMs);
  const agedTakeoversMs = await pair.takeOvers("full", size.followMs);

  const violations: string[] = [];
  for (const [name, url] of Object.entries(databases)) {
    const rows = await (await servers.open(url)).number("SELECT count(*) FROM entry");
    if (rows !== pair.commits) violations.push(`${name} has ${rows} rows after ${pair.commits} commits`);
  }
  const checked = { compared: (pair.commits * size.databases) / GROUP, violations };
  return {
    databases: size.databases,
    isFullSize: size === FULL,
    ...idle,
    journalBytes,
    newTakeoversMs,
    agedTakeoversMs,
    ...checked,
  };
}

async function countAtRest(
  server: BenchDatabase,
  countMs: number,
): Promise<Pick<ManyDatabases, "idleConnections" | "idleTransactionsPerSecond">> {
  const idleConnections = await server.number(CONNECTIONS);
  const before = await server.number(TRANSACTIONS);
  await pause(countMs);
  return {
    idleConnections,
    idleTransactionsPerSecond: (1_000 * ((await server.number(TRANSACTIONS)) - before)) / countMs,
  };
}

class LoadedPair {
  /** Of rows, at each database. */
  commits = 0;
  private readonly stage: ReplicaStage;
  private readonly pair: ServePair;
  private readonly groups: readonly (readonly string[])[];
  private active: StartedServer;
  private standby: StartedServer;

  constructor(stage: ReplicaStage, pair: ServePair, names: readonly string[]) {
    this.stage = stage;
    this.pair = pair;
    this.groups = [...Map.groupBy(names, (_, at) => Math.floor(at / GROUP)).values()];
    this.active = pair.active;
    this.standby = pair.standby;
  }

  get journalBytes(): number {
    const sizes = this.groups.flat().map((name) => {
      const file = journalFile(join(this.stage.directory, this.active.name, name, "cache", "1", name));
      const sql = "SELECT total(length(body)) FROM nemcon_journal";
      return readOnly({ file, own: true }, (database) => Number(database.prepare(sql).pluck().get()));
    });
    return Math.min(...sizes);
  }

  /** Commits so many transactions at each database. */
  async load(count: number, operation: Operation = INSERT): Promise<void> {
    const client = connect(this.active.address, { tls: this.pair.tls });
    const queue = this.groups.flatMap((group) => Array.from({ length: count }, () => group)).values();
    const work = async (): Promise<void> => {
      for (const group of queue) await commitOnce(client, group, operation, this.stage.signal);
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, work)).finally(() => client.close());
    if (operation === INSERT) this.commits += count;
  }

  /** @param followMs how long a standby has run before it takes over */
  async takeOvers(age: string, followMs: number): Promise<number[]> {
    const { rounds, processes, progress, signal } = this.stage;
    const timesMs: number[] = [];
    for (let round = 1; round <= rounds; round += 1) {
      progress(`takeover ${round} of ${rounds} with ${age} journals`);
      await this.load(1);
      await pause(followMs, null, { signal });
      const killed = this.active;
      const killedMs = performance.now();
      await processes.kill([killed.pid]);
      this.active = this.standby;
      await this.load(1);
      timesMs.push(performance.now() - killedMs);
      this.standby = await this.pair.restart(killed);
    }
    return timesMs;
  }
}

async function commitOnce(
  client: Client,
  group: readonly string[],
  operation: Operation,
  signal: AbortSignal,
): Promise<void> {
  const branches = group.map((participant) => ({ participant, operations: [operation] }));
  const request = { branches, key: randomUUID(), answerWhen: "applied" } as const;
  for (const endMs = performance.now() + GIVE_UP_MS; ; await pause(AGAIN_MS, null, { signal })) {
    const outcome = await client.submit(request).catch(({ message }: Error) => ({ kind: "refused", message }));
    if (outcome.kind === "committed") return;
    assert.ok(performance.now() < endMs, `transactions do not commit: ${JSON.stringify(outcome)}`);
  }
}
