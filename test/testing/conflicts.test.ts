/** Retries after conflicts, in virtual time. */

import { expect, onTestFinished, test } from "vitest";
import type { Transaction } from "../../client/index.ts";
import { simulatedCluster } from "../../testing/index.ts";

test("transact runs again until its time is over, and then gives the conflict", async () => {
  const cluster = await simulatedCluster({
    participants: { bank: "CREATE TABLE t(n INTEGER); INSERT INTO t VALUES (0)" },
  });
  onTestFinished(() => cluster.close());
  let runs = 0;
  const add = (transaction: Transaction) => ((runs += 1), transaction.on("bank").sql("UPDATE t SET n = n + 1"));
  await cluster.until(cluster.client.begin().then(add));
  expect(await cluster.until(cluster.client.transact(add, { timeoutMs: 10_000 }))).toMatchObject({
    reason: "CONFLICT",
  });
  expect(runs).toBeGreaterThan(5);
});
