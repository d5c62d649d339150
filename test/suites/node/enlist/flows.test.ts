/** Transactions whose calls depend on each other (docs/use/calls.md). Each enlisted pool stands for one worker. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Pool } from "pg";
import { compileFunction } from "node:vm";
import { examplesOf } from "../../../support/manual/page.ts";
import type { Transaction, TransactOptions } from "../../../../node/client/index.ts";
import { enlist, type EnlistOptions } from "../../../../node/enlist/index.ts";
import { patchingHttp } from "../../../node/enlist/globals.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { takeMessages } from "../../../support/enlist/servers.ts";
import { sharedShops, type Enlisted } from "../../../support/enlist/shop.ts";
import * as manual from "../../../support/manual/sections.ts";

const saying = (text: string) => expect.stringContaining(text);
const RAISE = "UPDATE account SET balance = balance + 1 WHERE id = 1 RETURNING balance";

describe.skipIf(isMissing("postgres"))("flows", () => {
  const shops = sharedShops();
  const shop = shops("carts", [
    "CREATE TABLE line (item text REFERENCES item ON DELETE CASCADE)",
    "CREATE SEQUENCE ids",
  ]);
  const other = shops("elsewhere");

  function open(options?: EnlistOptions) {
    const own = shop();
    const [a, b] = [own.enlisted(options ?? own.asCaller), own.enlisted(options ?? own.asCaller)];
    type Call = <T>(worker: Enlisted, work: () => Promise<T>) => Promise<T>;
    async function flow(work: (call: Call, tx: Transaction) => Promise<unknown>, given: TransactOptions = {}) {
      let runs = 0;
      const attempt = (tx: Transaction) => {
        runs += 1;
        return work(({ service }, handle) => tx.on("carts").invite((ticket) => service.join(ticket, handle)), tx);
      };
      const ended = await own.client.transact(attempt, given).catch((error) => ({ error: String(error) }));
      return { ...ended, runs };
    }
    const cartThenRead = async (call: Call) => {
      await call(a, () => a.put("cart"));
      return call(b, () => b.value("SELECT id FROM item"));
    };
    return { ...own, a, b, flow, cartThenRead };
  }

  async function served({ service }: Pick<Enlisted, "service">, handle: (path?: string) => Promise<unknown>) {
    const server = createServer((request, response) =>
      service.middleware(request, response, () =>
        handle(request.url).then(
          () => response.end(),
          () => response.writeHead(500).end(),
        ),
      ),
    );
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  test("a second call sees the first one's writes in a second run, and the warning's advice saves that run", async () => {
    const { flow, cartThenRead, items } = open();
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const warnings = () => warn.mock.calls.filter(([text]) => String(text).includes('shared: ["carts"]'));
    expect(await flow(cartThenRead, { shared: ["carts"] })).toMatchObject({ value: "cart", runs: 1 });
    expect([await items(), warnings().length]).toEqual(["cart", 0]);
    for (const options of [{}, { tickets: ["carts", "carts", "carts"] }, { key: "one", keyAt: "carts" }]) {
      expect(await flow(cartThenRead, options)).toMatchObject({ kind: "committed", value: "cart", runs: 2 });
      expect([await items(), warnings().length]).toEqual(["cart", 1]);
    }
  });

  test("a second call that queues behind another transaction for its first call's row gets a shared session", async () => {
    const { flow, a, b, sql } = open();
    let rival: Promise<unknown> | undefined;
    const own = await flow(async (call) => {
      await call(a, () => a.value(RAISE));
      if (rival === undefined) {
        rival = flow((its) => its(b, () => b.value(RAISE)));
        await expect.poll(() => sql("SELECT 1 FROM pg_locks WHERE NOT granted")).toHaveLength(1);
      }
      await call(a, () => a.value(RAISE));
    });
    expect([own, await rival]).toMatchObject([
      { kind: "committed", runs: 2 },
      { kind: "committed", runs: 1 },
    ]);
    await sql("UPDATE account SET balance = balance - 3 WHERE id = 1");
  });

  test("the page's example commits", async () => {
    const { url, client, items, sql } = open();
    const [callee, caller] = examplesOf(manual.flows);
    const pool = new Pool({ connectionString: url });
    onTestFinished(() => pool.end());
    const service = compileFunction(`${callee}; return carts`, ["enlist", "pool", "client"])(enlist, pool, client);
    const cartsUrl = await served({ service }, (path) =>
      pool.query(`INSERT INTO ${path === "/cart" ? "item" : "line"} VALUES ('cart')`),
    );
    const services = { [cartsUrl]: "carts" };
    const orders = patchingHttp(() => other().enlisted({ ...other().asCaller, services })).service;
    const run = compileFunction(`return (async () => { ${caller}; return outcome.kind; })()`, ["orders", "cartsUrl"]);
    expect([await run(orders, cartsUrl), await sql("TABLE line"), await items()]).toEqual([
      "committed",
      [["cart"]],
      "cart",
    ]);
  });

  test("without retries the abort names the option", async () => {
    const { flow, cartThenRead, items } = open();
    const ended = await flow(cartThenRead, { attempts: 1 });
    expect(ended).toMatchObject({ reason: "CONFLICT", detail: saying('shared: ["carts"]') });
    expect(await flow(cartThenRead, { shared: ["cart"], timeoutMs: 100 })).toMatchObject({ runs: 0 });
    expect(await items()).toBe("");
  });

  test("independent calls, and calls that fail for themselves, run once on their own connections", async () => {
    const { flow, a, b, items } = open();
    const second = (query: string) =>
      flow((call) => call(a, () => a.put("one")).then(() => call(b, () => b.value(query))));
    expect(await second("SELECT 1 / 0")).toEqual({ error: saying("division by zero"), runs: 1 });
    expect(await second("SELECT current_setting('nemcon.joined')")).toMatchObject({ value: "on", runs: 1 });
    expect(await items()).toBe("one");
  });

  test("a call that does not wait for an earlier call's lock gets it in a second run", async () => {
    const { flow, a, b } = open();
    const row = "SELECT id FROM account WHERE id = 1 FOR UPDATE";
    const advisory = "SELECT pg_try_advisory_xact_lock(4)::int";
    const both = (first: string, second: string) =>
      flow((call) => call(a, () => a.value(first)).then(() => call(b, () => b.value(second))));
    for (const query of [`${row} SKIP LOCKED`, `${row} NOWAIT`, advisory])
      expect(await both(query, query)).toMatchObject({ value: 1, runs: 2 });
    expect(await both(row, advisory)).toMatchObject({ value: 1, runs: 1 });
    expect(await both(advisory, `${row} NOWAIT`)).toMatchObject({ value: 1, runs: 1 });
  });

  test("a handler that fails for a row that it can't see runs again, however it reports that", async () => {
    const { flow, a, b, items } = open();
    const add = "INSERT INTO line VALUES ('cart')";
    const handlers = [
      () => b.value(add),
      () => b.value(add).catch(() => b.service.setRollbackOnly()),
      () => b.borrowing((db) => db.query("BEGIN").then(() => db.query(add).then(() => db.query("COMMIT")))),
    ];
    for (const handler of handlers) {
      const url = await served(b, handler);
      const ended = await flow((call, tx) => call(a, () => a.put("cart")).then(() => tx.on("carts").fetch(url)));
      expect([ended, await items()]).toMatchObject([{ kind: "committed", runs: 2 }, "cart"]);
    }
  });

  test("calls that change one row commit, one after the other or at once", async () => {
    const { flow, a, b } = open();
    const before = Number(await a.value(RAISE));
    const inTurn = await flow((call) => call(a, () => a.value(RAISE)).then(() => call(b, () => b.value(RAISE))));
    const atOnce = await flow((call) => Promise.all([a, b, a, b].map((each) => call(each, () => each.value(RAISE)))));
    const afterCaller = await flow((call, tx) =>
      tx
        .on("carts")
        .sql(RAISE)
        .then(() => call(b, () => b.value(RAISE))),
    );
    const lock = () => a.value("SELECT pg_advisory_xact_lock(1)");
    const locking = await flow((call) => call(a, lock).then(() => call(a, lock)));
    for (const ended of [inTurn, atOnce, afterCaller, locking])
      expect(ended).toMatchObject({ kind: "committed", runs: 2 });
    expect(Number(await a.value(RAISE))).toBe(before + 9);
  });

  test("a service that is called back sees its own writes, and so does a caller after its call", async () => {
    const { a, b, items } = open();
    const url = await served(b, () => b.value("INSERT INTO line VALUES ('order')"));
    const calledBack = await a.service.transact((tx) => a.put("order").then(() => tx.on("carts").fetch(url)), {
      attempts: Infinity,
    });
    expect([calledBack.kind, await items()]).toEqual(["committed", "order"]);
    for (const before of [() => Promise.resolve(), () => a.value("SELECT 1")]) {
      const readBack = await a.service.transact(
        async (tx) => {
          await before();
          await tx.on("carts").invite((ticket) => b.service.join(ticket, () => b.put("theirs")));
          return (await a.pool.query("SELECT id FROM item")).rows[0].id;
        },
        { attempts: Infinity },
      );
      expect([readBack, await items()]).toMatchObject([{ value: "theirs" }, "theirs"]);
    }
  });

  test("the flow of a nested service is shared, and that service keeps its own connection", async () => {
    const { flow, a, b, items, client } = open();
    const elsewhere = other();
    const middle = elsewhere.enlisted(elsewhere.asCaller);
    const nested = (ticket: string) =>
      middle.service.join(ticket, () =>
        client.join(ticket, async (tx) => {
          await tx.on("carts").invite((own) => a.service.join(own, () => a.put("cart")));
          await tx.on("carts").invite((own) => b.service.join(own, () => b.value("UPDATE item SET n = 1")));
          return middle.value("SELECT current_setting('nemcon.joined')");
        }),
      );
    expect(await flow((_, tx) => tx.on("elsewhere").invite(nested))).toMatchObject({ value: "on", runs: 2 });
    expect(await items()).toBe("cart=1");
  });

  test("an abort undoes all calls, and messages and after-commit work count only in the run that commits", async () => {
    const { flow, a, cartThenRead, items, client } = open();
    const done: boolean[] = [];
    for (const commits of [false, true]) {
      await flow(async (call) => {
        await call(a, () =>
          a.service.send("events", commits).then(() => a.service.afterCommit(() => done.push(commits))),
        );
        await cartThenRead(call);
        if (!commits) throw new Error("no");
      });
      expect(await items()).toBe(commits ? "cart" : "");
    }
    await a.service.drain();
    expect([done, await takeMessages(client, "carts")]).toEqual([[true], [true]]);
  });

  test.for([
    [{ client: undefined }, "options client and participant"],
    [{ participant: undefined }, "options client and participant"],
    [{ route: "own" }, 'Remove route: "own"'],
  ] as const)("a service with %o aborts with its remedy", async ([options, remedy]) => {
    const { flow, cartThenRead, a, b, items } = open({ ...shop().asCaller, ...options });
    for (const given of [{}, { shared: ["carts"] }])
      expect(await flow(cartThenRead, given)).toEqual({ error: saying(remedy), runs: 1 });
    const url = await served(b, () => b.value("INSERT INTO line VALUES ('cart')"));
    const failed = await flow((call, tx) => call(a, () => a.put("cart")).then(() => tx.on("carts").fetch(url)));
    expect([failed, await items()]).toMatchObject([{ detail: saying(remedy), runs: 1 }, ""]);
  });

  test("independentCalls asks for no shared session, and joins one that the caller has named", async () => {
    const { flow, cartThenRead, items } = open({ ...shop().asCaller, independentCalls: true });
    expect([await flow(cartThenRead), await items()]).toMatchObject([{ value: undefined, runs: 1 }, "cart"]);
    expect(await flow(cartThenRead, { shared: ["carts"] })).toMatchObject({ value: "cart", runs: 1 });
  });

  test("a shared ticket joins only the shared session, and somebody has to use it", async () => {
    const { flow, a } = open();
    const stranger = other().enlisted(other().asCaller);
    const using = (use: (ticket: string) => unknown) =>
      flow((_, tx) => tx.on("carts").invite(use), { shared: ["carts"] });
    expect(await using((ticket) => a.pool.query("SELECT nemcon.join($1)", [ticket]))).toHaveProperty("error");
    expect(await using((ticket) => stranger.service.join(ticket, String))).toMatchObject({
      error: saying("is for carts, but the service's option participant says elsewhere"),
    });
    expect(await using(String)).toMatchObject({ reason: "NOT_JOINED" });
  });

  test("a local transaction of a shared call undoes only its own work, also if its first statement fails", async () => {
    const { flow, a, b, items } = open();
    const undone = (id: string) => b.local((db) => b.put(id, db).then(() => db.query("wrong"))).catch(String);
    const ended = await flow(
      async (call) => {
        await call(a, () => a.local((db) => a.put("first", db)));
        await call(b, () => b.local(() => Promise.reject(new Error("empty"))).catch(String));
        await call(b, () =>
          undone("lost")
            .then(() => b.local((db) => b.put("second", db)))
            .then(() => b.put("third"))
            .then(() => undone("gone")),
        );
        return call(b, () => b.local((db) => db.query("wrong")).catch(({ position }) => position));
      },
      { shared: ["carts"] },
    );
    expect([ended, await items()]).toMatchObject([{ value: "1" }, "first,second,third"]);
  });

  test("local transactions of shared calls take turns, and a turn ends with its commit", async () => {
    const { flow, a, b, items } = open();
    const count = () =>
      b.local(async (db) => {
        const seen = Number(await b.value("SELECT n FROM item", db));
        await db.query("UPDATE item SET n = $1", [seen + 1]);
      });
    const nested = (call: Parameters<Parameters<typeof flow>[0]>[0]) =>
      call(a, () => a.local((db) => a.put("cart", db)).then(() => Promise.all([1, 2, 3].map(() => call(b, count)))));
    expect([await flow(nested, { shared: ["carts"] }), await items()]).toMatchObject([{ runs: 1 }, "cart=3"]);
  });

  test("a read sees another call's write if it is rolled back, or began beside that call", async () => {
    const { flow, a, b, items } = open();
    const COUNT = "SELECT count(*) FROM item";
    const undone = await a.service.transact(
      async (tx) => {
        await a.value("SELECT 1");
        await tx.on("carts").invite((ticket) => b.service.join(ticket, () => b.put("theirs")));
        return a.local(async (db) => Promise.reject(new Error(String(await a.value(COUNT, db))))).catch(String);
      },
      { attempts: Infinity },
    );
    expect([undone, await items()]).toMatchObject([{ value: "Error: 1" }, "theirs"]);
    const beside = await flow((call) => call(a, () => call(b, () => b.put("cart")).then(() => a.value(COUNT))));
    expect([beside, await items()]).toMatchObject([{ value: "1", runs: 2 }, "cart"]);
    const inserts = await flow((call) => call(a, () => call(b, () => b.put("one")).then(() => a.put("two"))));
    expect(inserts).toMatchObject({ kind: "committed", runs: 1 });
  });

  test("currval never answers with another call's number", async () => {
    const { flow, a, b } = open();
    const next = () => b.value("SELECT nextval('ids')");
    const asking = (between: boolean) =>
      flow(
        (call) =>
          call(b, async () => {
            const own = await next();
            if (between) await call(a, () => a.value("SELECT nextval('ids')"));
            return own === (await b.value("SELECT currval('ids')"));
          }),
        { shared: ["carts"], attempts: 1 },
      );
    expect([await asking(false), await asking(true)]).toMatchObject([
      { value: true },
      { detail: saying("Use RETURNING") },
    ]);
  });

  test("a setting of the pool's hook reaches the statement that names it, after one rerun", async () => {
    const { flow, a } = open();
    a.pool.on("connect", (db) => void db.query("SET app.region = 'eu'; SET pg_trgm.similarity_threshold = 0.9"));
    const query =
      "SELECT concat(current_setting('app.region', true), current_setting('app.unset', true), current_setting('pg_trgm' || '.similarity_threshold'))";
    for (const runs of [2, 1])
      expect(await flow((call) => call(a, () => a.value(query)), { shared: ["carts"] })).toMatchObject({
        value: "eu0.9",
        runs,
      });
  });

  test("no call gets the settings that the pool's hook has made for another request", async () => {
    const { flow, enlisted, asCaller } = open();
    const worker = enlisted(asCaller, { maxUses: 1 });
    const request = { owner: "" };
    worker.pool.on("connect", (db) => void db.query(`SET app.owner = '${request.owner}'`));
    for (const owner of ["", "ann", "bob", ""]) {
      request.owner = owner;
      const read = () => worker.value("SELECT concat(current_setting('app.owner', true))");
      expect(await flow((call) => call(worker, read), { shared: ["carts"] })).toMatchObject({ value: owner });
    }
  });

  test("a temporary table does not take the writes of the next call", async () => {
    const { flow, a, b } = open();
    const hide = (worker = a) =>
      worker.local((db) => db.query("CREATE TEMP TABLE IF NOT EXISTS item (id text) ON COMMIT DROP"));
    const ended = await flow((call) => call(a, hide).then(() => call(b, () => hide(b).then(() => b.put("lost")))), {
      shared: ["carts"],
    });
    expect(ended).toMatchObject({ reason: "STATEMENT_REFUSED", detail: saying("temporary table item") });
  });

  test("first calls that wait for the participant's connections do not hold up second calls", async () => {
    const { flow, enlisted, asCaller, items } = open();
    const worker = enlisted(asCaller, { max: 1 });
    const flows = Array.from({ length: 20 }, (_, id) =>
      flow((call) => call(worker, () => worker.put(`${id}`)).then(() => call(worker, () => worker.value("SELECT 1"))), {
        shared: ["carts"],
      }),
    );
    for (const ended of await Promise.all(flows)) expect(ended).toMatchObject({ kind: "committed", runs: 1 });
    expect((await items()).split(",")).toHaveLength(20);
  });

  test("a pool without a ticket does not miss the writes of a shared call", async () => {
    const { flow, a, enlisted } = open();
    const replica = enlisted();
    const work = () => a.put("cart").then(() => replica.value("SELECT id FROM item"));
    expect(await flow((call) => call(a, work), { shared: ["carts"] })).toMatchObject({ error: saying("second pool") });
  });

  test("a call that expects the usual settings and finds others runs each statement once, under its own", async () => {
    const { flow, a, b, enlisted, asCaller, items } = open();
    const tokyo = enlisted(asCaller, { options: "-c timezone=Asia/Tokyo" });
    const put = (name: string) =>
      `INSERT INTO item VALUES (concat('${name}-', current_setting('timezone') = 'Asia/Tokyo'))`;
    const options = { shared: ["carts"] };
    for (const worker of [a, b]) await flow((call) => call(worker, () => worker.value("SELECT 1")), options);
    const ended = await flow(async (call) => {
      await call(tokyo, () => tokyo.value(put("1")));
      await call(a, () => Promise.all([a.value(put("2")), a.value(put("3"))]));
      await call(tokyo, () => tokyo.value(put("4")));
      await call(b, async () => {
        const session = await b.pool.connect();
        for (const text of ["BEGIN", put("undone"), "ROLLBACK", put("5")]) await session.query(text);
        session.release();
      });
    }, options);
    expect([ended.runs, (await items()).match(/\w+-\w/g)]).toEqual([1, ["1-t", "2-f", "3-f", "4-t", "5-f"]]);
  });

  test("a call that expects the usual settings has its pool's level, and the server's own errors", async () => {
    const { flow, enlisted, asCaller } = open();
    const worker = enlisted({ ...asCaller, isolation: "serializable" });
    const run = (query: string) =>
      flow((call) => call(worker, () => worker.value(query).catch((error) => error.position)), { shared: ["carts"] });
    for (const _ of ["asks", "expects"])
      expect(await run("SHOW transaction_isolation")).toMatchObject({ value: "serializable" });
    expect(await run("SELECT (1 +")).toMatchObject({ value: "12", runs: 1 });
  });

  test("each call has its own pool's settings, and nobody runs under those of another", async () => {
    const { flow, a, enlisted, asCaller } = open();
    const tokyo = enlisted(asCaller, { options: "-c timezone=Asia/Tokyo -c app.tenant=one" });
    const SETTINGS = "SELECT concat(current_setting('timezone') = 'Asia/Tokyo', current_setting('app.tenant', true))";
    const read = (worker: Enlisted) => () => worker.local(async () => 1).then(() => worker.value(SETTINGS));
    const options = { shared: ["carts"] };
    const ended = await flow(
      async (call) => [
        await Promise.all([1, 2, 3].map(() => call(tokyo, read(tokyo)))),
        await call(a, read(a)),
        await call(tokyo, read(tokyo)),
      ],
      options,
    );
    expect(ended).toMatchObject({ value: [["tone", "tone", "tone"], "f", "tone"] });
    const callers = await flow(
      (call, tx) => call(tokyo, read(tokyo)).then(() => tx.on("carts").sql(SETTINGS)),
      options,
    );
    expect(callers).toMatchObject({ reason: "STATEMENT_REFUSED" });
    expect(await flow((call) => call(a, read(a)), options)).toMatchObject({ value: "f" });
  });
});
