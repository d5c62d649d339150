/** Calls of operations that a participant's owner has defined, by the library and over HTTP. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Transaction } from "../../../node/client/index.ts";
import { Cluster } from "./cluster.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-call-"));
let cluster: Cluster;
beforeAll(async () => {
  const operations = join(directory, "operations.yaml");
  writeFileSync(
    operations,
    `pay:
      arguments: { from: integer, to: integer, amount: integer }
      statements:
        - { sql: UPDATE account SET balance = balance - :amount WHERE id = :from AND balance >= :amount, rows: 1, otherwise: Too little money. }
        - { sql: UPDATE account SET balance = balance + :amount WHERE id = :to, rows: 1 }
        - SELECT balance FROM account WHERE id = :to`,
  );
  cluster = await Cluster.start({ participant: { operations, sql: "refused" } });
});
afterAll(async () => {
  await cluster.close();
  rmSync(directory, { recursive: true });
});

const balances = () => cluster.read("bank-a", "SELECT balance FROM account ORDER BY id").flat();

test("a call gives the result of its last statement, within a transaction or submitted whole", async () => {
  const client = cluster.client();
  const paid = await client.transact(async (transaction) => {
    const { rows } = await transaction.on("bank-a").call("pay", { from: 1, to: 2, amount: 10 });
    return rows;
  });
  expect(paid).toMatchObject({ kind: "committed", value: [[110]] });
  const operations = [
    { call: "pay", arguments: { from: 2, to: 1, amount: 5 } },
    { message: { topic: "paid", body: 5 } },
  ];
  const outcome = await client.submit({ branches: [{ participant: "bank-a", operations }] });
  expect(outcome).toMatchObject({ kind: "committed", results: { "bank-a": [{ rows: [[95]] }, { rowsAffected: 1 }] } });
  expect(balances()).toEqual([95, 105]);
});

test("a call whose statement changes no row changes nothing, and neither does SQL from outside", async () => {
  const before = balances();
  const send = async (operation: object) => {
    const response = await fetch(`http://${cluster.coordinator.address}/v1/transactions`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ branches: [{ participant: "bank-a", operations: [operation] }] }),
    });
    return response.json();
  };
  expect(await send({ call: "pay", arguments: { from: 1, to: 99, amount: 10 } })).toMatchObject({
    outcome: "aborted",
    reason: "EXPECTATION_FAILED",
  });
  expect(await send({ sql: "UPDATE account SET balance = 0" })).toMatchObject({
    outcome: "aborted",
    reason: "STATEMENT_REFUSED",
    detail: "bank-a takes no SQL from outside. Its operations are pay.",
  });
  await expect(cluster.client().query("bank-a", "SELECT 1")).rejects.toThrow(/takes no SQL from outside/);
  expect(balances()).toEqual(before);
});

test("a statement that changes another number of rows is refused in the owner's words", async () => {
  const operations = [{ call: "pay", arguments: { from: 1, to: 2, amount: 1_000 } }];
  const outcome = await cluster.client().submit({ branches: [{ participant: "bank-a", operations }] });
  expect(outcome).toMatchObject({ reason: "EXPECTATION_FAILED", detail: "Too little money." });
});

test("a call with a wrong argument fails alone, and its transaction may go on", async () => {
  const before = balances();
  const sent = { key: "wrong-first", keyAt: "bank-a" };
  const work = async (transaction: Transaction) => {
    const wrong = transaction.on("bank-a").call("pay", { from: 1, to: 2, amount: "ten" });
    await expect(wrong).rejects.toMatchObject({
      reason: "OPERATION_FAILED",
      details: { abortReason: "STATEMENT_REFUSED", participant: "bank-a" },
    });
    await transaction.on("bank-a").call("pay", { from: 1, to: 2, amount: 1 });
  };
  for (const _time of ["first", "again"])
    expect(await cluster.client().transact(work, sent)).toMatchObject({ kind: "committed" });
  expect(balances()).toEqual([Number(before[0]) - 1, Number(before[1]) + 1]);
});
