/** `atEveryCrash`: a user's test with a node killed at each of its writes. */

import { expect, test } from "vitest";
import { atEveryCrash, type SimulatedCluster } from "../../../lab/testing/index.ts";

const account = (balance: number): string =>
  `CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL); INSERT INTO account VALUES (1, ${balance});`;
const participants = { "bank-a": account(100), "bank-b": account(0) };
const branch = (participant: string, amount: number) => ({
  participant,
  operations: [{ sql: "UPDATE account SET balance = balance + ? WHERE id = 1", parameters: [amount] }],
});
const balanceAt = (cluster: SimulatedCluster, participant: string): number =>
  Number(cluster.query(participant, "SELECT balance FROM account").rows[0]?.[0]);

test.each([
  ["2pc", 0],
  ["3pc", 0],
  ["paxos-commit", 3],
] as const)("%s: every write is one of the crashes, and a transfer is whole at each", async (protocol, acceptors) => {
  let runs = 0;
  let writes = 0;
  await atEveryCrash(async (open) => {
    const cluster = await open({ protocol, acceptors, participants });
    const count = (): number => [...cluster.writes.values()].reduce((sum, each) => sum + each, 0);
    const before = count();
    const outcome = await cluster.until(
      cluster.client.submit({ branches: [branch("bank-a", -30), branch("bank-b", 30)] }),
    );
    expect(await cluster.settled()).toBe(true);
    const paid = outcome.kind === "committed" ? 30 : 0;
    expect([balanceAt(cluster, "bank-a"), balanceAt(cluster, "bank-b")]).toEqual([100 - paid, paid]);
    if (runs === 0) writes = count() - before;
    runs += 1;
  });
  expect(writes).toBeGreaterThan(3);
  expect(runs).toBe(1 + 2 * writes);
});

test("code that is not atomic fails, with the crash that shows it", async () => {
  const payTwice = async (cluster: SimulatedCluster): Promise<void> => {
    for (const each of [branch("bank-a", -30), branch("bank-b", 30)])
      await cluster.until(cluster.client.submit({ branches: [each] }));
    await cluster.settled();
    expect(balanceAt(cluster, "bank-a") + balanceAt(cluster, "bank-b")).toBe(100);
  };
  const failed = atEveryCrash(async (open) => payTwice(await open({ participants })));
  await expect(failed).rejects.toThrow(
    /fails with cluster\.kill\("[\w-]+", "(before|after) write", \{ skip: \d, downMs: 500 \}\).*expected (70|130) to be 100/,
  );
});

test("a test that writes nothing, or something else each time, shows nothing and fails", async () => {
  await expect(atEveryCrash(async (open) => void (await open({ participants })))).rejects.toThrow(/writes nothing/);
  let runs = 0;
  const fickle = atEveryCrash(async (open) => {
    const cluster = await open({ participants });
    runs += 1;
    if (runs === 1) await cluster.until(cluster.client.submit({ branches: [branch("bank-a", 1)] }));
  });
  await expect(fickle).rejects.toThrow(/never happened/);
});
