/** Retries after conflicts, in virtual time. */

import { expect, onTestFinished, test } from "vitest";
import type { Transaction } from "../../../node/client/index.ts";
import { simulatedCluster } from "../../../lab/testing/index.ts";

const TABLE = "CREATE TABLE t(n INTEGER); INSERT INTO t VALUES (0)";
const ADD = "UPDATE t SET n = n + 1";

test("transact runs again until its time is over, and then gives its last abort", async () => {
  const cluster = await simulatedCluster({
    participants: { bank: TABLE, other: TABLE },
  });
  onTestFinished(() => cluster.close());
  let runs = 0;
  const add = (transaction: Transaction) => ((runs += 1), transaction.on("bank").sql(ADD));
  // An open transaction would end by its idle time. One in doubt keeps the row.
  cluster.messages(({ kind }) => (kind.startsWith("decision") ? "is lost" : "arrives"));
  const branches = ["bank", "other"].map((participant) => ({ participant, operations: [{ sql: ADD }] }));
  await cluster.until(cluster.client.submit({ branches, protocol: "2pc" }));
  expect(await cluster.until(cluster.client.transact(add, { timeoutMs: 10_000 }))).toMatchObject({
    kind: "aborted",
  });
  expect(runs).toBeGreaterThan(5);
});
