/** PREPAREs that are under way while a transaction goes on (protocols §A.23). `services` patches `fetch` in this process. */

import { get, type RequestListener } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { getRequestListener } from "@hono/node-server";
import { Hono } from "hono";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { TransactOptions } from "../../../node/client/index.ts";
import { enlist, type EnlistOptions } from "../../../node/enlist/index.ts";
import { RemoteTransactions } from "../../../runtime/api/grpc/index.ts";
import { patchingHttp, watchWarnings } from "../../node/enlist/globals.ts";
import { shared } from "../../support/shared.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { serveHttp } from "../../support/http-server.ts";
import { tapPostgres, type Trip } from "../../support/postgres-tap.ts";
import { callee as plainCallee } from "../../support/enlist/callee.ts";
import { ExternalCluster, until } from "../../support/databases/cluster.ts";
import { sharedOrms, type Untyped } from "../../support/enlist/servers.ts";

const ADD = "UPDATE account SET balance = balance + 1 WHERE id = 1";
/** PostgreSQL can't prepare this, and neither the statement nor the catalog shows that. */
const TEMPORARY = "SELECT scratch()";
const SCRATCH = `CREATE FUNCTION scratch() RETURNS void LANGUAGE plpgsql AS $$
  BEGIN EXECUTE 'CREATE TE' || 'MP TABLE s (id int)'; END $$`;
const functionWith = (body: string) => `CREATE FUNCTION f() RETURNS void LANGUAGE plpgsql AS $$ BEGIN ${body}; END $$`;
/** A service that does not wait for its PREPARE has gone on by then. One that waits passes however long it takes. */
const SLOW_MS = 100;
const ignore = (): undefined => undefined;
const isPrepare = ({ sent }: Trip): boolean => sent.includes("PREPARE TRANSACTION");
const notJoined = (why: string) => ({ kind: "aborted", reason: "NOT_JOINED", detail: expect.stringContaining(why) });

interface Shape {
  readonly caller?: EnlistOptions;
  readonly callee?: EnlistOptions | "with a client";
  /** Runs in both databases. */
  readonly schema?: string;
}

