/** Backups are taken under load, the nodes are lost, their copies are restored, and all goes on. */

import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { nemcon } from "../../cli/nemcon.ts";
import { readBooks } from "../../support/processes/books.ts";
import { Cluster, eventually, type Server } from "../../support/processes/processes.ts";
import { follow, lose, refusal } from "./restores.ts";

const CLIENTS = 8;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.open();
  await cluster.start();
  await cluster.meshed();
});
afterAll(() => cluster.close());

/** The transaction of each number in the ledgers. */
const committed = new Map<number, string>();
let numbers = 0;

async function pay(customer: number): Promise<void> {
  const number = (numbers += 1);
  const add = (participant: string, amount: number) => ({
    participant,
    operations: [
      { sql: "UPDATE checking SET balance = balance + ? WHERE customer = ?", parameters: [amount, customer] },
      { sql: "INSERT INTO ledger VALUES (?, ?)", parameters: [number, amount] },
    ],
  });
  const outcome = await cluster.client.submit({ branches: [add("bank-a", -1), add("bank-b", 1)] });
  expect(outcome).toMatchObject({ kind: "committed" });
  committed.set(number, outcome.transaction ?? "");
}

/** @returns the transactions that had committed before the backup began, and those that the restore lists */
async function backUpLoseRestore(server: Server, source: string): Promise<Record<"earlier" | "missing", string[]>> {
  const copy = join(cluster.directory, "backup", server.name);
  const stop = new AbortController();
  const clients = Array.from({ length: CLIENTS }, async (_, client) => {
    while (!stop.signal.aborted) await pay(client + 1);
  });
  const goesOn = (than = committed.size): Promise<void> =>
    eventually("transactions commit", () => Promise.resolve(committed.size > than + 3 * CLIENTS));
  await goesOn();
  const earlier = [...committed.values()];
  expect(await nemcon(["operator", "backup", source, copy])).toMatchObject({ code: 0, stderr: "" });
  await goesOn();
  stop.abort();
  await Promise.all(clients);
  await cluster.settled();

  await server.kill();
  lose(cluster.databaseOf(server));
  copyFileSync(copy, cluster.databaseOf(server));
  const at = server === cluster.coordinator ? ["--at", cluster.participants[0]?.address ?? ""] : [];
  const restored = await follow(await refusal(server), {}, at);
  expect(restored).toMatchObject({ complete: true, gaps: [] });
  expect(restored.missing.length).toBeGreaterThan(CLIENTS);
  await cluster.start();
  return { earlier, missing: restored.missing.map(({ transaction }) => transaction) };
}

test("a participant: each commit is in the restored copy or in the list, and none is there in part", async () => {
  const [bank] = cluster.participants as [Server];
  const before = readBooks(cluster.banks).get(bank.name)?.money ?? 0;
  const { missing } = await backUpLoseRestore(bank, cluster.databaseOf(bank));
  await pay(1);
  await cluster.settled();
  const { money, ledger } = readBooks(cluster.banks).get(bank.name) ?? expect.unreachable();
  const lacking = [...committed].flatMap(([number, transaction]) => (ledger.has(number) ? [] : [transaction]));
  expect(missing.toSorted()).toEqual(lacking.toSorted());
  expect(money).toBe(before - ledger.size);
});

test("a coordinator: it answers for the commits before and after the backup", async () => {
  const { coordinator, directory } = cluster;
  const { earlier, missing } = await backUpLoseRestore(coordinator, join(directory, coordinator.name));
  expect(missing.filter((id) => earlier.includes(id))).toEqual([]);
  await eventually("the client is connected again", () =>
    cluster.client.transaction(earlier[0] ?? "").then(Boolean, () => false),
  );
  await pay(1);
  for (const id of committed.values())
    expect(await cluster.client.transaction(id)).toMatchObject({ state: "committed" });
});
