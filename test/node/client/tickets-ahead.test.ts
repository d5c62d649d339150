/** Tickets that come with the begin, in virtual time. */

import { describe, expect, onTestFinished, test } from "vitest";
import type { Transaction, TransactOptions } from "../../../node/client/index.ts";
import { LocalTransactions } from "../../../coordinator/api/transactions.ts";
import { simulatedCluster } from "../../../lab/testing/index.ts";
import type { World } from "../../../lab/simulate/world/world.ts";

const TABLE = "CREATE TABLE entry (id TEXT PRIMARY KEY)";
const BOTH = { tickets: ["a", "b"] };

async function shop(options = {}) {
  const cluster = await simulatedCluster({ participants: { a: TABLE, b: TABLE }, ...options });
  onTestFinished(() => (expect(cluster.violations).toEqual([]), cluster.close()));
  const { client } = cluster;
  const coordinator = () => (cluster as unknown as { world: World }).world.coordinator.coordinator;
  const serve = (ticket: string) =>
    client.join(ticket, (tx) => tx.on(tx.participant).sql("INSERT INTO entry VALUES (?)", [tx.id]));
  const callBoth = async (tx: Transaction) =>
    void (await Promise.all(["a", "b"].map((name) => tx.on(name).invite(serve))));
  const order = (more: TransactOptions = {}, work = callBoth) =>
    cluster.until(client.transact(work, { ...BOTH, ...more }));
  const open = () => Array.from(coordinator().openTransactions.all(), ({ id }) => id);
  const entries = async () => (
    await cluster.settled(),
    ["a", "b"].map((name) => cluster.query(name, "SELECT * FROM entry").rows.length)
  );
  return { cluster, client, coordinator, serve, callBoth, order, open, entries };
}