describe.skipIf(isMissing("postgres"))("overlapped PREPAREs", () => {
  const server = shared("overlaps", () => startServer("postgres"));
  const need = sharedOrms("express", "fastify", "koa");

  async function setUp({ caller = {}, callee = {}, schema = SCRATCH }: Shape = {}) {
    const cluster = await ExternalCluster.start();
    const { client } = cluster;
    const serviceAt = async (participant: string, options: EnlistOptions) => {
      const [bank, tap] = [await cluster.bank(server(), participant), await tapPostgres(server().port)];
      await bank.sql(schema);
      const pool = new Pool({ connectionString: tap.urlOf(bank.database) }).on("error", ignore);
      onTestFinished(() => pool.end());
      /** Holds the next PREPARE back until the returned function is called. */
      const holdPrepare = () => {
        const { promise, resolve } = Promise.withResolvers<"cut" | void>();
        tap.hold = (trip) => (isPrepare(trip) ? ((tap.hold = ignore), promise) : undefined);
        onTestFinished(() => resolve());
        return resolve;
      };
      /** Whether the database has answered the latest PREPARE. */
      const hasPrepared = (): boolean => tap.trips.findLast(isPrepare)?.received.includes("PREPARE") === true;
      return { ...patchingHttp(() => enlist(pool, options)), bank, tap, pool, holdPrepare, hasPrepared };
    };
    const stock = await serviceAt("stock", callee === "with a client" ? { client, participant: "stock" } : callee);
    const asked: unknown[] = [];
    const site: { listener: RequestListener } = {
      listener: (request, response) =>
        stock.middleware(request, response, async () => {
          const sql = decodeURIComponent(request.url!.slice(1)) || ADD;
          await stock.pool.query(sql).catch(() => (response.statusCode = 500));
          response.end();
        }),
    };
    const url = await serveHttp((request, response) => {
      if (request.method !== "HEAD") asked.push(/part=(\w+)/.exec(String(request.headers["nemcon-call"]))?.[1]);
      site.listener(request, response);
    });
    const orders = await serviceAt("orders", {
      client,
      participant: "orders",
      services: { [url]: "stock" },
      ...caller,
    });
    const call = (sql = "") => fetch(`${url}/${encodeURIComponent(sql)}`);
    const order = (work: () => unknown = call, options: TransactOptions = {}) =>
      orders.transact(() => orders.pool.query(ADD).then(() => work()), { tickets: ["orders", "stock"], ...options });
    const balances = async () => [(await orders.bank.balances())[0], (await stock.bank.balances())[0]];
    const commits = vi.spyOn(RemoteTransactions.prototype, "commit");
    onTestFinished(() => void vi.restoreAllMocks());
    /** Commits an order whose PREPAREs are slow. @returns the services that have waited for theirs */
    const whoWaits = async (work: () => unknown = call, options: TransactOptions = {}) => {
      const waiting: string[] = [];
      for (const { tap } of [orders, stock]) {
        tap.trips.length = 0;
        tap.hold = (trip) => (isPrepare(trip) ? sleep(SLOW_MS) : undefined);
      }
      commits.mockImplementationOnce(function (this: RemoteTransactions, ...given) {
        if (orders.hasPrepared()) waiting.push("orders");
        return this.commit(...given);
      });
      const noting = async () => void (await work(), stock.hasPrepared() && waiting.push("stock"));
      expect(await order(noting, options)).toMatchObject({ kind: "committed" });
      return waiting.toSorted();
    };
    const voting = (name: string) =>
      until(`${name} votes`, () =>
        cluster.running
          .get(name)!
          .participant.branches()
          .some(({ state }) => state === "preparing"),
      );
    return { cluster, orders, stock, site, url, asked, call, order, balances, commits, whoWaits, voting };
  }

  test.for(["node:http", "Express", "Fastify", "Koa", "Hono"])(
    "under %s the callee answers, and the caller asks for the commit, before either PREPARE has arrived",
    async (framework) => {
      const { orders, stock, site, url, order, balances, commits } = await setUp();
      const add = async () => (await stock.pool.query(ADD), "added");
      const { middleware } = stock;
      if (framework === "Express")
        site.listener = need("express")().use(middleware, async (_: unknown, res: Untyped) => res.send(await add()));
      if (framework === "Koa")
        site.listener = new (need("koa"))()
          .use(middleware)
          .use(async (context: Untyped) => (context.body = await add()))
          .callback();
      if (framework === "Hono") {
        const app = new Hono().use(middleware).get("/", async (context) => context.text(await add()));
        const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false });
        site.listener = (request, response) => void listener(request, response);
      }
      if (framework === "Fastify") {
        const app = await need("fastify")().addHook("onRequest", middleware).get("/", add).ready();
        site.listener = app.routing;
      }
      const clients = [
        () => fetch(url),
        () => new Promise((resolve) => void get(url, (each) => resolve(each.resume()))),
      ];
      for (const [at, send] of clients.entries()) {
        const releases = [orders.holdPrepare(), stock.holdPrepare()];
        const outcome = order(send);
        await until("the commit is asked for", () => commits.mock.calls.length > at);
        for (const release of releases) release();
        expect(await outcome).toMatchObject({ kind: "committed" });
      }
      expect(await balances()).toEqual([102, 102]);
    },
  );

  test.for(["2pc", "2pc-presumed-nothing", "3pc"] as const)("under %s the votes wait for both", async (protocol) => {
    const { orders, stock, order, balances, voting } = await setUp();
    const releases = [orders.holdPrepare(), stock.holdPrepare()];
    const outcome = order(undefined, { protocol });
    await Promise.all([voting("orders"), voting("stock")]);
    for (const release of releases) release();
    expect([(await outcome).kind, await balances()]).toEqual(["committed", [101, 101]]);
  });

  test("a slow PREPARE delays an order, and does not abort it", async () => {
    const { stock, order, balances, voting } = await setUp();
    const release = stock.holdPrepare();
    const outcome = order(undefined, { timeoutMs: 60_000 });
    await voting("stock");
    await sleep(3_000);
    release();
    expect([(await outcome).kind, await balances()]).toEqual(["committed", [101, 101]]);
  });

  test("the timeout ends a part that stays closing, and that part is rolled back when its PREPARE arrives", async () => {
    const { stock, order, balances } = await setUp();
    const release = stock.holdPrepare();
    expect(await order(undefined, { timeoutMs: 1_500 })).not.toMatchObject({ kind: "committed" });
    release();
    await until("the PREPARE has arrived", stock.hasPrepared);
    await until(
      "it is rolled back",
      async () => (await stock.bank.sql("SELECT 1 FROM pg_prepared_xacts")).length === 0,
    );
    expect(await balances()).toEqual([100, 100]);
  });

  test("no vote waits for a part unless the commit says that one is closing", async () => {
    const { cluster, stock } = await setUp();
    const { join } = await plainCallee(stock.bank.url);
    const outcome = await cluster.client.transact((tx) => tx.on("stock").invite(join), { tickets: ["stock"] });
    expect(outcome).toMatchObject(notJoined("had not prepared yet"));
    expect(outcome).not.toMatchObject(notJoined("has waited"));
  });

  test("nothing overlaps unless the begin says that the participant waits", async () => {
    const { whoWaits, asked, commits } = await setUp();
    const begin = Reflect.get(RemoteTransactions.prototype, "begin");
    vi.spyOn(RemoteTransactions.prototype, "begin").mockImplementation(async function (this: unknown, ...given) {
      return { ...(await begin.apply(this, given)), awaitingClosing: [] };
    });
    expect([await whoWaits(), asked]).toEqual([["orders", "stock"], [undefined]]);
    expect(commits.mock.calls[0]![1]).not.toHaveProperty("isClosing");
  });

  const SERIALIZABLE = { isolation: "serializable" } as const;
  test.for<[string, Shape, string[]]>([
    ["is serializable", { caller: SERIALIZABLE, callee: SERIALIZABLE }, ["orders", "stock"]],
    ["has a deferrable constraint", { schema: "CREATE TABLE d (id int UNIQUE DEFERRABLE)" }, ["orders", "stock"]],
    ["may reach a function that notifies", { schema: functionWith("NOTIFY jobs") }, ["orders", "stock"]],
    ["may reach a temporary table", { schema: functionWith("CREATE TEMP TABLE s ()") }, ["orders", "stock"]],
    ["is that of a callee with a client", { callee: "with a client" }, ["stock"]],
  ])("a PREPARE is awaited if its part %s", async ([, shape, waiting]) => {
    expect(await (await setUp(shape)).whoWaits()).toEqual(expect.arrayContaining(waiting));
  });

  test.for([
    "SELECT 1 FROM pg_catalog.pg_notify('jobs', '')",
    "SELECT pg_export_snapshot() WHERE false",
    "SELECT 1 AS temp",
  ])("a callee awaits its PREPARE after %s", async (sql) => {
    const { stock, call, order } = await setUp();
    stock.tap.hold = (trip) => (isPrepare(trip) ? sleep(SLOW_MS) : undefined);
    let hasAwaited = false;
    await order(() => call(sql).finally(() => (hasAwaited = stock.tap.trips.findLast(isPrepare)?.received !== "")));
    expect(hasAwaited).toBe(true);
  });

  test("a caller with a second pool awaits its PREPAREs", async () => {
    const { cluster, call, whoWaits } = await setUp();
    const pool = new Pool({ connectionString: (await cluster.bank(server(), "second")).url });
    onTestFinished(() => pool.end());
    enlist(pool, { client: cluster.client, participant: "second" });
    expect(await whoWaits(() => pool.query(ADD).then(() => call()))).toContain("orders");
  });

  test("a callee that reads through a second pool awaits its PREPARE", async () => {
    const { stock, site, whoWaits } = await setUp();
    const replica = new Pool({ connectionString: stock.bank.url });
    onTestFinished(() => replica.end());
    enlist(replica);
    site.listener = (request, response) =>
      stock.middleware(request, response, () => replica.query("SELECT 1").then(() => response.end()));
    expect(await whoWaits()).toContain("stock");
  });

  test("a caller throws the error of its PREPARE, also the first time, and then awaits them", async () => {
    const { orders, call, order, balances, whoWaits } = await setUp();
    for (const _ of [1, 2])
      await expect(order(() => orders.pool.query(TEMPORARY).then(() => call()))).rejects.toThrow(
        /can't prepare.*temporary/,
      );
    expect([await whoWaits(), await balances()]).toEqual([expect.arrayContaining(["orders"]), [101, 101]]);
  });

  test("a callee whose PREPARE has failed warns, and from then on its callers get the cause", async () => {
    const { call, order, balances } = await setUp();
    const warnings = watchWarnings();
    expect(await order(() => call(TEMPORARY))).toMatchObject(notJoined("rolled back"));
    await expect.poll(warnings).toEqual([expect.stringMatching(/^NEMCON_LATE_FAILURE .*temporary/)]);
    expect(await order(() => call(TEMPORARY))).toMatchObject(notJoined("temporary"));
    expect(await balances()).toEqual([100, 100]);
  });

  test("a caller awaits its PREPARE unless each callee says that it has invited nobody", async () => {
    const { site, whoWaits } = await setUp();
    const { listener } = site;
    site.listener = (request, response) => {
      const setHeader = response.setHeader.bind(response);
      response.setHeader = (name, value) => (name === "Nemcon-Part" ? response : setHeader(name, value));
      listener(request, response);
    };
    expect(await whoWaits()).toContain("orders");
  });

  test("a caller notices a callee that has called back, also if its header denies that", async () => {
    const { cluster, orders, stock, site, order, balances } = await setUp({ callee: "with a client" });
    const { adds } = await plainCallee(orders.bank.url);
    let lies = false;
    site.listener = (request, response) =>
      stock.middleware(request, response, async () => {
        await stock.pool.query(ADD);
        await cluster.client.join(request.headers["nemcon-ticket"] as string, (tx) =>
          tx.on("orders").invite(adds(1, 2)),
        );
        response.writeHead(200, lies ? { "Nemcon-Part": "alone" } : {}).end();
      });
    const once = { attempts: 1 };
    expect(await order(undefined, once)).toMatchObject({
      reason: "CONFLICT",
      detail: expect.stringContaining("Two calls"),
    });
    lies = true;
    await expect(order(undefined, once)).rejects.toThrow("division by zero");
    expect(await balances()).toEqual([100, 100]);
  });

  test.for(["orders", "stock"] as const)("a lost answer to the PREPARE of %s is no abort", async (name) => {
    const shop = await setUp();
    const { [name]: service, stock, site, call, order, balances, voting } = shop;
    const ended = Promise.withResolvers<unknown>();
    let lateWork: Promise<unknown> | undefined;
    const follow = (): void => {
      service.afterDecision(ended.resolve);
      lateWork = ended.promise.then(() => service.pool.query("SELECT 1"));
    };
    const { listener } = site;
    if (name === "stock")
      site.listener = (request, response) =>
        stock.middleware(request, response, () => stock.pool.query(ADD).then(() => (follow(), response.end())));
    const release = service.holdPrepare();
    const outcome = order(() => (name === "orders" && follow(), call()));
    await voting(name);
    release("cut");
    expect([(await outcome).kind, await ended.promise, await balances()]).toEqual([
      "committed",
      "committed",
      [101, 101],
    ]);
    await lateWork;
    site.listener = listener;
    // The connection's failure is not the work's fault.
    const releaseNext = service.holdPrepare();
    const next = order();
    await voting(name);
    releaseNext();
    expect((await next).kind).toBe("committed");
  });

  test("after a lost answer to its PREPARE, a callee trusts the server's word only if that can't have crashed", async () => {
    const { stock, site, order, voting } = await setUp();
    const ended = Promise.withResolvers<unknown>();
    site.listener = (request, response) =>
      stock.middleware(request, response, () =>
        stock.pool.query(ADD).then(() => (stock.afterDecision(ended.resolve), response.end())),
      );
    const [release, question] = [stock.holdPrepare(), Promise.withResolvers<void>()];
    const outcome = order();
    await voting("stock");
    release("cut");
    stock.tap.hold = ({ sent }) => (sent.includes("backend_start") ? question.promise : undefined);
    expect((await outcome).kind).toBe("committed");
    // A crash would end all sessions too.
    const ofParticipants = "FROM pg_stat_activity WHERE application_name LIKE 'nemcon %'";
    await stock.bank.sql(`SELECT pg_terminate_backend(pid, 60000) ${ofParticipants}`);
    question.resolve();
    expect(await ended.promise).toBe("unknown");
  });

  test("a callee that loses its connection before its PREPARE arrives warns, and its caller may retry", async () => {
    const { stock, order, balances, voting } = await setUp();
    const warnings = watchWarnings();
    const release = stock.holdPrepare();
    const outcome = order();
    await voting("stock");
    const isJoined = "datname = current_database() AND state = 'idle in transaction'";
    await stock.bank.sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE ${isJoined}`);
    expect(await outcome).toMatchObject({ ...notJoined("had sent its PREPARE"), retryable: true, isUnavailable: true });
    release();
    await expect.poll(warnings).toEqual([expect.stringMatching(/^NEMCON_LATE_FAILURE .*commits only if/)]);
    expect(await balances()).toEqual([100, 100]);
  });

  test("only the call with the last of the begin's tickets may be answered early, as the only one of its participant", async () => {
    const { orders, asked, call, order } = await setUp({ callee: { independentCalls: true } });
    const read = () => call("SELECT 1");
    await order();
    await orders.transact(() => call().then(() => orders.pool.query(ADD)), { tickets: ["orders", "stock"] });
    await order(() => read().then(read), { tickets: ["orders", "stock", "stock"] });
    await order(call, { tickets: ["orders"] });
    expect(asked).toEqual(["early", "asked", "asked", "asked", "asked"]);
  });

  test("a second call waits for the first one's PREPARE, and so notices its writes", async () => {
    const { stock, asked, call, order, balances } = await setUp();
    const executes = vi.spyOn(RemoteTransactions.prototype, "execute");
    const release = stock.holdPrepare();
    const outcome = order(() => call().then(() => call("SELECT balance FROM account")));
    await until("the next ticket is asked for", () => executes.mock.calls.length > 0);
    await sleep(SLOW_MS);
    expect(asked).toEqual(["early"]);
    release();
    expect([await outcome, await balances()]).toMatchObject([notJoined("Two calls"), [100, 100]]);
  });

  test("a gateway that answers in the callee's place aborts, also before a second call", async () => {
    const { site, call, order, balances } = await setUp();
    const { listener } = site;
    const gateway: RequestListener = (_, response) => ((site.listener = listener), response.end());
    for (const work of [call, () => call().then(() => call())]) {
      site.listener = gateway;
      expect(await order(work)).toMatchObject({ ...notJoined("Nobody joined with ticket 1"), retryable: false });
    }
    expect(await balances()).toEqual([100, 100]);
  });

  test("a call that begins beside the early one does not wait for it", async () => {
    const { stock, site, call, order } = await setUp({ callee: { independentCalls: true } });
    const [arrived, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    site.listener = (request, response) =>
      stock.middleware(request, response, () => {
        if (request.url === "/second") second.resolve();
        arrived.resolve();
        return second.promise.then(() => response.end());
      });
    const both = () => Promise.all([call("first"), arrived.promise.then(() => call("second"))]);
    expect(await order(both)).toMatchObject({ kind: "committed" });
  });
});
