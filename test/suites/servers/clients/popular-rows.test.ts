/** One row that everybody wants: each transaction gets its turn, whichever coordinator it was begun at. */

import { afterAll, beforeAll, expect, test } from "vitest";
import { connect, type Client } from "../../../../node/client/index.ts";
import { Cluster } from "../../../support/processes/processes.ts";
import { inSoak } from "../../../support/counts.ts";

const POPULAR = 1;
const AT_ONCE = inSoak ? 100 : 30;
const TURNS = inSoak ? 1_000 : 60;
const read = "SELECT balance FROM checking WHERE customer = ?";
const write = "UPDATE checking SET balance = ? WHERE customer = ?";

let cluster: Cluster;
let clients: readonly Client[] = [];
beforeAll(async () => {
  cluster = await Cluster.open({ standbys: 1, customers: 8 });
  await cluster.start();
  await cluster.meshed();
  // With the settings that everybody starts with, but for the time: a busy machine needs more of it.
  clients = [cluster.coordinator, ...cluster.standbys].map(({ address }) =>
    connect(address, { defaultTimeoutMs: 120_000 }),
  );
});
afterAll(async () => {
  for (const client of clients) client.close();
  await cluster.close();
});

/** Reads the balance, and writes what follows from it. */
function spend(client: Client, customer: number) {
  return client.transact(async (transaction) => {
    const bank = transaction.on("bank-a");
    const [row] = (await bank.sql(read, [customer])).rows;
    await bank.sql(write, [Number(row?.[0]) - 1, customer]);
  });
}

async function balance(customer: number): Promise<number> {
  const { rows } = await cluster.client.query("bank-a", read, [customer]);
  return Number(rows[0]?.[0]);
}

test(`${AT_ONCE} that read and then write one row at once all commit`, async () => {
  const [client] = clients;
  const before = await balance(POPULAR);

  const outcomes = await Promise.all(Array.from({ length: AT_ONCE }, () => spend(client!, POPULAR)));

  expect(outcomes.filter(({ kind }) => kind !== "committed")).toEqual([]);
  expect(await balance(POPULAR)).toBe(before - AT_ONCE);
  await cluster.settled();
});

test.each(["read and write", "submit"] as const)("two coordinators get equal shares of one row: %s", async (how) => {
  const customer = 2;
  const committed = clients.map(() => 0);

  const statement = "UPDATE checking SET balance = balance - 1 WHERE customer = ?";
  const once = (client: Client) =>
    how === "submit"
      ? client.submit({
          retryConflicts: true,
          branches: cluster.banks.map(({ name }) => ({
            participant: name,
            operations: [{ sql: statement, parameters: [customer] }],
          })),
        })
      : spend(client, customer);
  const work = async (client: Client, at: number) => {
    while (committed.reduce((sum, count) => sum + count) < TURNS) {
      const { kind } = await once(client);
      if (kind === "committed") committed[at] = (committed[at] ?? 0) + 1;
    }
  };
  await Promise.all(clients.flatMap((client, at) => Array.from({ length: 8 }, () => work(client, at))));
  const [least = 0, most = 0] = committed.toSorted((a, b) => a - b);
  process.stdout.write(`${how}: ${committed.join(" and ")}\n`);
  expect(least).toBeGreaterThan(most / 2);
  await cluster.settled();
});
