/** A real Prometheus scrapes real servers: a healthy cluster fires no alert, and each failure fires its own. */

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import { Client as PostgresClient } from "pg";
import { afterAll, beforeAll, expect, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { byTier } from "../../support/counts.ts";
import { startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { outboxDefinition } from "../../support/outbox.ts";
import { panelQueries, shippedRules, startPrometheus, type Labels, type Prometheus } from "../../support/prometheus.ts";
import { securedCoordinator } from "../../support/secured-coordinator.ts";
import { Cluster, eventually, main, NEVER_MS, RECOVERY_MS, Server } from "../../support/processes/processes.ts";
import { ReplicaProcess } from "../../support/replicas/replicas.ts";
import { documentedMetrics, seenIn, servedMetrics, unknownIn } from "./metric-names.ts";

/** How long a minute of the rules takes here. */
const MINUTE_MS = 2_000;
const HEALTHY_MINUTES = byTier({ quick: 2, ci: 2, soak: 15 });
/** Half of the connections are the superuser's, so the servers can connect while none is free. */
const LIMITS = { max_connections: 60, superuser_reserved_connections: 30, max_prepared_transactions: 10 } as const;

let cluster: Cluster;
let postgres: DatabaseServer;
let prometheus: Prometheus;
/** A participant on PostgreSQL. */
let orders: Server;
/** A participant with an outbox. */
let mailer: Server;
const mailerFile = (): string => join(cluster.directory, "mailer.db");
/** Coordinators of no participant, with their journals in PostgreSQL. */
let replicas: readonly [ReplicaProcess, ReplicaProcess];
const servers = (): Server[] => [...cluster.servers, orders, mailer, ...replicas];

beforeAll(async () => {
  cluster = await Cluster.open({ standbys: 1, participantArgs: ["--times-lock-wait-ms", String(NEVER_MS)] });
  const [own = "", a = "", b = "", ofMailer = ""] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  // First, since Prometheus takes five seconds to find its targets.
  prometheus = await startPrometheus(
    [...cluster.servers.map(({ address }) => address), own, a, b, ofMailer],
    MINUTE_MS,
  );
  postgres = await startServer("postgres", LIMITS);
  await postgres.create("orders", "CREATE TABLE entry (id int)");
  await postgres.create("journals");
  const coordinators = [cluster.coordinator, ...cluster.standbys].map(({ address }) => address).join(",");
  const flags = ["--database", postgres.urlOf("orders"), "--coordinators", coordinators, "--connections", "2"];
  const directory = (name: string): string => join(cluster.directory, name);
  orders = new Server("orders", own, ["participant", "--node", "orders", "--directory", directory("orders"), ...flags]);
  new Database(mailerFile()).exec(outboxDefinition("sqlite")).close();
  const sending = ["--database", mailerFile(), "--outbox", "outbox", "--coordinators", cluster.coordinator.address];
  mailer = new Server("mailer", ofMailer, ["participant", "--node", "mailer", ...sending]);
  const replica = (name: string, address: string): ReplicaProcess =>
    new ReplicaProcess(name, address, directory(name), ["coordinator", "--journal", postgres.urlOf("journals")]);
  replicas = [replica("replica-a", a), replica("replica-b", b)];
  await Promise.all([cluster.start(), orders.start(), mailer.start(), ...replicas.map((each) => each.start())]);
});

afterAll(async () => {
  await Promise.all([prometheus.close(), orders.kill(), mailer.kill(), ...replicas.map((each) => each.kill())]);
  await Promise.all([cluster.close(), postgres.close()]);
});

const entry = { participant: "orders", operations: [{ sql: "INSERT INTO entry VALUES (1)" }] };
const update = (participant: string, customer: number) => ({
  participant,
  operations: [{ sql: `UPDATE checking SET balance = balance + 1 WHERE customer = ${customer}` }],
});
const send = (topic: string) =>
  cluster.client.submit({ branches: [{ participant: "bank-a", operations: [{ message: { topic, body: 1 } }] }] });

/** Submits once, without the library's retries. */
function post({ address }: Server, ...branches: readonly unknown[]): Promise<string> {
  const body = JSON.stringify({ protocol: "2pc", timeoutMs: 300_000, branches });
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body };
  return fetch(`http://${address}/v1/transactions`, request).then((answer) => answer.text());
}

/** Waits until the alert fires with these labels. @param meanwhile is repeated until then @returns its summary */
async function fires(alertname: string, labels: Labels = {}, meanwhile?: () => Promise<unknown>): Promise<string> {
  let firing: Labels[] = [];
  const found = (): Labels | undefined =>
    firing.find((alert) => Object.entries({ alertname, ...labels }).every(([name, value]) => alert[name] === value));
  await eventually(
    () => `${alertname} fires, and these do: ${firing.map((alert) => alert["summary"]).join("; ")}`,
    async () => {
      await meanwhile?.();
      firing = await prometheus.firing();
      return found() !== undefined;
    },
  );
  const summary = found()?.["summary"] ?? "";
  expect(summary).not.toMatch(/<no value>|<error/);
  return summary;
}

const holds = (replica: ReplicaProcess, count: number): Promise<void> =>
  eventually(`${replica.name} holds ${count}`, async () => (await replica.metric("nemcon_journals_held")) === count);

test("under load and after a rolling restart of replicas, no alert fires or is about to", async () => {
  for (const replica of replicas) {
    await replica.kill("SIGTERM");
    await replica.start();
  }
  const counted = (name: string): Promise<number[]> => Promise.all(replicas.map((each) => each.metric(name)));
  expect(await counted("nemcon_takeovers_total")).not.toContain(0);
  expect(await counted("nemcon_failovers_total")).toEqual([0, 0]);

  const stop = new AbortController();
  await send("orders");
  const worker = cluster.client.consume(
    "orders",
    { at: "bank-a", as: "billing", signal: stop.signal },
    async () => undefined,
  );
  // A machine that stalls makes servers miss scrapes, so the test waits for a span without that. The servers have been
  // scraped for all of it.
  const span = `${HEALTHY_MINUTES * MINUTE_MS}ms`;
  const ringing = `count_over_time(ALERTS[${span}])`;
  const quiet = `count(up offset ${span} == 1) == ${servers().length} unless on () ${ringing}`;
  let alerts: Labels[] = [];
  await eventually(
    () => `no alert, and there are ${JSON.stringify(alerts)}`,
    async () => {
      const load = [1, 2, 3, 4, 5, 6].map((id) => cluster.client.submit({ branches: [entry, update("bank-a", id)] }));
      for (const { kind } of await Promise.all([...load, send("orders")])) expect(kind).toBe("committed");
      alerts = await prometheus.query(ringing);
      // Later tests need the consumer, which a participant knows only after its first commit.
      const hasConsumed = (await prometheus.query('{__name__=~"nemcon_.+",consumer="billing"}')).length > 0;
      return hasConsumed && (await prometheus.query(quiet)).length > 0;
    },
    RECOVERY_MS + HEALTHY_MINUTES * MINUTE_MS,
  ).finally(() => stop.abort());
  await worker;
});

/** Only a server with TLS has samples of callers' certificates. */
async function allMetrics(): Promise<string[]> {
  const texts = await Promise.all(
    servers().map(async ({ address }) => (await fetch(`http://${address}/metrics`)).text()),
  );
  const secured = await securedCoordinator();
  await (await secured.caller(365)).dial();
  return [...texts, await secured.metrics()];
}

test("the reference lists exactly the metrics that servers have, with their types and labels", async () => {
  // Without an open transaction, nemcon_open_transactions has no sample that shows its label.
  const open = await cluster.client.begin();
  const texts = await allMetrics();
  await open.abort();
  const page = readFileSync(new URL("../../../docs/reference/metrics.md", import.meta.url), "utf8");
  expect(documentedMetrics(page)).toEqual(servedMetrics(texts.join("")));
});

test("every metric and label of the rules, the dashboard and the manual is one that servers have", async () => {
  await (await cluster.client.begin()).abort();
  const texts = await allMetrics();
  const seen = seenIn(texts.join("").split("\n"));
  expect([
    ...shippedRules().flatMap(({ expr, annotations }) => unknownIn(expr, annotations.summary, seen)),
    ...panelQueries("5m").flatMap(({ expr, legendFormat }) => unknownIn(expr, legendFormat, seen)),
    ...unknownIn(readFileSync(new URL("../../../docs/operate/operations.md", import.meta.url), "utf8"), "", seen),
  ]).toEqual([]);
  const wrong = 'sum by (place) (nemcon_peer_up{role="king"}) + nemcon_peers';
  expect(unknownIn(wrong, "{{peer}} {{ $labels.town }}", seen)).toEqual([
    'role="king"',
    "nemcon_peers",
    "place",
    "town",
  ]);
});

test("a row that is parked in an outbox", async () => {
  const database = new Database(mailerFile(), { timeout: 300_000 });
  database.exec("PRAGMA ignore_check_constraints = ON; INSERT INTO outbox (topic, body) VALUES ('t', '{')").close();
  expect(await fires("NemconOutboxStuck")).toContain(mailer.address);
});

test.concurrent("a dead coordinator with a branch in doubt, which then gets a heuristic outcome", async () => {
  const [dying, bank] = [cluster.standbys[0]!, cluster.participants[0]!];
  // As long as its row at bank-b is locked, the transaction is not decided.
  const holder = await cluster.client.begin();
  await holder.on("bank-b").run(update("bank-b", 50).operations[0]!);
  const answer = post(dying, update("bank-a", 50), update("bank-b", 50)).catch(() => "");
  let id: string | undefined;
  await eventually("bank-a is in doubt", async () => {
    const listed = (await (await fetch(`http://${bank.address}/v1/in-doubt`)).json()) as { transactions: Labels[] };
    id = listed.transactions.map((each) => each["transaction"]).find((each) => each?.startsWith(`${dying.name}.`));
    return id !== undefined;
  });
  await dying.kill();
  await Promise.all([answer, holder.abort()]);
  await fires("NemconServerDown", { instance: dying.address });
  const summary = await fires("NemconTransactionWaits", { instance: bank.address, state: "in-doubt" });
  expect(summary).toContain(`A transaction at ${bank.address} has been in-doubt`);

  const resolve = ["operator", "resolve", id ?? "", "--at", bank.address, "--decision", "abort", "--reason", "lost"];
  await promisify(execFile)(process.execPath, [main, ...resolve, "--yes"]);
  await fires("NemconDataNeedsRepair", { instance: bank.address });
  await fires("NemconNoLink", { instance: bank.address, peer: dying.name });
});

test.concurrent("a consumer whose workers are gone", async () => {
  await send("orders");
  expect(await fires("NemconConsumerStuck", { topic: "orders", consumer: "billing" })).toContain("billing of orders");
});

test.concurrent("a consumer that parks a message", async () => {
  await send("refunds");
  const stop = new AbortController();
  const quietly = { onFailure: () => undefined, onNotice: () => undefined };
  const options = { at: "bank-a", as: "failing", attempts: 1, signal: stop.signal, ...quietly };
  const worker = cluster.client.consume("refunds", options, () => Promise.reject(new Error("no such order")));
  const summary = await fires("NemconParkedMessages", { topic: "refunds" }).finally(() => stop.abort());
  expect(summary).toMatch(/^1 messages of refunds .* parked for failing$/);
  await worker;
});

test.concurrent("another program takes PostgreSQL's connections and prepared slots", async ({ onTestFinished }) => {
  for (let at = 0; at < LIMITS.max_connections - LIMITS.superuser_reserved_connections; at += 1) {
    const other = new PostgresClient(postgres.urlOf("postgres"));
    await other.connect();
    onTestFinished(() => other.end());
    if (at < LIMITS.max_prepared_transactions) await other.query(`BEGIN; PREPARE TRANSACTION 'other-${at}'`);
  }
  expect(await fires("NemconFewConnections", { instance: orders.address })).toContain("has 0 free connections");
  expect(await fires("NemconFewPreparedSlots", { instance: orders.address })).toContain("can prepare 0 more");
});

test.concurrent("a replica that dies again and again", async () => {
  const [survivor, dying] = replicas;
  const summary = await fires("NemconRepeatedTakeovers", {}, async () => {
    await holds(survivor, 1);
    await dying.kill();
    await holds(survivor, 2);
    await dying.start();
  });
  expect(summary).toContain("Replicas of nemcon have lost their journals");
});

test("PostgreSQL is down: its participant, the transactions that need it, and the replicas' store", async () => {
  await postgres.kill();
  await fires("NemconManyAborts", {}, () => post(cluster.coordinator, entry));
  expect(await fires("NemconDatabaseDown", { instance: orders.address })).toContain(`${orders.address} takes no work`);
  for (const { address } of replicas) await fires("NemconJournalStoreAway", { instance: address });
});

test("each panel of the dashboard has had something to show", async () => {
  const empty: string[] = [];
  for (const { expr } of panelQueries(`${2 * MINUTE_MS}ms`))
    if ((await prometheus.query(`count_over_time((${expr})[5m:1s])`)).length === 0) empty.push(expr);
  // Bytes wait only for a peer that is slow.
  expect(empty.filter((expr) => !expr.startsWith("nemcon_peer_queued_bytes"))).toEqual([]);
});
