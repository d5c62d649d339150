/** Messages travel in transactions: sent with the data, and handled with the effect. */

import { afterAll, beforeAll, expect, test } from "vitest";
import { connect, type Client, type ReceivedMessage } from "../../../../node/client/index.ts";
import { Cluster } from "../../../support/processes/processes.ts";

let cluster: Cluster;
let client: Client;
beforeAll(async () => {
  cluster = await Cluster.open({ banks: 2 });
  await cluster.start();
  client = connect(cluster.coordinator.address);
});
afterAll(async () => {
  client.close();
  await cluster.close();
});

const pay = "UPDATE checking SET balance = balance + ? WHERE customer = ?";

test("a message comes once its transaction has committed, and its effect happens once", async () => {
  const sent = await client.transact(async (transaction) => {
    await transaction.on("bank-a").sql(pay, [-5, 1]);
    await transaction.on("bank-a").send("payments", { customer: 2, amount: 5 }, { key: "2" });
  });
  expect(sent.kind).toBe("committed");
  const aborted = client.transact(async (transaction) => {
    await transaction.on("bank-a").send("payments", { customer: 2, amount: 7 });
    throw new Error("never mind");
  });
  await expect(aborted).rejects.toThrow("never mind");
  const message = { topic: "payments", body: { customer: 3, amount: 6 } };
  await client.submit({ branches: [{ participant: "bank-a", operations: [{ message }] }] });

  const stop = new AbortController();
  const handled: ReceivedMessage<{ customer: number; amount: number }>[] = [];
  await client.consume<{ customer: number; amount: number }>(
    "payments",
    { at: "bank-a", as: "booking", signal: stop.signal },
    async (messages, transaction) => {
      for (const { body } of messages) await transaction.on("bank-b").sql(pay, [body.amount, body.customer]);
      handled.push(...messages);
      if (handled.length === 2) stop.abort();
    },
  );
  expect(handled.map(({ position, key, body }) => ({ position, key, ...body }))).toEqual([
    { position: 1, key: "2", customer: 2, amount: 5 },
    { position: 2, key: "", customer: 3, amount: 6 },
  ]);
  const { rows } = await client.query("bank-b", "SELECT balance FROM checking WHERE customer IN (2, 3) ORDER BY 1");
  expect(rows).toEqual([[100_005], [100_006]]);
});
