/** `keyAt`, and keys without it, in a simulated cluster with real databases and the client library. */

import { expect, onTestFinished, test } from "vitest";
import type { Transaction } from "../../../node/client/index.ts";
import { atEveryCrash, simulatedCluster, type SimulatedCluster } from "../../../lab/testing/index.ts";
import { sampled } from "../../support/counts.ts";

const PARCELS = "CREATE TABLE parcel(number INTEGER)";
const SEND = "INSERT INTO parcel VALUES (1)";
const participants = { orders: PARCELS, north: PARCELS, south: PARCELS };
const keyed = { key: "k", keyAt: "orders", timeoutMs: 20_000 };

async function started(): Promise<SimulatedCluster> {
  const cluster = await simulatedCluster({ participants, coordinators: 2 });
  onTestFinished(() => cluster.close());
  return cluster;
}

const parcels = (cluster: SimulatedCluster) =>
  ["north", "south"].map((name) => Number(cluster.query(name, "SELECT count(*) FROM parcel").rows[0]?.[0]));

/** A function that picks another warehouse each time that it runs. */
function picking() {
  const picked: string[] = [];
  const send = async (transaction: Transaction): Promise<string> => {
    const warehouse = picked.length % 2 === 0 ? "north" : "south";
    picked.push(warehouse);
    await transaction.on(warehouse).sql(SEND);
    return warehouse;
  };
  return { picked, send };
}

test.each(["orders", "north"])("the function does not run again while %s is down", async (down) => {
  const [cluster, { picked, send }] = [await started(), picking()];
  const { transaction } = await cluster.until(cluster.client.transact(send, keyed));
  cluster.kill(down, "now", { downMs: 5_000 });
  await cluster.run(2_000);
  expect(await cluster.until(cluster.client.transact(send, keyed))).toMatchObject({ transaction, value: "north" });
  expect(picked).toEqual(["north"]);
});

test("of runs that begin at once, at two coordinators, one commits", async () => {
  const [cluster, { send }] = [await started(), picking()];
  const told = await cluster.until(Promise.all([1, 2, 3, 4].map(() => cluster.client.transact(send, keyed))));
  expect(told[0]).toMatchObject({ kind: "committed" });
  expect(new Set(told.map((each) => each.kind === "committed" && `${each.transaction} ${each.value}`)).size).toBe(1);
  await cluster.run(1_000);
  expect(parcels(cluster).toSorted((a, b) => a - b)).toEqual([0, 1]);
});

test("a function that changes nothing uses its key up, and one that throws does not", async () => {
  const cluster = await started();
  const run = (work: () => Promise<number>) => cluster.until(cluster.client.transact(work, keyed));
  await expect(run(() => Promise.reject(new Error("no")))).rejects.toThrow("no");
  expect(await run(() => Promise.resolve(1))).toMatchObject({ value: 1 });
  expect(await run(() => Promise.resolve(2))).toMatchObject({ value: 1 });
});

test("a submit to another participant is refused by the key's home", async () => {
  const cluster = await started();
  const send = (participant: string) =>
    cluster.until(cluster.client.submit({ ...keyed, branches: [{ participant, operations: [{ sql: SEND }] }] }));
  const first = await send("north");
  expect(first).toMatchObject({ kind: "committed", results: { north: [{ rowsAffected: 1 }] } });
  expect(await send("north")).toEqual(first);
  expect(await send("south")).toMatchObject({ reason: "KEY_REUSED" });
  await cluster.run(1_000);
  expect(parcels(cluster)).toEqual([1, 0]);
});

test("a home without a key, and one that is unknown, are refused, and leave nothing open", async () => {
  const [cluster, { picked, send }] = [await started(), picking()];
  const { client } = cluster;
  const branches = [{ participant: "north", operations: [{ sql: SEND }] }];
  await expect(cluster.until(client.transact(send, { keyAt: "orders" }))).rejects.toThrow("no idempotency key");
  await expect(cluster.until(client.submit({ keyAt: "orders", branches }))).rejects.toThrow("no idempotency key");
  await expect(cluster.until(client.transact(send, { ...keyed, keyAt: "ordres" }))).rejects.toThrow("ordres");
  expect(picked).toEqual([]);
  expect(await cluster.until(client.transactions({ state: "active" }).next())).toMatchObject({ done: true });
});

test("a key from a clock that is years ahead is refused", async () => {
  const cluster = await started();
  const key = "key-0fffffff-ffff-7fff-8fff-ffffffffffff";
  await expect(cluster.until(cluster.client.transact(picking().send, { key }))).rejects.toThrow("Correct the clock");
});

test("a key without a home is refused before the function runs", async () => {
  const cluster = await started();
  const refused = cluster.client.transact(async () => expect.unreachable(), { key: "a" });
  await expect(cluster.until(refused)).rejects.toThrow("needs keyAt");
});

test.each(sampled(["2pc", "3pc", "paxos-commit"] as const, 3))(
  "%s: whatever crashes, one warehouse sends",
  (protocol) =>
    atEveryCrash(async (open) => {
      const acceptors = protocol === "paxos-commit" ? 1 : 0;
      const [cluster, { send }] = [await open({ participants, protocol, coordinators: 2, acceptors }), picking()];
      const run = () => cluster.until(cluster.client.transact(send, keyed).catch(() => null));
      await run();
      expect(await run()).toMatchObject({ kind: "committed" });
      await cluster.settled();
      expect(parcels(cluster).toSorted((a, b) => a - b)).toEqual([0, 1]);
    }),
);