describe("tickets that come with the begin", () => {
  test("reach their services without a further request, and a further call asks for its own", async () => {
    const { cluster, order, serve, entries, client } = await shop();
    const waited: boolean[] = [];
    const outcome = await order({}, async (tx) => {
      for (const [name, call] of [
        ["b", serve],
        ["a", serve],
        ["a", (ticket: string) => client.join(ticket, async () => 0)],
      ] as const) {
        const askedMs = cluster.nowMs;
        await tx.on(name).invite(async (ticket) => (waited.push(cluster.nowMs > askedMs), void (await call(ticket))));
      }
    });
    expect([outcome.kind, waited, await entries()]).toEqual(["committed", [false, false, true], [1, 1]]);
  });

  test("are returned if unused, before a commit and before a last statement", async () => {
    const { order, serve, entries } = await shop();
    expect((await order({}, async (tx) => void (await tx.on("a").invite(serve)))).kind).toBe("committed");
    const last = async (tx: Transaction) =>
      void (await tx.on("a").sql("INSERT INTO entry VALUES ('last')", [], { last: true }));
    expect([(await order({ initiator: "a" }, last)).kind, await entries()]).toEqual(["committed", [2, 0]]);
  });

  test("can be returned only by the caller who began the transaction", async () => {
    const { cluster, coordinator } = await shop();
    const service = new LocalTransactions(coordinator(), {} as never);
    const as = (identity: string) => ({ identity, leftMs: 1_000, signal: null });
    const request = { protocol: "", timeoutMs: 0, initiator: "", since: 0, openTimeoutMs: 0, key: "", client: "" };
    const [ticket = ""] = (await cluster.until(service.begin(as("orders"), { ...request, ...BOTH }))).tickets ?? [];
    const returnAs = (name: string) => service.leave(as(name), { ticket, failed: "", unused: true });
    await expect(returnAs("stock")).rejects.toMatchObject({ reason: "CALLER_REFUSED" });
    expect(await returnAs("orders")).toBeNull();
  });

  test("are not returned by a request that also reports a failure", async () => {
    const { cluster, coordinator } = await shop();
    const service = new LocalTransactions(coordinator(), {} as never);
    const caller = { identity: "", leftMs: 1_000, signal: null };
    const request = { protocol: "", timeoutMs: 0, initiator: "", since: 0, openTimeoutMs: 0, key: "", client: "" };
    const [ticket = ""] = (await cluster.until(service.begin(caller, { ...request, ...BOTH }))).tickets ?? [];
    const leave = () => cluster.until(service.leave(caller, { ticket, failed: "it answered 500.", unused: true }));
    await expect(leave()).rejects.toMatchObject({ reason: "TICKET_REFUSED" });
    await service.join(caller, ticket);
    expect(await leave()).toMatchObject({ kind: "aborted", reason: "NOT_JOINED" });
  });

  test("are not returned once a call has had them", async () => {
    const { order } = await shop();
    expect(await order({}, (tx) => tx.on("a").invite(() => undefined))).toMatchObject({ reason: "NOT_JOINED" });
  });

  test("wait for earlier statements at their participant, and reach no service after the end", async () => {
    const { cluster, client } = await shop();
    const [tx, seen] = [await cluster.until(client.begin(BOTH)), [] as string[]];
    void tx
      .on("a")
      .sql("SELECT 1")
      .then(() => seen.push("statement"));
    await cluster.until(tx.on("a").invite(() => seen.push("call")));
    await cluster.until(tx.abort());
    await expect(cluster.until(tx.on("b").invite(() => seen.push("late")))).rejects.toMatchObject({
      outcome: { reason: "CANCELLED" },
    });
    expect(seen).toEqual(["statement", "call"]);
  });

  test.for([{ body: "no GET has one" }, { method: "POST", body: "", headers: { "a b": "c" } }])(
    "are not used up by a fetch with the invalid options %j",
    async (init) => {
      const { order, callBoth } = await shop();
      const outcome = await order({}, async (tx) => {
        await expect(tx.on("a").fetch("http://127.0.0.1/", init)).rejects.toThrow(TypeError);
        await callBoth(tx);
      });
      expect(outcome.kind).toBe("committed");
    },
  );

  test.for([{ keyAt: "a" }, { keyAt: "b" }])("let two runs with one key commit once: %j", async (home) => {
    const { cluster, client, callBoth, entries } = await shop();
    const run = () => client.transact(async (tx) => (await callBoth(tx), tx.id), { ...BOTH, key: "k", ...home });
    const [first, second] = await cluster.until(Promise.all([run(), run()]));
    expect([first, second]).toMatchObject([{ kind: "committed" }, { kind: "committed", value: first.transaction }]);
    expect(await entries()).toEqual([1, 1]);
  });

  test("abort while a participant is down, and the next run commits", async () => {
    const { cluster, order, entries } = await shop();
    cluster.kill("b", "now", { downMs: 12_000 });
    await cluster.run(8_000);
    expect(await order({ timeoutMs: 1_000 })).toMatchObject({ kind: "aborted", reason: "PARTICIPANT_UNREACHABLE" });
    expect([(await order({ timeoutMs: 30_000 })).kind, await entries()]).toEqual(["committed", [1, 1]]);
  });

  test.for([
    [["a", "typo"], "UNKNOWN_PARTICIPANT"],
    ["a", "INVALID_REQUEST"],
    [[""], "INVALID_REQUEST"],
    [Array.from({ length: 2_000 }, () => "a"), "TOO_MANY_OPERATIONS"],
  ] as const)("are refused for a wrong list, and nothing stays open: %#", async ([tickets, reason]) => {
    const { order, open } = await shop();
    await expect(order({ tickets: tickets as never })).rejects.toMatchObject({ reason });
    expect(open()).toEqual([]);
  });
});

describe("at its deadline a transaction with such tickets", () => {
  test("ends, although the function goes on", async () => {
    const { cluster, client, open, callBoth } = await shop();
    const slow = Promise.withResolvers<void>();
    const outcome = client.transact((tx) => callBoth(tx).then(() => slow.promise), { ...BOTH, timeoutMs: 1_500 });
    await cluster.run(1_600);
    expect(open()).toEqual([]);
    slow.resolve();
    expect(await cluster.until(outcome)).toMatchObject({ reason: "TIMEOUT" });
  });

  test("names the participant whose service has not answered", async () => {
    const { order } = await shop();
    const outcome = await order({ timeoutMs: 1_500 }, (tx) => tx.on("b").invite(() => new Promise<never>(() => {})));
    expect(outcome).toMatchObject({ reason: "TIMEOUT", participant: "b" });
  });

  test("is not called aborted if its commit has begun", async () => {
    const { cluster, order, callBoth, entries } = await shop();
    const outcome = await order({ timeoutMs: 1_500 }, async (tx) => {
      await callBoth(tx);
      cluster.kill("coordinator-1", "after write", { downMs: 3_000 });
      await tx.commit();
      await tx.abort({ timeoutMs: 10_000 }).then(({ kind }) => expect(kind).toBe("committed"));
    });
    expect([outcome.kind, await entries()]).toEqual(["unknown", [1, 1]]);
  });
});
