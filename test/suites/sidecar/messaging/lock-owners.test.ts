/** Locks go when nobody is left who could commit: a client that hangs or closes, a coordinator that is gone. */

import { execFile, spawn } from "node:child_process";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect, type Client } from "../../../../node/client/index.ts";
import { Cluster, eventually, main, NEVER_MS } from "../../../support/processes/processes.ts";
import { firstOutput } from "../../../support/first-output.ts";

const update = "UPDATE checking SET balance = balance + 1 WHERE customer = ?";

let cluster: Cluster;
beforeAll(async () => {
  // So the idle time is not what frees a row.
  const neverIdle = ["--times-idle-ms", String(NEVER_MS)];
  cluster = await Cluster.open({
    standbys: 1,
    customers: 8,
    coordinatorArgs: neverIdle,
    participantArgs: ["--times-lock-wait-ms", "120000", ...neverIdle],
  });
  await cluster.start();
  await cluster.meshed();
});
afterAll(() => cluster.close());

/** How the transaction ends of somebody else who waits for a customer's row. */
async function nextOne(customer: number, client: Client): Promise<string> {
  const { kind } = await client.submit({
    retryConflicts: true,
    timeoutMs: 45_000,
    branches: [{ participant: "bank-a", operations: [{ sql: update, parameters: [customer] }] }],
  });
  return kind;
}

test("a client that hangs in the middle holds its rows until its own deadline", async () => {
  const client = connect(cluster.coordinator.address);
  const reached = Promise.withResolvers<void>();
  const hangs = client.transact(
    async (transaction) => {
      await transaction.on("bank-a").sql(update, [1]);
      reached.resolve();
      await new Promise(() => undefined);
    },
    { timeoutMs: 2_000 },
  );
  void hangs;
  await reached.promise;
  expect(await nextOne(1, cluster.client)).toBe("committed");
  client.close();
});

test("a client that is closed leaves no transaction open", async () => {
  const client = connect(cluster.coordinator.address);
  const transaction = await client.begin();
  await transaction.on("bank-a").sql(update, [2]);
  client.close();
  expect(await nextOne(2, cluster.client)).toBe("committed");
});

test("a client that is killed leaves no row locked", async () => {
  const program = new URL("open-client.ts", import.meta.url).pathname;
  const client = spawn(process.execPath, [program, cluster.coordinator.address, "5"], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  await firstOutput(client.stdout);
  client.kill("SIGKILL");
  expect(await nextOne(5, cluster.client)).toBe("committed");
  await cluster.settled();
});

test("who holds a row, and whom that holds up, is told by a command", async () => {
  const patient = { timeoutMs: 120_000 };
  const [holder, waiter] = [await cluster.client.begin(patient), await cluster.client.begin(patient)];
  await holder.on("bank-a").sql(update, [3]);
  const waiting = waiter.on("bank-a").sql(update, [3], patient);
  const locks = async (...args: string[]) =>
    promisify(execFile)(process.execPath, [main, "operator", "locks", ...args, "--at", cluster.coordinator.address]);
  let told = "";
  await eventually(
    () => `both are shown: ${told}`,
    async () => {
      told = (await locks("bank-a", "--json")).stdout;
      const { branches } = JSON.parse(told) as { branches: { waitsFor: string[] }[] };
      return branches.some(({ waitsFor }) => waitsFor.includes(holder.id));
    },
  );
  expect(JSON.parse(told)).toMatchObject({
    branches: [
      { transaction: holder.id, state: "active", waiting: [waiter.id] },
      { transaction: waiter.id, waitsFor: [holder.id] },
    ],
  });
  await holder.abort();
  await waiting;
  await waiter.abort();
});

test("a coordinator that is gone leaves no row locked that nobody voted for", async () => {
  const [standby] = cluster.standbys;
  const [lost, other] = [connect(cluster.coordinator.address), connect(standby?.address ?? "")];
  const transaction = await lost.begin();
  await transaction.on("bank-a").sql(update, [4]);
  await cluster.coordinator.kill();
  expect(await nextOne(4, other)).toBe("committed");
  lost.close();
  other.close();
  await cluster.start();
});
