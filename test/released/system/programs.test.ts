/** Programs that were written against release 55c67ae run with today's library and servers. */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compileFunction } from "node:vm";
import { Client as GrpcClient, credentials } from "@grpc/grpc-js";
import { loadFileDescriptorSetFromBuffer, type ServiceDefinition } from "@grpc/proto-loader";
import Database from "better-sqlite3";
import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import { connect, TransactionAborted, type SubmitRequest } from "../../../client/index.ts";
import { serveCoordinator, type RunningCoordinator } from "../../../coordinator/index.ts";
import type { ServeCoordinator } from "../../../runtime/node/index.ts";
import { serveParticipant, type ServeParticipant } from "../../../participant/index.ts";
import {
  simulatedCluster,
  type Fate,
  type SimulatedBranch,
  type SimulatedClient,
  type SimulatedSubmit,
  type SimulatedTransaction,
} from "../../../lab/testing/index.ts";
import { IMAGE, snapshots } from "../../../tools/surface/snapshots.ts";

const release = join(snapshots, "55c67ae");
const SCHEMA = `CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL CHECK (balance >= 0));
  INSERT INTO account VALUES (1, 100), (7, 100)`;
const PAY = "UPDATE account SET balance = balance + 1 WHERE id = 1";

interface Banks extends RunningCoordinator {
  /** Of the accounts 1 and 7 at bank-a, then at bank-b. */
  readonly balances: () => Promise<unknown[]>;
}

async function openBanks(): Promise<Banks> {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-programs-"));
  const options: ServeCoordinator & ServeParticipant = { log: pino({ level: "silent" }) };
  const common = { listen: "127.0.0.1:0", wal: { extendBytes: 1_048_576 } };
  const running = await serveCoordinator({ node: "coordinator-1", directory, ...common }, options);
  const banks = await Promise.all(
    ["bank-a", "bank-b"].map((node) => {
      const database = join(directory, `${node}.db`);
      new Database(database).exec(SCHEMA).close();
      return serveParticipant({ node, database, coordinators: [running.address], ...common }, options);
    }),
  );
  const client = connect(running.address);
  onTestFinished(async () => {
    client.close();
    await Promise.all([...banks, running].map((server) => server.close()));
    rmSync(directory, { recursive: true });
  });
  const balances = async (): Promise<unknown[]> => {
    const results = await Promise.all(banks.map(({ node }) => client.query(node, "SELECT balance FROM account")));
    return results.flatMap(({ rows }) => rows.flat());
  };
  await expect.poll(balances).toEqual([100, 100, 100, 100]);
  return { ...running, balances };
}

/** Runs the examples of one page as one program, with `imports` in place of what it imports. */
async function runExamples(page: string, imports: Readonly<Record<string, unknown>>): Promise<void> {
  const sections = readFileSync(join(release, "examples.md"), "utf8").split("\n## ");
  const blocks = [...(sections.find((section) => section.startsWith(page)) ?? "").matchAll(/```ts\n([^]*?)```/g)];
  const source = blocks.map(([, text = ""]) => text.replaceAll(/^import .*$/gm, "")).join("\n");
  const body = `${stripTypeScriptTypes(`async function program() {${source}}`)}; return program();`;
  await compileFunction(body, Object.keys(imports))(...Object.values(imports));
}

test.for([
  ["README.md", [0, 100, 100, 200]],
  ["docs/client.md", [90, 100, 100, 110]],
] as const)("the program of %s commits", async ([page, after]) => {
  const { address, balances } = await openBanks();
  const client = connect(address);
  onTestFinished(() => client.close());
  const printed: unknown[] = [];
  await runExamples(page, { connect: () => client, console: { log: (line: unknown) => printed.push(line) } });
  expect(printed).toEqual(["committed"]);
  await expect.poll(balances).toEqual(after);
});

