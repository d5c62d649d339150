/** Parked messages that are retried, as `GET /v1/messages/TOPIC` gives them (docs/use/http-api.md#messages). */

import { afterAll, beforeAll, expect, test } from "vitest";
import { Cluster } from "../client/cluster.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start();
});
afterAll(() => cluster.close());

async function ask(path: string, init?: RequestInit) {
  return JSON.parse(await (await fetch(`http://${cluster.coordinator.address}/v1/${path}`, init)).text());
}

async function commit(operations: readonly object[]): Promise<void> {
  const body = JSON.stringify({ answerWhen: "applied", branches: [{ participant: "bank-a", operations }] });
  const answer = await ask("transactions", { method: "POST", headers: { "Content-Type": "application/json" }, body });
  expect(answer, answer.detail).toMatchObject({ outcome: "committed" });
}

test("retried messages come alone, and on request in a batch with an operation for each", async () => {
  const read = (query = "") => ask(`messages/orders?at=bank-a&consumer=mail${query}`);
  const parked = (position: number, state: string) => ({
    parked: { topic: "orders", consumer: "mail", position, state },
  });
  await commit(["a", "b"].map((key) => ({ message: { topic: "orders", key, body: 0 } })));
  for (const position of [1, 2]) {
    const [{ take }] = (await read("&parkedInBatches=true")).operations;
    await commit([{ fail: { ...take, through: undefined, position, reason: "No stamp.", attempts: 1 } }]);
  }
  await commit([parked(1, "again"), parked(2, "again")]);
  expect(await read()).toEqual({ messages: [expect.anything()], failures: 0, operation: parked(1, "done") });
  const batch = await read("&parkedInBatches=true");
  expect([batch.messages.length, batch.operations]).toEqual([2, [parked(1, "done"), parked(2, "done")]]);
  await commit(batch.operations);
  expect(await read("&parkedInBatches=true")).toEqual({ messages: [] });
  expect(await read("&parkedInBatches=1")).toMatchObject({ reason: "INVALID_REQUEST" });
});
