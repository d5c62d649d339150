/** The console's routes, over servers in this process. */

import { afterAll, beforeAll, expect, test } from "vitest";
import type { Client } from "../../../node/client/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { ConsoleApi } from "../../support/console.ts";
import { Cluster } from "../client/cluster.ts";

let cluster: Cluster;
let api: ConsoleApi;
let clients: [Client, Client];
beforeAll(async () => {
  cluster = await Cluster.start({ coordinators: 2, participant: { "times.lockWaitMs": "40000" } });
  api = new ConsoleApi(cluster.coordinator.address);
  clients = cluster.coordinators.map(({ address }) => cluster.client({}, address)) as [Client, Client];
});
afterAll(() => cluster.close());

const touch = (participant: string) => ({
  participant,
  operations: [{ sql: "UPDATE account SET balance = balance WHERE id = 2" }],
});
const both = [touch("bank-a"), touch("bank-b")];

test("pages list the transactions of all coordinators once each, and filters narrow them", async () => {
  const ids: (string | null)[] = [];
  for (let at = 0; at < 110; at += 1)
    ids.push(
      (await clients[at % 3 === 0 ? 1 : 0].submit({ branches: at === 7 ? both : [touch("bank-a")] })).transaction,
    );
  const pages = [await api.list()];
  for (let next = pages[0]?.next; next; next = pages.at(-1)?.next) pages.push(await api.list({ page: next }));
  expect(pages.map(({ transactions }) => transactions.length)).toEqual([50, 50, 10]);
  const rows = pages.flatMap(({ transactions }) => transactions);
  expect(new Set(rows.map(({ transaction }) => transaction))).toEqual(new Set(ids));
  const times = rows.map(({ startedAt }) => startedAt ?? "");
  expect(times).toEqual(times.toSorted().toReversed());
  expect((await api.list({ participant: "bank-b" })).transactions).toMatchObject([{ transaction: ids[7] }]);
  expect((await api.list({ coordinator: "coordinator-2" })).transactions).toHaveLength(37);
  expect((await api.list({ state: "aborted" })).transactions).toEqual([]);
  await expect(api.list({ state: "stuck" })).rejects.toThrow("There is no state");
  await expect(api.list({ page: "2" })).rejects.toThrow("is not a page token");
});

test("the first screen sums the decisions of all coordinators", async () => {
  const overdraw = { participant: "bank-a", operations: [{ sql: "UPDATE account SET balance = -1" }] };
  for (const client of clients) await client.submit({ branches: [overdraw] });
  await expect
    .poll(async () => (await api.overview()).decisions.aborts)
    .toMatchObject([{ reason: "CONSTRAINT", count: 2 }]);
  const { nodes, problems, decisions } = await api.overview();
  expect(nodes.map(({ node, answered, database }) => [node, answered, database?.up])).toEqual([
    ["coordinator-1", true, undefined],
    ["coordinator-2", true, undefined],
    ["bank-a", true, true],
    ["bank-b", true, true],
  ]);
  expect(problems).toEqual([]);
  expect(decisions.p50Ms).toBeLessThanOrEqual(decisions.p99Ms ?? -1);
});

test("an aborted transaction is listed under the participant that refused it", async () => {
  const refusing = { participant: "bank-b", operations: [{ sql: "UPDATE account SET balance = -1" }] };
  const { transaction } = await clients[0].submit({ branches: [touch("bank-a"), refusing] });
  await expect
    .poll(async () => (await api.list({ participant: "bank-b", state: "aborted" })).transactions)
    .toMatchObject([{ transaction }]);
});