test("the test of docs/testing.md passes", async () => {
  const tests: (() => Promise<void>)[] = [];
  const collect = (_title: string, run: () => Promise<void>): number => tests.push(run);
  await runExamples("docs/testing.md", { simulatedCluster, expect, test: collect });
  expect(tests).toHaveLength(1);
  for (const run of tests) await run();
});

test("a test names the types of the simulated client as that release did", async () => {
  const cluster = await simulatedCluster({ participants: { "bank-a": SCHEMA } });
  onTestFinished(() => cluster.close());
  const client: SimulatedClient = cluster.client;
  const late: Fate = { lateMs: 10 };
  cluster.messages(() => late);
  const request: SimulatedSubmit = {
    branches: [{ participant: "bank-a", operations: [{ sql: PAY }] }],
  };
  const branchOf = (transaction: SimulatedTransaction): SimulatedBranch => transaction.on("bank-a");
  await cluster.until(client.submit(request satisfies SubmitRequest));
  await cluster.until(client.transact((transaction) => branchOf(transaction).sql(PAY)));
  await cluster.settled();
  expect(cluster.query("bank-a", "SELECT balance FROM account WHERE id = 1").rows).toEqual([[102]]);
});

test("a program makes a TransactionAborted of an outcome without `retryable`", () => {
  const outcome = { kind: "aborted", transaction: "t", reason: "CONFLICT", detail: "", participant: null } as const;
  expect(new TransactionAborted(outcome).outcome).toEqual({ ...outcome, retryable: true });
});

test("a process asks the coordinator that it embeds", async () => {
  const { coordinator } = await openBanks();
  const seen: string[] = [];
  coordinator.watch(({ state }) => seen.push(state));
  const [kept, given] = [coordinator.begin(""), coordinator.begin("2pc", 5_000)];
  expect(coordinator.openNow().map(({ transaction }) => transaction)).toEqual([kept.id, given.id]);
  const open = await coordinator.status(kept.id);
  expect(open).toMatchObject({ state: "active", startedAtMs: open.startedAt?.getTime(), endedAtMs: 0 });
  expect(coordinator.missing(kept.id)).toBe("");
  expect(await new Promise((resolve) => coordinator.commit(kept.id, 0, resolve))).toMatchObject({
    outcome: "committed",
  });
  expect(await new Promise((resolve) => coordinator.abort(given.id, resolve))).toMatchObject({ outcome: "aborted" });
  await expect.poll(() => coordinator.list("aborted", 10, "").transactions).toMatchObject([{ transaction: given.id }]);
  await expect.poll(() => seen).toEqual(expect.arrayContaining(["active", "aborted"]));
});

test("a gRPC client that was generated from that release's files submits, and commits with its last work", async () => {
  const { address, balances } = await openBanks();
  const services = loadFileDescriptorSetFromBuffer(readFileSync(join(release, IMAGE)), { enums: String });
  const channel = new GrpcClient(address, credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
  onTestFinished(() => channel.close());
  const call = (service: string, name: string, request: object): Promise<Record<string, unknown>> => {
    const method = (services[`nemcon.v1.${service}`] as ServiceDefinition)[name];
    if (method === undefined) throw new Error(`The release has no method ${name}.`);
    const { path, requestSerialize, responseDeserialize } = method;
    return new Promise((resolve, reject) => {
      channel.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, answer) =>
        error === null ? resolve({ ...answer }) : reject(error),
      );
    });
  };
  const operations = [{ sql: { statement: PAY } }];
  const committed = { outcome: { kind: "OUTCOME_KIND_COMMITTED" } };
  const branches = [{ participant: "bank-b", operations }];
  expect(await call("Coordinator", "Submit", { branches })).toMatchObject(committed);
  const { transaction } = await call("Coordinator", "Begin", { initiator: "bank-a" });
  const work = { transaction, participant: "bank-a", operations };
  expect(await call("Participant", "Execute", work)).not.toHaveProperty("outcome");
  expect(await call("Participant", "Execute", { ...work, last: true })).toMatchObject(committed);
  await expect.poll(balances).toEqual([102, 100, 101, 100]);
});
