/** Work that waits for a decision, and transactions that meet an outage or last long, on both routes and SQLite. */

import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ConnectedClient } from "../../../../node/client/client.ts";
import { grpcDial } from "../../../../node/client/connection/connection.ts";
import { connect, type Client, type ConnectOptions } from "../../../../node/client/index.ts";
import { systemTime, Time } from "../../../../node/client/time.ts";
import { serveCoordinator } from "../../../../coordinator/index.ts";
import type { Service } from "../../../../node/enlist/index.ts";
import { loadConfig } from "../../../../runtime/host/config/index.ts";
import { silentLog } from "../../../../runtime/base/telemetry/logs/index.ts";
import { patchingHttp, stateOf, turns, watchWarnings } from "../../../node/enlist/globals.ts";
import { refuse, saying } from "../../../node/enlist/recording.ts";
import { shared } from "../../../support/shared.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { until } from "../../../support/databases/cluster.ts";
import { runExample } from "./examples.ts";
import { sharedRoutes } from "./routes.ts";
import { enlistedShop } from "../../../support/enlist/shop.ts";
import * as manual from "../../../support/manual/sections.ts";

type WithLock = <T>(key: string, job: () => Promise<T>) => Promise<T>;

/** The manual's recipe, over one lock in this process. */
function lockOf(service: Service): Promise<WithLock> {
  let released = Promise.resolve();
  const acquire = (): Promise<() => void> => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const turn = released.then(() => resolve);
    released = promise;
    return turn;
  };
  return runExample(manual.nodeLocksRecipe, { service, acquire }, "withLock");
}

describe.skipIf(isMissing("postgres"))("afterDecision", () => {
  const { open } = sharedRoutes();

  /** @returns an open transaction, in which `work` has joined and ended */
  async function undecided({ client, asCaller, service }: ReturnType<typeof open>, work: () => unknown) {
    const tx = await client.begin();
    await tx.on(asCaller.participant).invite((ticket) => service.join(ticket, work).catch(String));
    return tx;
  }

  describe.each(["own", "branch", "sqlite"] as const)("on the route %s", (route) => {
    test.for([
      ["commit", "committed", 1],
      ["abort", "aborted", 0],
    ] as const)(
      "the work runs once after the %s, outside the transaction, and reads its result",
      async ([end, outcome, rows]) => {
        const on = open(route);
        const { service, put, count } = on;
        const seen: unknown[] = [];
        const tx = await undecided(on, async () => {
          service.afterDecision(async (told) => seen.push(told, service.transactionId(), await count()));
          await put("a");
        });
        expect([await stateOf(service.drain()), seen]).toEqual(["pending", []]);
        await tx[end]();
        await service.drain();
        expect(seen).toEqual([outcome, null, rows]);
      },
    );

    test("the work of a request that rolls back does not wait for the caller", async () => {
      const on = open(route);
      const told = Promise.withResolvers<string>();
      const tx = await undecided(on, async () => {
        on.service.afterDecision(told.resolve);
        await refuse();
      });
      expect(await told.promise).toBe("aborted");
      await tx.abort();
    });

    test("the recipe's lock lasts until the decision, though its request takes it twice", async () => {
      const on = open(route);
      const withLock = await lockOf(on.service);
      const buy = (id: string) => withLock("last", async () => (await on.count()) === 0 && on.put(id));
      const tx = await undecided(on, () => Promise.all([buy("first"), buy("again")]));
      const plain = buy("plain");
      expect(await on.count()).toBe(0);
      await tx.commit();
      expect([await plain, await on.items()]).toEqual([false, "first"]);
    });

    test("a shutdown waits for the statements that follow a response", async () => {
      const on = open(route);
      let late = async (): Promise<void> => undefined;
      const tx = await undecided(on, () => (late = on.service.bind(() => on.put("a").then(() => on.put("b")))));
      const steps: string[] = [];
      void late().then(() => steps.push("written"));
      const closing = runExample(manual.shuttingDown, {
        service: on.service,
        pool: { end: () => steps.push("ended") },
        client: { close: () => steps.push("closed") },
      });
      await tx.commit();
      await closing;
      expect([steps, await on.items()]).toEqual([["written", "ended", "closed"], "a,b"]);
    });

    test("the work of client.transact can't write through the pool", async () => {
      const { client, put, items } = open(route);
      await expect(client.transact(() => put("a"))).rejects.toThrow("service.transact");
      expect(await items()).toBe("");
    });
  });

  test("without a transaction the work runs at once, and its error is a warning", async () => {
    const { service } = open("own");
    const warnings = watchWarnings();
    const cache = new Set(["prices"]);
    const [log, remove] = [vi.fn<(...given: unknown[]) => void>(), vi.fn<(...given: unknown[]) => void>()];
    void runExample(manual.workAfterDecision, { service, cache, releaseLock: log, uploads: { remove }, file: "" });
    expect([cache.size, log.mock.calls, remove.mock.calls]).toEqual([0, [["committed"]], []]);
    service.afterDecision(refuse);
    await service.drain();
    expect(warnings()).toEqual([saying("NEMCON_AFTER_DECISION")]);
  });

  test("a prepared attempt that is retried releases its lock to the next attempt", async () => {
    const { service } = open("own");
    const withLock = await lockOf(service);
    const told: string[] = [];
    const conflict = () => Promise.reject(Object.assign(new Error(), { code: "40001" }));
    let attempts = 0;
    await service.transact(
      async (tx) => {
        attempts += 1;
        service.afterDecision((outcome) => told.push(outcome));
        await withLock("last", turns);
        if (attempts === 1) await tx.on("shop").invite(conflict).catch(String);
      },
      { attempts: Infinity },
    );
    await service.drain();
    expect(told).toEqual(["aborted", "committed"]);
  });

  test("a lock that two calls have taken lasts until the database has applied both", async () => {
    const decisions: (() => Promise<void>)[] = [];
    let id = "first";
    const service = {
      ...open("own").service,
      transactionId: () => id,
      afterDecision: (work: unknown) => void decisions.push(work as never),
    };
    const withLock = await lockOf(service);
    for (const job of [turns, turns]) await withLock("last", job);
    id = "next";
    const next = withLock("last", async () => "taken");
    await decisions[0]!();
    expect(await stateOf(next)).toBe("pending");
    await decisions[1]!();
    expect(await next).toBe("taken");
  });

  test("a lock is released though the requests that wait for it fill the pool", async () => {
    const on = open("own", 1);
    const withLock = await lockOf(on.service);
    const first = await undecided(on, () => withLock("last", () => on.put("a")));
    const second = await undecided(on, () => Promise.all([first.commit(), withLock("last", () => on.put("b"))]));
    await second.commit();
    expect(await on.items()).toBe("a,b");
  });
});

