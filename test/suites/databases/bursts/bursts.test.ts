/**
 * Bursts of drawn transactions on real servers, of which about a third fail. Whatever runs beside it, in its convoy or
 * before it in its session, a transaction has the outcome, results and effects that it has in a new session by itself.
 */

import { isDeepStrictEqual } from "node:util";
import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Operation } from "../../../../node/client/index.ts";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { isMissing, startServer, type DatabaseServer } from "../../../support/database-servers.ts";
import { ExternalCluster, until } from "../../../support/databases/cluster.ts";
import { drawBursts, type Burst, type DrawnTransaction } from "./draw.ts";
import { replay, resultText } from "./judge.ts";
import { migrations, PLAIN_NOTIFY, schemas, servers, type Server } from "./schemas.ts";

type Outcome = Awaited<ReturnType<ExternalCluster["client"]["submit"]>>;
/** served: by nemcon. judged: by the plain drivers. */
type Side = "served" | "judged";

const SEEDS = Array.from({ length: byTier({ quick: 1, ci: 2, soak: 80 }) }, (_, at) => firstSeed + at);
const BURSTS = 12;
const FLAGS = { "times.convoyMs": "10000", "times.lockWaitMs": "2000" };
const TABLES = ["account", "note", "item", "ledger"] as const;
/** Transactions that run at the same time may abort for these reasons, though each would commit by itself. */
const CONTENTION = new Set(["CONFLICT", "TIMEOUT"]);

const running = new Map<Server, DatabaseServer>();
const serverOf = (server: Server): DatabaseServer => running.get(server)!;

/** The items of `all` that `others` lacks, each as often as it is lacking. */
function without(all: readonly string[], others: readonly string[]): string[] {
  const left = [...all];
  for (const other of others) if (left.includes(other)) left.splice(left.indexOf(other), 1);
  return left;
}

/** One seed's cluster and databases. */
class Trial {
  /** Where nemcon differs from the judge. */
  readonly differences: string[] = [];
  readonly outcomes: Outcome[] = [];
  private readonly seed: number;
  private readonly cluster: ExternalCluster;
  private readonly heard: Record<Side, string[]> = { served: [], judged: [] };
  private readonly messages: Record<Server, string[]> = { postgres: [], mariadb: [], mysql: [] };

  constructor(seed: number, cluster: ExternalCluster) {
    this.seed = seed;
    this.cluster = cluster;
  }

  async setUp(): Promise<void> {
    const { cluster } = this;
    await Promise.all(
      servers.map(async (server) => {
        const plain = server === "postgres" ? PLAIN_NOTIFY : [];
        await serverOf(server).create(this.database("served"), ...schemas[server]);
        await serverOf(server).create(this.database("judged"), ...schemas[server], ...plain);
        await cluster.serve(server, { database: this.url("served", server), ...FLAGS });
        await cluster.rows(server, "SELECT 1");
      }),
    );
    (await cluster.application("objector")).vote = () => ({ vote: "no" });
    for (const side of ["served", "judged"] as const) {
      const listener = await this.postgresSession(side);
      await listener.on("notification", ({ payload = "" }) => this.heard[side].push(payload)).query("LISTEN work");
    }
  }

  async run({ transactions, repeated, migration }: Burst): Promise<void> {
    const rule = migration === null ? null : migrations[migration.rule];
    const migrator = rule === null ? null : await this.postgresSession("served");
    await migrator?.query(`BEGIN; ${rule?.add}; ${migration?.isAwaited === true ? "" : "COMMIT"}`);
    let isOver = false;
    const submitted = Promise.all(transactions.map((each) => this.submit(each))).finally(() => (isOver = true));
    if (migrator !== null && migration?.isAwaited === true) {
      const isAwaited = async () => (await migrator.query("SELECT FROM pg_locks WHERE NOT granted")).rowCount !== 0;
      await until("a transaction waits for the migration", async () => isOver || (await isAwaited()));
      await migrator.query("COMMIT");
    }
    const outcomes = await submitted;
    this.outcomes.push(...outcomes);
    await Promise.all(repeated.map((each) => this.repeat(each, outcomes[transactions.indexOf(each)]!)));
    await this.cluster.settled();

    if (rule !== null) await this.sql("judged", "postgres", rule.add);
    for (const [at, transaction] of transactions.entries()) await this.judge(transaction, outcomes[at]!);
    if (rule === null) return;
    // A wrong commit must not make the later bursts differ too.
    await this.compareRows("postgres", "ledger");
    for (const side of ["served", "judged"] as const) await this.sql(side, "postgres", rule.drop, "DELETE FROM ledger");
  }

  async compareEffects(): Promise<void> {
    for (const server of servers) {
      for (const table of TABLES) if (table !== "ledger") await this.compareRows(server, table);
      const messages = await this.cluster.messages(server, "events");
      this.compare(`messages at ${server}`, messages.map(String), this.messages[server]);
    }
    const recorded = () => this.sql("served", "postgres", "SELECT 1 FROM nemcon.notifications");
    await until("the recorded notifications are sent", async () => (await recorded()).length === 0);
    for (const side of ["served", "judged"] as const) {
      await this.sql(side, "postgres", "NOTIFY work, 'end'");
      await until("the listener has heard all", () => this.heard[side].includes("end"));
    }
    this.compare("notifications", this.heard.served, this.heard.judged);
  }

