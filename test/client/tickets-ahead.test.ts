/** Tickets that come with the begin, and the spares of a busy client, in virtual time. */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ConnectedClient } from "../../client/client.ts";
import type { Transaction, TransactOptions } from "../../client/index.ts";
import { Admission } from "../../coordinator/admission/admission.ts";
import { LocalTransactions } from "../../coordinator/api/transactions.ts";
import { simulatedCluster } from "../../lab/testing/index.ts";
import type { World } from "../../lab/simulate/world/world.ts";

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
  const open = () => Array.from(coordinator().sessions.all(), ({ id }) => id);
  const entries = async () => (
    await cluster.settled(),
    ["a", "b"].map((name) => cluster.query(name, "SELECT * FROM entry").rows.length)
  );
  /** Runs eight orders at once. @returns the spares */
  const rush = async (more: TransactOptions = {}) => {
    await cluster.until(Promise.all(Array.from({ length: 8 }, () => client.transact(callBoth, { ...BOTH, ...more }))));
    return open();
  };
  const listed = () =>
    coordinator()
      .queries.list("", 100, "")
      .transactions.map(({ state }) => state);
  return { cluster, client, coordinator, serve, callBoth, order, open, entries, rush, listed };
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
    expect(await order({ attempts: 1 })).toMatchObject({ kind: "aborted", reason: "PARTICIPANT_UNREACHABLE" });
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