describe.skipIf(isMissing("postgres"))("with a cluster of its own", () => {
  // These tests restart their server, so they share it with no other file.
  const server = shared("restarted-postgres", () => startServer("postgres"));

  function closingWithTest(client: Client): Client {
    onTestFinished(() => client.close());
    return client;
  }

  test("late work on the branch route outlasts an outage of the coordinator", async () => {
    const { cluster, enlisted, items } = await enlistedShop(server());
    const { address } = cluster.coordinator;
    const client = closingWithTest(connect(address, { retryBudget: { ratio: 0, reserve: 0 } }));
    const { service, joined, put } = enlisted({ client, participant: "shop", route: "branch" });
    const [, late] = await joined("commit", () => put("a").then(() => service.bind(() => put("late"))));
    await cluster.coordinator.close();
    const warnings = watchWarnings();
    const writing = (late as () => Promise<void>)();
    await until("a question has failed", () => warnings().join().includes("NEMCON_DECISION_DELAYED"));
    const flags = { node: "c", directory: join(cluster.directory, "c"), listen: address, "times.stopMs": "50" };
    const config = loadConfig("coordinator", { file: null, environment: {}, flags });
    const restarted = await serveCoordinator(config, { log: silentLog() });
    onTestFinished(() => restarted.close());
    await writing;
    expect(await items()).toBe("a,late");
  });

  test("after an outcome that can't be learned only the work of afterDecision runs", async () => {
    const { cluster, enlisted } = await enlistedShop(server());
    const client = connect(cluster.coordinator.address);
    const { service } = enlisted({ client, participant: "shop", route: "branch" });
    const work = vi.fn<(outcome: string) => void>();
    const tx = await cluster.client.begin();
    const defer = () => {
      service.afterDecision(work);
      service.onAbort(() => work("onAbort"));
      service.afterCommit(() => work("afterCommit"));
    };
    await tx.on("shop").invite((ticket) => service.join(ticket, defer));
    const warnings = watchWarnings();
    client.close();
    await service.drain();
    await tx.abort();
    expect([work.mock.calls, warnings()[0]]).toEqual([[["unknown"]], saying("NEMCON_DECISION_UNKNOWN")]);
  });

  test("the branch route has the transaction's deadline, unless a callee has chosen its own", async () => {
    const { cluster, enlisted, items } = await enlistedShop(server());
    let skippedMs = 0;
    const time = new Time({ ...systemTime.source, nowMs: () => performance.now() + skippedMs });
    const slowService = (options: ConnectOptions) => {
      const client = new ConnectedClient([cluster.coordinator.address], options, { dial: grpcDial(), time });
      const { service, put, value } = enlisted({
        client: closingWithTest(client),
        participant: "shop",
        route: "branch",
      });
      const work = async () => {
        await put("a");
        skippedMs += 100_000;
        await value("SELECT pg_sleep(0.1)");
      };
      return { service, work };
    };
    const LONG = { timeoutMs: 200_000, attempts: 1 };
    const call = ({ service, work }: ReturnType<typeof slowService>) =>
      cluster.client.transact((tx) => tx.on("shop").invite((ticket) => service.join(ticket, work)), LONG);
    const hasty = slowService({ defaultTimeoutMs: 50_000 });
    expect([(await hasty.service.transact(hasty.work, LONG)).kind, await items()]).toEqual(["committed", "a"]);
    expect([(await call(slowService({}))).kind, await items()]).toEqual(["committed", "a"]);
    await call(hasty).catch(String);
    expect(await items()).toBe("");
  });

  test.for(["the caller", "a callee"])(
    "transact runs again if a restart has voided the ticket of %s",
    async (holder) => {
      const { cluster, enlisted, items } = await enlistedShop(server());
      const { client } = cluster;
      const callee = enlisted();
      const url = await serveHttp((request, response) =>
        callee.service.middleware(request, response, () => callee.put("a").then(() => response.end())),
      );
      const { service, put } = patchingHttp(() =>
        enlisted({ client, participant: "shop", services: { [url]: "shop" } }),
      );
      let attempts = 0;
      const work = async () => {
        attempts += 1;
        if (attempts === 1) {
          await server().kill();
          await server().start();
          await until("the participant serves", () => client.query("shop", "SELECT 1").then(Boolean, () => false));
        }
        if (holder === "the caller") await put("a");
        else expect((await fetch(url)).status).toBe(200);
      };
      const { kind } = await service.transact(work, { attempts: Infinity, tickets: ["shop"], timeoutMs: 200_000 });
      expect([kind, await items()]).toEqual(["committed", "a"]);
    },
  );
});