test("a finished transaction has its start, key and votes, also in nemcon tx", async () => {
  const before = new Date().toISOString();
  const id = (await clients[1].submit({ key: "order-1", branches: both })).transaction ?? "";
  await expect.poll(async () => (await api.transaction(id)).state).toBe("committed");
  const view = await api.transaction(id);
  expect(view).toMatchObject({ key: "order-1", coordinator: "coordinator-2", acts: [], diagram: null });
  expect(view.branches).toMatchObject(both.map(({ participant }) => ({ participant, vote: "yes" })));
  const times = [before, view.startedAt, view.branches[0]?.votedAt, view.endedAt].map(String);
  expect(times).toEqual(times.toSorted());
  for (const words of [["show", id], ["list"]]) {
    const { stdout } = await nemcon(["tx", ...words, "--coordinator", cluster.coordinators[1]?.address ?? ""]);
    for (const text of ["order-1", view.startedAt]) expect(stdout).toContain(text);
  }
});

test("an open transaction shows its locks without values and who waits behind them, and is aborted with a reason", async () => {
  const [holder, waiter] = [await clients[1].begin(), await clients[0].begin()];
  await holder.on("bank-a").sql("INSERT INTO entry VALUES (?, 1, ?)", [987654, "secret"]);
  const waiting = waiter.on("bank-a").sql("INSERT INTO entry VALUES (987654, 2, '')");
  await expect.poll(async () => (await api.transaction(holder.id)).branches[0]?.waiters).toEqual([waiter.id]);
  const view = await api.transaction(holder.id);
  expect(view.branches[0]?.locks).toContain("exclusive: the row … of entry");
  expect(JSON.stringify(view)).not.toMatch(/987654|secret/);
  expect((await api.transaction(waiter.id)).branches[0]?.waitsFor).toEqual([holder.id]);
  expect(view.acts).toMatchObject([{ act: "abort", node: "coordinator-2" }]);

  const abort = (body: object, headers = {}) => api.post(`/transactions/${holder.id}/abort`, body, headers);
  const body = { node: "coordinator-2", reason: "it hangs" };
  expect(await abort({ ...body, reason: " " })).toMatchObject({ status: 400 });
  expect(await abort({ ...body, force: true })).toMatchObject({ status: 400 });
  expect(await abort({ ...body, node: "nobody" })).toMatchObject({ reason: "WRONG_NODE" });
  for (const headers of [{ Origin: "http://127.0.0.1:1" }, { "Sec-Fetch-Site": "same-site" }])
    expect(await abort(body, headers)).toMatchObject({ reason: "ORIGIN_REFUSED" });
  expect((await api.transaction(holder.id)).state).toBe("active");
  expect(await abort(body)).toMatchObject({ status: 200 });
  await waiting;
  expect((await waiter.commit()).kind).toBe("committed");
  const late = await api.post(`/transactions/${waiter.id}/abort`, { node: "coordinator-1", reason: "too late" });
  expect(late).toMatchObject({ status: 409, detail: expect.stringContaining("its outcome is committed") as string });
});

test.each(["retry", "drop"])("to %s a parked message needs a reason", async (act) => {
  const message = { participant: "bank-a", topic: "mail", consumer: "mailer", position: 1 };
  expect(await api.post(`/parked/${act}`, { ...message, reason: " " })).toMatchObject({
    status: 400,
    detail: expect.stringContaining("needs a reason") as string,
  });
});

test("an id that no node knows is refused as unknown, and another text as no id", async () => {
  await expect(api.transaction("coordinator-9.0001.00000001")).rejects.toThrow("UNKNOWN_TRANSACTION");
  await expect(api.transaction("order-1")).rejects.toThrow("INVALID_TRANSACTION_ID");
});

test("a key is found at its participants when its coordinator is gone, and nothing is called fine then", async () => {
  const { transaction } = await clients[1].submit({ key: "order-2", branches: both });
  await cluster.settled();
  await cluster.coordinators.pop()?.close();
  await expect.poll(api.titles).toEqual(["The coordinator coordinator-2 does not answer"]);
  expect(await api.list({ key: "order-2" })).toMatchObject({
    transactions: [{ transaction, state: "committed", participants: ["bank-a", "bank-b"] }],
    unanswered: [{ node: "coordinator-2" }],
  });
  expect(await api.transaction("coordinator-2.0001.zzzzzzzz")).toMatchObject({ state: "unknown", acts: [] });
});
