/** Messages with one key keep their order when a decision is late, in a simulated cluster with real databases. */

import { expect, onTestFinished, test } from "vitest";
import { simulatedCluster } from "../../../lab/testing/index.ts";

const participants = { shop: "CREATE TABLE t(n INTEGER)", bank: "CREATE TABLE t(n INTEGER CHECK (n >= 0))" };

/** The transaction of message 1 has ended, and its decision does not reach the shop until `heal`. */
async function withLateDecision(amount: number) {
  const cluster = await simulatedCluster({ participants, coordinators: 2, protocol: "2pc" });
  const stop = new AbortController();
  onTestFinished(() => (stop.abort(), cluster.close()));
  // A function may run twice for a message.
  const got = new Set<unknown>();
  void cluster.client.consume("events", { at: "shop", as: "reader", signal: stop.signal }, (messages) =>
    Promise.resolve(messages.map(({ body }) => got.add(body))),
  );
  await cluster.run(1_000);
  const messagesOf = (...all: [string, number][]) =>
    all.map(([key, body]) => ({ message: { topic: "events", key, body } }));
  // With one branch a transaction commits in one phase, and needs no decision.
  const send = (...all: [string, number][]) =>
    cluster.until(cluster.client.submit({ branches: [{ participant: "shop", operations: messagesOf(...all) }] }));
  cluster.messages(({ to, kind }) => (to === "shop" && kind.startsWith("decision") ? "is lost" : "arrives"));
  const branches = [
    { participant: "shop", operations: messagesOf(["a", 1]) },
    { participant: "bank", operations: [{ sql: `INSERT INTO t VALUES (${amount})` }] },
  ];
  const { kind } = await cluster.until(cluster.client.submit({ branches }));
  return { cluster, got, send, kind };
}

test.each([
  [1, "committed", [1, 2, 4]],
  [-1, "aborted", [2, 4]],
])("later ones wait, also over a restart, and those with other keys do not: %i, %s", async (amount, told, rest) => {
  const { cluster, got, send, kind } = await withLateDecision(amount);
  expect(kind).toBe(told);
  expect(await send(["a", 2], ["b", 3])).toMatchObject({ kind: "committed" });
  cluster.kill("shop", "now", { downMs: 100 });
  await cluster.run(3_000);
  expect(await send(["a", 4], ["", 5])).toMatchObject({ kind: "committed" });
  await cluster.run(3_000);
  expect([...got]).toEqual([3, 5]);
  cluster.heal();
  await cluster.run(30_000);
  expect([...got]).toEqual([3, 5, ...rest]);
});