  private submit({ number, branches, key, isVetoed }: DrawnTransaction): Promise<Outcome> {
    const message: Operation = { message: { topic: "events", body: number } };
    const own = branches.map(({ server, statements, sendsMessage }) => ({
      participant: server,
      operations: sendsMessage ? [...statements, message] : statements,
    }));
    const veto = isVetoed ? [{ participant: "objector", operations: [{ call: "object" }] }] : [];
    return this.cluster.client.submit({ branches: [...own, ...veto], ...(key !== null && { key }) });
  }

  private async repeat(transaction: DrawnTransaction, first: Outcome): Promise<void> {
    if (first.kind !== "committed") return;
    const again = await this.submit(transaction);
    if (!isDeepStrictEqual(again, first)) this.differ(transaction, "its key answers", again, first);
  }

  private async judge(transaction: DrawnTransaction, outcome: Outcome): Promise<void> {
    const { number, branches, isVetoed } = transaction;
    const urlOf = (server: Server): string => this.url("judged", server);
    if (outcome.kind === "aborted") {
      // Only MariaDB can prepare a transaction with a temporary table.
      const mayBeRefused = branches.some(({ server, state }) => state === "temporary tables" && server !== "mariadb");
      if (isVetoed || mayBeRefused || CONTENTION.has(outcome.reason)) return;
      const alone = await replay(urlOf, transaction, "ROLLBACK");
      if (typeof alone !== "string") this.differ(transaction, "it has aborted", outcome.detail, alone);
      return;
    }
    if (outcome.kind !== "committed") return this.differ(transaction, "its outcome is", outcome.kind, "known");
    const alone = isVetoed ? "a participant votes no" : await replay(urlOf, transaction, "COMMIT");
    if (typeof alone === "string") return this.differ(transaction, "it has committed", outcome.kind, alone);
    for (const branch of branches) {
      const { server, statements, sendsMessage } = branch;
      const results = outcome.results[server]?.slice(0, statements.length).map(resultText);
      if (!isDeepStrictEqual(results, alone[server]))
        this.differ({ ...transaction, branches: [branch] }, "its results are", results, alone[server]);
      if (sendsMessage) this.messages[server].push(String(number));
    }
  }

  private async compareRows(server: Server, table: (typeof TABLES)[number]): Promise<void> {
    // Aborted transactions use up generated ids.
    const select = `SELECT ${table === "item" ? "txn" : "*"} FROM ${table}`;
    const rowsOf = async (side: Side) => (await this.sql(side, server, select)).map((row) => row.join(" | "));
    this.compare(`rows of ${table} at ${server}`, await rowsOf("served"), await rowsOf("judged"));
  }

  private compare(what: string, served: readonly string[], judged: readonly string[]): void {
    const [extra, missing] = [without(served, judged), without(judged, served)];
    if (extra.length + missing.length > 0)
      this.differences.push(`${what}: extra [${extra.join("; ")}], missing [${missing.join("; ")}]`);
  }

  private differ({ number, branches }: DrawnTransaction, what: string, served: unknown, alone: unknown): void {
    const work = branches.map(({ server, statements }) => `${server}: ${statements.map(({ sql }) => sql).join("; ")}`);
    const [got, wanted] = [served, alone].map((each) => JSON.stringify(each).replaceAll(/[\\"]/g, ""));
    this.differences.push(`${number} (${work.join(" | ")}): ${what} ${got}; alone: ${wanted}`);
  }

  private database(side: Side): string {
    return `${side}_${this.seed}`;
  }

  private url(side: Side, server: Server): string {
    return serverOf(server).urlOf(this.database(side));
  }

  private sql(side: Side, server: Server, ...statements: readonly string[]): Promise<string[][]> {
    return serverOf(server).sql(this.database(side), ...statements);
  }

  private async postgresSession(side: Side): Promise<Client> {
    const client = await new Client(this.url(side, "postgres")).connect();
    onTestFinished(() => client.end());
    return client;
  }
}

describe.skipIf(servers.some(isMissing))("on PostgreSQL, MariaDB and MySQL", () => {
  const seen = new Set<string>();
  beforeAll(async () => {
    await Promise.all(servers.map(async (server) => running.set(server, await startServer(server))));
  });
  afterAll(() => Promise.all(running.values().map((server) => server.close())));

  test.each(SEEDS)("each transaction of a burst runs as it would alone, with SEED=%i", async (seed) => {
    const cluster = await ExternalCluster.start();
    const trial = new Trial(seed, cluster);
    await trial.setUp();
    for (const burst of drawBursts(seed, BURSTS)) await trial.run(burst);
    await trial.compareEffects();
    const { counts } = cluster.coordinator.coordinator.runner.convoys;
    expect(trial.differences).toEqual([]);
    for (const { kind } of trial.outcomes) seen.add(`a transaction has ${kind}`);
    for (const kind of ["committed", "aborted"] as const) if (counts[kind] > 0) seen.add(`a convoy has ${kind}`);
  });

  // The judge would also agree with a coordinator that forms no convoys.
  test("the bursts had transactions and convoys of both outcomes", () => {
    expect([...seen].toSorted()).toEqual([
      "a convoy has aborted",
      "a convoy has committed",
      "a transaction has aborted",
      "a transaction has committed",
    ]);
  });
});
