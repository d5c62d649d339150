/** Enlisted services with more work than connections, and with hot rows (docs/use/calls.md#load). */

import { compileFunction } from "node:vm";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { enlist, NemconError, type EnlistOptions } from "../../../../node/enlist/index.ts";
import { patchingHttp, watchWarnings } from "../../../node/enlist/globals.ts";
import { TICKET } from "../../../node/enlist/recording.ts";
import { inSoak } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { examplesOf } from "../../../support/manual/page.ts";
import { until } from "../../../support/databases/cluster.ts";
import { sharedOrms } from "../../../support/enlist/servers.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";
import * as manual from "../../../support/manual/sections.ts";

const TAKE = "UPDATE account SET balance = balance - 1 WHERE id = 1";
const several = <T>(length: number, start: (at: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, at) => start(at)));
const kindsOf = (outcomes: readonly { kind: string }[]) => [...new Set(outcomes.map(({ kind }) => kind))];

describe.skipIf(isMissing("postgres"))("under load", () => {
  const shops = sharedShops();
  const [orders, stock] = [shops("orders"), shops("stock")];
  const need = sharedOrms("knex", "sequelize", "mysql2");

  /** A service that runs the statement in each request's query. */
  async function serving(shop: typeof orders, options: EnlistOptions = {}, max = 10) {
    const own = shop();
    const url = await serveHttp((request, response) =>
      enlisted.service.middleware(request, response, () =>
        enlisted.pool.query(decodeURIComponent(request.url?.slice(2) ?? "")).then(
          () => response.end(),
          () => response.writeHead(500).end(),
        ),
      ),
    );
    const services = { [url]: own.asCaller.participant };
    const enlisted = own.enlisted({ ...own.asCaller, services, ...options }, { max });
    const call = (sql: string, headers = {}) => fetch(`${url}/?${encodeURIComponent(sql)}`, { headers });
    const metric = (name: string) =>
      Number(enlisted.service.metrics().split(`\nnemcon_service_${name} `)[1]?.split("\n")[0]);
    const waits = () =>
      until("a statement has waited for several looks", async () => {
        const slow = "wait_event_type = 'Lock' AND query_start < now() - interval '200 ms'";
        return (
          (await own.sql(`SELECT FROM pg_stat_activity WHERE ${slow} AND datname = current_database()`)).length > 0
        );
      });
    return { ...own, ...enlisted, call, metric, waits };
  }

  async function two(options: EnlistOptions = {}, max = 10) {
    patchingHttp(String);
    return [await serving(orders, options, max), await serving(stock, options, max)] as const;
  }

  describe.each(["own", "branch"] as const)("on the route %s", (route) => {
    test("two services that call each other commit everything", async () => {
      const both = await two({ route }, 3);
      const outcomes = await several(40, (at) => {
        const [own, other] = at % 2 === 0 ? both : [both[1], both[0]];
        return own.service.transact(() => own.put(`${at}`).then(() => other.call("SELECT 1")));
      });
      expect(kindsOf(outcomes)).toEqual(["committed"]);
      expect(both.map(({ metric }) => [metric("reruns_total"), metric("connections")]).flat()).toEqual([0, 0, 0, 0]);
    });

    test("a burst on one row needs no rerun, though its holder calls again while the waiters fill the pool", async () => {
      const [caller, callee] = await two({ route }, 3);
      const buyers = inSoak ? 500 : 24;
      const buy = () => callee.call(TAKE).then(() => callee.call("SELECT 1"));
      expect(kindsOf(await several(buyers, () => caller.service.transact(buy)))).toEqual(["committed"]);
      expect([caller.metric("reruns_total"), caller.metric('transactions_total{outcome="committed"}')]).toEqual([
        0,
        buyers,
      ]);
    });

    test("in a deadlock over two databases only the younger transaction runs again, without a warning", async () => {
      const [first, second] = await two({ route });
      const warnings = watchWarnings();
      const [older, younger] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const transfer = (own: typeof first, other: typeof first, holds: () => void) =>
        own.service.transact(
          async () => {
            await own.pool.query(TAKE).then(holds);
            await younger.promise;
            await other.call(TAKE);
          },
          { attempts: Infinity },
        );
      const outcomes = [
        transfer(first, second, older.resolve),
        older.promise.then(() => transfer(second, first, younger.resolve)),
      ];
      expect(kindsOf(await Promise.all(outcomes))).toEqual(["committed"]);
      expect([first.metric("reruns_total"), second.metric("reruns_total") > 0, warnings()]).toEqual([0, true, []]);
    });

    test("an older transaction waits for an answered call, also while that one's transaction waits elsewhere", async () => {
      const [caller, callee] = await two({ route });
      const [begun, answered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const third = await caller.client.begin();
      await third.on("orders").sql(TAKE);
      const older = caller.service.transact(async () => {
        begun.resolve();
        await answered.promise;
        await callee.call(TAKE);
      });
      await begun.promise;
      const younger = caller.service.transact(async () => {
        await callee.call(TAKE).then(() => answered.resolve());
        await caller.pool.query(TAKE);
      });
      await Promise.all([caller.waits(), callee.waits()]);
      expect(kindsOf([await third.commit(), await older, await younger])).toEqual(["committed"]);
      expect(caller.metric("reruns_total")).toBe(0);
    });
  });

  test("behind slow transactions a plain query is served, and the excess is refused before it begins", async () => {
    const [{ service, put, value, metric }] = await two({}, 3);
    const slow = Promise.withResolvers<void>();
    const running = several(3, (at) => service.transact(() => put(`${at}`).then(() => slow.promise)));
    await until("one waits", () => metric('waiting{kind="begin"}') === 1);
    expect(await value("SELECT 1")).toBe(1);
    const never = () => expect.unreachable();
    await expect(service.transact(never, { timeoutMs: 40 })).rejects.toMatchObject({ reason: "OVERLOADED" });
    await expect(service.transact(never, { signal: AbortSignal.timeout(20) })).rejects.toHaveProperty(
      "name",
      "TimeoutError",
    );
    slow.resolve();
    expect([kindsOf(await running), metric('refused_total{kind="begin"}')]).toEqual([["committed"], 1]);
  });

  test("the manual's handler answers 503 whether the caller or its callee is full", async () => {
    const [caller, callee] = await two({ waitMs: 500 }, 2);
    const example = examplesOf(manual.overload)
      .join("")
      .replace(/^import .*/, "");
    const statusOf = compileFunction(`${example}; return statusOf;`, ["service", "NemconError"])(
      caller.service,
      NemconError,
    );
    const order = caller.service.bind(() => statusOf(async () => void (await callee.call("SELECT 1")), "order-1"));
    const whileFull = ({ client, service, asCaller }: typeof caller) =>
      client.transact((tx) => tx.on(asCaller.participant).invite((ticket) => service.join(ticket, order)));
    expect([await whileFull(caller), await whileFull(callee), await order()]).toMatchObject([
      { value: 503 },
      { value: 503 },
      200,
    ]);
  });

  test("a deadline during the caller's own wait for a row is an outcome, and no error of the driver", async () => {
    const [{ service, pool, client }] = await two();
    const holder = await client.begin();
    await holder.on("orders").sql(TAKE);
    const outcome = await service.transact(() => pool.query(TAKE), { timeoutMs: 2_000 }).catch(String);
    await holder.abort();
    expect(outcome).toMatchObject({ kind: "aborted", reason: "TIMEOUT" });
  });

  test("a full pool still serves a transaction within another, and a second pool in either order", async () => {
    const [first, second] = await two({}, 2);
    let holding = 0;
    const cross = (own: typeof first, other: typeof first, id: string) =>
      own.service.transact(async () => {
        await own.put(id);
        await own.service.outside(() => own.service.transact(() => own.put("audit")));
        holding += 1;
        await until("both hold their places", () => holding === 2);
        await other.put(id);
      });
    await Promise.all([cross(first, second, "a"), cross(second, first, "b")]);
    expect([await first.items(), await second.items()]).toEqual(["a,audit,b", "a,audit,b"]);
  });

  test("closing the pool waits for the transactions at its gate", async () => {
    const [{ service, pool, put, metric }] = await two({}, 2);
    const slow = Promise.withResolvers<void>();
    const running = several(3, (at) => service.transact(() => put(`${at}`).then(() => slow.promise)));
    await until("two wait", () => metric('waiting{kind="begin"}') === 2);
    slow.resolve();
    await pool.end();
    expect(kindsOf(await running)).toEqual(["committed"]);
  });

  test("transactions that have sent no statement do not count towards the pool", async () => {
    const [{ service, put }] = await two({}, 2);
    let running = 0;
    const work = async (at: number) => {
      running += 1;
      await until("all run", () => running === 6);
      await put(`${at}`);
    };
    expect(kindsOf(await several(6, (at) => service.transact(() => work(at))))).toEqual(["committed"]);
  });

  test("a callee drops work whose caller has no time left, in its queue and under way", async () => {
    const [, { client, call, metric, service }] = await two({}, 2);
    const invite = async <T>(send: (ticket: string) => Promise<T>) => {
      const tx = await client.begin();
      const answer = await tx.on("stock").invite(send);
      await tx.abort();
      return answer;
    };
    const hurried = async (sql: string) => {
      const response = await invite((ticket) => call(sql, { "nemcon-ticket": ticket, "nemcon-call": "left-ms=20" }));
      return response.headers.get("nemcon-failure");
    };
    const queued = await invite((ticket) => service.join(ticket, () => service.outside(() => hurried("SELECT 1"))));
    expect(queued).toMatch(/^OVERLOADED /);
    expect(await hurried("SELECT pg_sleep(0.6)")).toMatch(/^NOT_ACTIVE The caller's deadline has passed/);
    expect(metric("connections")).toBe(0);
  });

  test("the manual's lock_timeout ends the wait of a plain query, and lets a transaction run again", async () => {
    const { enlisted, asCaller, client } = orders();
    const { service, pool } = enlisted(asCaller, { lock_timeout: 2000 });
    const holder = await client.begin();
    await holder.on("orders").sql(TAKE);
    const plain = pool.query(TAKE).catch((error: { code: string }) => error.code);
    let runs = 0;
    const outcome = await service.transact(
      async () => {
        runs += 1;
        if (runs === 2) await plain.then(() => holder.abort());
        await pool.query(TAKE);
      },
      { attempts: Infinity },
    );
    expect([outcome.kind, await plain]).toEqual(["committed", "55P03"]);
  });

  test("each statement takes one round trip with its savepoint and its guard, and so does the prepare", async () => {
    const [{ service, pool, put, items }] = await two({}, 1);
    const db = await pool.connect();
    const query = vi.spyOn(db, "query");
    db.release();
    await service.transact(async () => {
      await put("a");
      query.mockClear();
      await pool.query("SELECT n FROM item");
      await pool.query({ name: "set", text: "UPDATE item SET n = $1", values: [5] });
      await put("b");
    });
    expect([query.mock.calls.length, await items()]).toEqual([4, "a=5,b"]);
  });

  test("a statement does not run if the savepoint in front of it fails", async () => {
    const [{ service, pool, put, items }] = await two({}, 1);
    const db = await pool.connect();
    db.release();
    const work = async () => {
      await put("a");
      await db.query("RELEASE nemcon_local");
      await expect(put("b")).rejects.toHaveProperty("code", "3B001");
    };
    await expect(service.transact(work)).rejects.toHaveProperty("code", "3B001");
    await put("plain");
    expect(await items()).toBe("plain");
  });

  test("a session keeps the plans of the join after a refused ticket, and does without them once they are discarded", async () => {
    const [{ service, pool, put, items, value }] = await two({}, 1);
    const plansAfter = async (id: string) => {
      await service.transact(() => put(id));
      return Number(await value("SELECT count(*) FROM pg_prepared_statements"));
    };
    await plansAfter("a");
    await expect(service.join(TICKET, String)).rejects.toHaveProperty("reason", "TICKET_REFUSED");
    expect([await plansAfter("b"), await plansAfter("c")]).toEqual([3, 3]);
    await pool.query("DISCARD ALL");
    expect([await plansAfter("d"), await plansAfter("e"), await items()]).toEqual([0, 0, "a,b,c,d,e"]);
  });

  test("the size of each kind of pool is found", () => {
    const { url, asCaller } = orders();
    const limitOf = (pool: object) =>
      /^nemcon_service_connections_limit (\d+)/m.exec(enlist(pool, asCaller).metrics())?.[1];
    const { Sequelize } = need("sequelize");
    const knex = (more: object) => {
      const made = need("knex")({ client: "pg", ...more });
      onTestFinished(() => made.destroy());
      return made;
    };
    const pools = [
      new Pool({ max: "7" as never }),
      knex({ connection: url }),
      knex({ connectionPool: new Pool({ max: 4 }) }),
      new Sequelize(url),
      new Sequelize(url, { pool: { max: 20 } }),
      need("mysql2").createPool({}),
      need("mysql2").createPool({ connectionLimit: 40 }).promise(),
      need("mysql2").createPool({ connectionLimit: 0 }),
    ];
    expect(pools.map(limitOf)).toEqual(["6", "9", "3", "4", "19", "15", "39", undefined]);
    expect(() => enlist(new Pool(), { connections: 11 })).toThrow("the pool has only 10");
  });
});
