/** Transactions over several databases are serializable among each other, however late a PREPARE arrives. */

import { expect, test } from "vitest";
import { simulatedCluster } from "../../../lab/testing/index.ts";

const participants = {
  flags: "CREATE TABLE flag(id INTEGER PRIMARY KEY, v); INSERT INTO flag VALUES (1, 0);",
  shop: "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED);",
};

test.each(["2pc", "3pc", "paxos-commit"] as const)(
  "%s: a child whose parent is missing does not commit with a parent that came after its transaction's reads",
  async (protocol) => {
    const acceptors = protocol === "paxos-commit" ? 3 : 0;
    const cluster = await simulatedCluster({ protocol, acceptors, participants });
    try {
      const asked = new Promise<void>((resolve) => {
        cluster.messages(({ to, kind }) => {
          if (to !== "shop" || !["prepare", "paxos-prepare"].includes(kind)) return "arrives";
          resolve();
          return { lateMs: 200 };
        });
      });
      const child = cluster.client.transact(async (tx) => {
        await tx.on("flags").sql("SELECT v FROM flag WHERE id = 1");
        await tx.on("shop").sql("INSERT INTO c VALUES (5)");
      });
      await cluster.until(asked);
      // `flags` answers that it only read, and releases its lock, long before `shop` is asked.
      await cluster.run(50);
      cluster.heal();
      const parent = cluster.client.transact(async (tx) => {
        await tx.on("flags").sql("UPDATE flag SET v = 1 WHERE id = 1");
        await tx.on("shop").sql("INSERT INTO p VALUES (5)");
      });
      const told = await cluster.until(Promise.all([child, parent]));
      expect(told).toMatchObject([{ kind: "aborted", reason: "CONSTRAINT" }, { kind: "committed" }]);
      expect(cluster.violations).toEqual([]);
    } finally {
      cluster.close();
    }
  },
);
