/** Idempotency keys in a simulated cluster with real databases and the client library. */

import { expect, test } from "vitest";
import type { Transaction } from "../../../node/client/index.ts";
import { atEveryCrash, simulatedCluster, type SimulatedCluster } from "../../../lab/testing/index.ts";
import { sampled } from "../../support/counts.ts";

const participants = {
  hall: "CREATE TABLE seat(name TEXT PRIMARY KEY); INSERT INTO seat VALUES ('a'); CREATE TABLE sold(number INTEGER)",
  bank: "CREATE TABLE paid(number INTEGER)",
};

function count(cluster: SimulatedCluster, participant: keyof typeof participants, table: string): unknown {
  return cluster.query(participant, `SELECT count(*) FROM ${table}`).rows[0]?.[0];
}

test("a branch keeps its key if its first statement fails", async () => {
  const cluster = await simulatedCluster({ participants });
  const sell = async (transaction: Transaction): Promise<string> => {
    const hall = transaction.on("hall");
    await expect(hall.sql("INSERT INTO seat VALUES ('a')")).rejects.toMatchObject({ reason: "OPERATION_FAILED" });
    await hall.sql("INSERT INTO sold VALUES (1)");
    return "sold";
  };
  for (let time = 1; time <= 2; time += 1)
    expect(await cluster.until(cluster.client.transact(sell, { key: "k", keyAt: "hall" }))).toMatchObject({
      value: "sold",
    });
  expect(count(cluster, "hall", "sold")).toBe(1);
  cluster.close();
});

test("a repeated request has all results, also of a participant that restarts meanwhile", async () => {
  const cluster = await simulatedCluster({ participants, coordinators: 2 });
  const branches = (["hall", "bank"] as const).map((participant) => ({
    participant,
    operations: [{ sql: participant === "hall" ? "INSERT INTO sold VALUES (1)" : "INSERT INTO paid VALUES (1)" }],
  }));
  const submit = () => cluster.until(cluster.client.submit({ key: "k", branches, timeoutMs: 20_000 }));
  const first = await submit();
  cluster.kill("bank", "now", { downMs: 3_000 });
  cluster.kill("coordinator-1", "now", { downMs: 1_000 });
  expect(await submit()).toEqual(first);
  cluster.close();
});

test("a repeated function is not told that it was aborted, while a participant is down", async () => {
  const cluster = await simulatedCluster({ participants, coordinators: 2 });
  const sell = async (transaction: Transaction): Promise<string> => {
    await transaction.on("bank").sql("INSERT INTO paid VALUES (1)");
    return "sold";
  };
  const run = () => cluster.until(cluster.client.transact(sell, { key: "k", keyAt: "bank", timeoutMs: 20_000 }));
  const { transaction } = await run();
  cluster.kill("bank", "now", { downMs: 5_000 });
  await cluster.run(2_000);
  expect(await run()).toMatchObject({ kind: "committed", transaction, value: "sold" });
  expect(count(cluster, "bank", "paid")).toBe(1);
  cluster.close();
});

test("a repeated request is listed once", async () => {
  const cluster = await simulatedCluster({ participants });
  const branches = [{ participant: "hall", operations: [{ sql: "INSERT INTO sold VALUES (1)" }] }];
  for (let time = 1; time <= 3; time += 1) await cluster.until(cluster.client.submit({ key: "k", branches }));
  const listed = async (): Promise<string[]> => {
    const states: string[] = [];
    for await (const { state } of cluster.client.transactions()) states.push(state);
    return states;
  };
  expect(await cluster.until(listed())).toEqual(["committed"]);
  cluster.close();
});

test("a key holds if the only statement begins the commit", async () => {
  const cluster = await simulatedCluster({ participants });
  const sell = (transaction: Transaction) =>
    transaction.on("hall").sql("INSERT INTO sold VALUES (1)", [], { last: true });
  const run = () => cluster.client.transact(sell, { key: "k", keyAt: "hall", initiator: "hall" });
  const told = await cluster.until(Promise.all([run(), run()]));
  const again = await cluster.until(run());
  expect(new Set([...told, again].map((each) => each.kind === "committed" && each.transaction)).size).toBe(1);
  expect(count(cluster, "hall", "sold")).toBe(1);
  cluster.close();
});

const ways = (["2pc", "3pc", "paxos-commit", "2pc-presumed-commit"] as const).flatMap((protocol) =>
  (["submit", "transact"] as const).map((how) => ({ protocol, how })),
);
test.each(sampled(ways, 5))("$protocol, $how: whatever crashes, a repeated request has its effect once", (way) =>
  atEveryCrash(async (open) => {
    const { protocol, how } = way;
    const cluster = await open({
      participants,
      protocol,
      coordinators: 2,
      acceptors: protocol === "paxos-commit" ? 1 : 0,
    });
    const { client } = cluster;
    const sell = async (transaction: Transaction): Promise<void> => {
      await transaction.on("hall").sql("INSERT INTO sold VALUES (1)");
      await transaction.on("bank").sql("INSERT INTO paid VALUES (1)");
    };
    const branches = [
      { participant: "hall", operations: [{ sql: "INSERT INTO sold VALUES (1)" }] },
      { participant: "bank", operations: [{ sql: "INSERT INTO paid VALUES (1)" }] },
    ];
    const run = () =>
      how === "submit" ? client.submit({ branches, key: "k" }) : client.transact(sell, { key: "k", keyAt: "hall" });
    const told = await cluster.until(Promise.allSettled([run(), run()]));
    const last = await cluster.until(run());
    expect(last.kind, JSON.stringify(last)).toBe("committed");
    for (const each of told)
      if (each.status === "fulfilled" && each.value.kind === "committed")
        expect(each.value.transaction).toBe(last.kind === "committed" ? last.transaction : "");
    await cluster.settled();
    expect([count(cluster, "hall", "sold"), count(cluster, "bank", "paid")]).toEqual([1, 1]);
  }),
);
