/** Messages that take longer than the first timeouts of a protocol make its transactions slow, and nothing worse. */

import { expect, test } from "vitest";
import { simulatedCluster } from "../../../lab/testing/index.ts";

const ONE_WAY_MS = 400;

test.each(["2pc", "3pc", "paxos-commit"] as const)("%s commits over links as slow as that", async (protocol) => {
  const schema = "CREATE TABLE t(id INTEGER PRIMARY KEY, n INTEGER); INSERT INTO t VALUES (1, 0)";
  const cluster = await simulatedCluster({ participants: { a: schema, b: schema }, acceptors: 3, protocol });
  try {
    cluster.messages(() => ({ lateMs: ONE_WAY_MS }));
    await cluster.run(5_000);
    const beganMs = cluster.nowMs;
    const branches = ["a", "b"].map((participant) => ({
      participant,
      operations: [{ sql: "UPDATE t SET n = n + 1" }],
    }));
    const outcome = await cluster.until(cluster.client.submit({ timeoutMs: 60_000, branches }));
    expect(outcome.kind).toBe("committed");
    expect(cluster.nowMs - beganMs).toBeLessThan(20 * ONE_WAY_MS);
  } finally {
    cluster.close();
  }
});
