/** What is under way when a server stops: transactions that were begun end, and whoever asked over HTTP gets an answer. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { AnyCoordinator } from "../../../node/client/connection/any-coordinator.ts";
import type { Transaction } from "../../../node/client/index.ts";
import { serveParticipant, type RunningParticipant } from "../../../participant/index.ts";
import { loadConfig } from "../../../runtime/host/config/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { CoordinatorStub } from "../../../runtime/net/grpc/index.ts";
import { Cluster, until } from "../client/cluster.ts";

/** A cluster where a transaction has locked the rows of bank-b. */
async function withLock(stopMs = 10_000): Promise<{ readonly cluster: Cluster; readonly holder: Transaction }> {
  const cluster = await Cluster.start({
    participant: { "times.lockWaitMs": "20000" },
    coordinator: { "times.stopMs": String(stopMs) },
  });
  onTestFinished(() => cluster.close());
  const holder = await cluster.client().begin();
  await holder.on("bank-b").sql("UPDATE account SET balance = 0");
  return { cluster, holder };
}

/** A participant as `nemcon sidecar` runs it. */
async function besideApplication({ coordinator }: Cluster): Promise<RunningParticipant> {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-stop-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const database = join(directory, "shop.db");
  new Database(database).exec("CREATE TABLE item (name TEXT)").close();
  const service = new AnyCoordinator([coordinator.address]);
  onTestFinished(() => service.close());
  const flags = { node: "shop", database, coordinators: coordinator.address, listen: "127.0.0.1:0" };
  const server = await serveParticipant(loadConfig("participant", { file: null, environment: {}, flags }), {
    log: silentLog(),
    isBesideApplication: true,
    http: { transactions: service, messages: service.messages },
  });
  await until(() => coordinator.coordinator.engine.cluster.peer("shop") !== undefined);
  return server;
}

const post = (address: string, path: string, body: unknown, headers = {}): Promise<Response> =>
  fetch(`http://${address}/v1/transactions${path}`, {
    method: "POST",
    headers: { "Content-Type": "application/json", ...headers },
    body: JSON.stringify(body),
  });
const statement = "UPDATE account SET balance = balance + 1";
const update = { participant: "bank-b", operations: [{ sql: statement }] };
const insert = { participant: "shop", operations: [{ sql: "INSERT INTO item VALUES ('book')" }] };

test.each(["2pc", "3pc"])(
  "a sidecar keeps its links until the application's requests are answered: %s",
  async (protocol) => {
    const { cluster, holder } = await withLock();
    const server = await besideApplication(cluster);
    const reader = fetch(`http://${server.address}/v1/messages/orders?at=bank-a&waitMs=20000`);
    const asked = post(server.address, "", { protocol, branches: [insert, update] });
    await until(() => server.participant.branches().length === 1);
    await (await fetch(`http://${server.address}/livez`)).text();
    const closed = server.close();
    const late = post(server.address, "", { protocol, branches: [insert] });
    // It waits for nothing that will not come.
    expect((await reader).status).toBe(503);
    await holder.abort();
    expect(await (await asked).json()).toMatchObject({ outcome: "committed" });
    expect(await (await late).json()).toMatchObject({ outcome: "committed" });
    await closed;
  },
);