describe("spares", () => {
  test("are begun only by a busy client that names its tickets", async () => {
    const { cluster, order, open, rush } = await shop();
    for (let left = 6; left > 0; left -= 1) await order().then(() => cluster.run(200));
    expect([open(), await rush({ tickets: [] })]).toEqual([[], []]);
    expect(await rush()).toContain((await order()).transaction);
  });

  test.for([{ key: "k", keyAt: "a" }, { protocol: "3pc" }, { timeoutMs: 20_000 }, { tickets: ["b", "a"] }])(
    "serve no call with %j",
    async (more) => {
      const { order, rush } = await shop();
      const [spares, outcome] = [await rush(), await order(more)];
      expect([outcome.kind, spares.length > 0, spares.includes(outcome.transaction ?? "")]).toEqual([
        "committed",
        true,
        false,
      ]);
    },
  );

  test.for(["a second", "close"])("end after %s, and are neither listed nor counted as aborts", async (how) => {
    const { cluster, client, coordinator, rush, open, listed } = await shop();
    const aborted = vi.spyOn(coordinator().runner.counts, "aborted");
    expect(await rush()).not.toEqual([]);
    expect(listed()).toHaveLength(8);
    if (how === "close") client.close();
    await cluster.run(how === "close" ? 200 : 1_200);
    expect([open(), aborted.mock.calls, listed().length]).toEqual([[], [], 8]);
  });

  test("in use have their call's whole time, and are listed when they last", async () => {
    const { cluster, client, rush, listed, callBoth } = await shop();
    const [spares, slow] = [await rush({ timeoutMs: 2_500 }), Promise.withResolvers<void>()];
    await cluster.run(700);
    const outcome = client.transact((tx) => callBoth(tx).then(() => slow.promise), { ...BOTH, timeoutMs: 2_500 });
    await cluster.run(2_100);
    expect(listed()).toContain("active");
    slow.resolve();
    expect(await cluster.until(outcome)).toMatchObject({ kind: "committed", transaction: expect.toBeOneOf(spares) });
  });

  test.for([{}, { protocol: "2pc-presumed-nothing" }, { protocol: "3pc" }, { acceptors: 3 }])(
    "end unseen by watchers: %j",
    async (options) => {
      const { cluster, coordinator, rush } = await shop(options);
      const seen = new Set<string>();
      coordinator().queries.watch(({ transaction }) => seen.add(transaction));
      expect(await rush()).not.toEqual([]);
      await cluster.run(3_000);
      expect([seen.size, coordinator().queries["hidden"].size]).toEqual([8, 0]);
    },
  );

  test("in use abort at their call's deadline, although the function goes on", async () => {
    const { cluster, client, rush, open, callBoth } = await shop();
    const slow = Promise.withResolvers<void>();
    await rush({ timeoutMs: 1_500 });
    const outcome = client.transact((tx) => callBoth(tx).then(() => slow.promise), { ...BOTH, timeoutMs: 1_500 });
    await cluster.run(1_600);
    expect(open()).toEqual([]);
    slow.resolve();
    expect(await cluster.until(outcome)).toMatchObject({ reason: "TIMEOUT" });
  });

  test("in use name the participant whose service has not answered by the deadline", async () => {
    const { order, rush } = await shop();
    const spares = await rush({ timeoutMs: 1_500 });
    const outcome = await order({ timeoutMs: 1_500 }, (tx) => tx.on("b").invite(() => new Promise<never>(() => {})));
    expect(outcome).toMatchObject({ reason: "TIMEOUT", participant: "b", transaction: expect.toBeOneOf(spares) });
  });

  test("are not taken after their second, even if a blocked event loop has delayed their timers", async () => {
    const { client, order, rush } = await shop();
    const [spares, time] = [await rush(), (client as ConnectedClient)["time"]];
    const later = { nowMs: () => time.nowMs() + 1_000, after: time.after.bind(time), wheel: time.wheel };
    Object.assign((client as ConnectedClient)["spares"], { time: later });
    const { kind, transaction } = await order();
    expect([kind, spares.length > 0, spares.includes(transaction ?? "")]).toEqual(["committed", true, false]);
  });

  test("in use are not called aborted at the deadline if their commit has begun", async () => {
    const { cluster, order, rush, callBoth, entries } = await shop();
    await rush({ timeoutMs: 1_500 });
    const outcome = await order({ timeoutMs: 1_500 }, async (tx) => {
      await callBoth(tx);
      cluster.kill("coordinator-1", "after write", { downMs: 3_000 });
      await tx.commit();
      await tx.abort({ timeoutMs: 10_000 }).then(({ kind }) => expect(kind).toBe("committed"));
    });
    expect([outcome.kind, await entries()]).toEqual(["unknown", [9, 9]]);
  });

  test("serve neither a retry, which keeps its age, nor a transaction with an initiator", async () => {
    const { coordinator, order, rush, callBoth } = await shop();
    const wereSpares: unknown[] = [];
    const note = (tx: Transaction) => wereSpares.push(coordinator().sessions.get(tx.id)?.isSpare);
    const conflict = Object.assign(new Error("could not serialize"), { code: "40001" });
    await rush();
    await order({}, (tx) => (note(tx) === 1 ? tx.on("a").invite(() => Promise.reject(conflict)) : callBoth(tx)));
    await order({ initiator: "a" }, async (tx) => void (await tx.on("a").sql("SELECT ?", [note(tx)], { last: true })));
    expect(wereSpares).toEqual([true, false, false]);
  });

  test("leave nothing in the client's memory", async () => {
    const { cluster, client, rush } = await shop();
    for (const _ of [1, 2]) await rush();
    await cluster.run(1_200);
    const [{ endpoint }] = (client as ConnectedClient)["coordinators"].all;
    expect([endpoint.spares.size, endpoint.open.size]).toEqual([0, 0]);
  });

  test("are refused from a quarter of the coordinator's limit on", () => {
    const admission = new Admission({ nowMs: () => 0, limit: 100 });
    admission.checkSpare(24, "");
    expect(() => admission.checkSpare(25, "")).toThrow("no room for a spare");
  });

  test("of a coordinator that has restarted are not used", async () => {
    const { cluster, order, rush } = await shop();
    await rush();
    cluster.kill("coordinator-1", "now", { downMs: 50 });
    await cluster.run(400);
    expect((await order({ attempts: 1 })).kind).toBe("committed");
  });

  test.for([{}, { protocol: "3pc" }, { acceptors: 3 }])(
    "that a participant has lost cost one further run: %j",
    async (options) => {
      const { cluster, order, rush, callBoth, entries } = await shop(options);
      const work = vi.fn<typeof callBoth>(callBoth);
      await rush();
      cluster.kill("b", "now", { downMs: 50 });
      await cluster.run(300);
      for (const _ of [1, 2]) expect((await order({}, work)).kind).toBe("committed");
      expect([work.mock.calls.length, await entries()]).toEqual([3, [10, 10]]);
    },
  );

  test("that the coordinator refuses fail no call, and are not asked for again at once", async () => {
    const { coordinator, rush, entries } = await shop();
    Object.assign(coordinator()["admission"], { rateOf: () => 1_000 });
    const asked = vi.spyOn(coordinator()["admission"], "checkSpare");
    expect([await rush(), await rush(), await entries(), asked.mock.calls.length]).toEqual([[], [], [16, 16], 4]);
  });
});