test("a coordinator that stops tells who waits by which id to ask", async () => {
  const { cluster } = await withLock(300);
  const { address } = cluster.coordinator;
  const begun = (await (await post(address, "/begin", {})).json()) as { transaction: string };
  const asked = [
    post(address, "", { branches: [update] }),
    post(address, `/${begun.transaction}/branches/bank-b`, { operations: update.operations }),
  ];
  const stub = new CoordinatorStub(address);
  onTestFinished(() => stub.close());
  const overGrpc = new Promise((resolve, reject) => {
    const request = {
      branches: [{ participant: "bank-b", operations: [{ sql: { statement } }] }],
    };
    stub.Submit(request, (error, answer) => (error === null ? resolve(answer) : reject(error)));
  });
  await until(() => cluster.participant("bank-b").participant.branches().length === 4);
  const closed = cluster.coordinator.close();
  const ready = await fetch(`http://${address}/readyz`);
  expect([ready.status, ready.headers.get("connection")]).toEqual([503, "close"]);
  await closed;
  expect(await overGrpc).toMatchObject({
    outcome: { transaction: expect.stringMatching(/^coordinator-1\./), kind: "OUTCOME_KIND_PENDING" },
  });
  for (const response of await Promise.all(asked)) {
    const { transaction, outcome } = (await response.json()) as { transaction: string; outcome: string };
    expect([response.status, outcome]).toEqual([202, "unknown"]);
    expect(response.headers.get("location")).toBe(`/v1/transactions/${transaction}`);
  }
});

test("a coordinator that stops answers who waits for an earlier transaction with the same key", async () => {
  const cluster = await Cluster.start({
    participant: { "times.lockWaitMs": "20000" },
    coordinator: { "times.stopMs": "300" },
  });
  onTestFinished(() => cluster.close());
  const { address } = cluster.coordinator;
  const key = { "Idempotency-Key": "transfer-17" };
  const begun = (await (await post(address, "/begin", { keyAt: "bank-b" }, key)).json()) as { transaction: string };
  await post(address, `/${begun.transaction}/branches/bank-b`, { operations: update.operations });
  const { participant } = cluster.participant("bank-b");
  const again = post(address, "/begin", { keyAt: "bank-b" }, key);
  await until(() => participant.branches().length === 2);
  await cluster.coordinator.close();
  expect(await (await again).json()).toMatchObject({ reason: "SHUTTING_DOWN" });
});

/** Sends one transaction after the other over 32 connections that it keeps open, until it is told to go elsewhere. */
const callers = `
  import { once } from "node:events";
  import { Agent, request } from "node:http";
  import { json } from "node:stream/consumers";
  const [url, body] = process.argv.slice(1);
  const agent = new Agent({ keepAlive: true });
  const headers = { "Content-Type": "application/json" };
  const seen = {};
  let isTold = false;
  const count = (what) => (seen[what] = (seen[what] ?? 0) + 1);
  const call = async () => {
    for (;;) {
      const sent = request(url, { method: "POST", headers, agent }).end(body);
      try {
        const [response] = await once(sent, "response");
        const { outcome, reason } = await json(response);
        count(outcome ?? reason);
        if (reason === "SHUTTING_DOWN") return;
        if (seen.committed > 100 && !isTold) isTold = console.log("under load") === undefined;
      } catch ({ code }) {
        count(sent.reusedSocket || sent.res !== null ? code : "no new connection");
        return;
      }
    }
  };
  await Promise.all(Array.from({ length: 32 }, call));
  console.log(JSON.stringify(seen));
`;

test("callers that keep their connections open get an answer to each request that a stopping server took", async () => {
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.close());
  const url = `http://${cluster.coordinator.address}/v1/transactions`;
  const branches = [{ participant: "bank-a", operations: [{ sql: "SELECT 1" }] }];
  const args = ["--input-type=module", "-e", callers, url, JSON.stringify({ branches })];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(child, "close");
  let said = "";
  child.stdout.setEncoding("utf8").on("data", (part) => (said += part));
  await until(() => said.includes("under load"));
  await cluster.coordinator.close();
  await ended;
  const seen = JSON.parse(said.slice(said.indexOf("{"))) as Record<string, number>;
  // The system refuses a connection that comes too late, and resets one that comes while the port is being closed.
  const told = ["committed", "unknown", "SHUTTING_DOWN", "no new connection"];
  expect(Object.keys(seen).filter((answer) => !told.includes(answer))).toEqual([]);
  expect(seen["SHUTTING_DOWN"]).toBeGreaterThan(0);
});
