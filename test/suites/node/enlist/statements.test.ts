/** What becomes of a service's statements on an enlisted pool. A plain request is the judge. */

import { AsyncResource } from "node:async_hooks";
import type { Client } from "pg";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { EndOfTransactionCache } from "../../../../node/enlist/routes/postgres/catalog.ts";
import { stateOf, virtualIntervals } from "../../../node/enlist/globals.ts";
import { inSoak } from "../../../support/counts.ts";
import { refuse, saying, TICKET } from "../../../node/enlist/recording.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { until } from "../../../support/databases/cluster.ts";
import { KEPT, REFUSED, SCHEMA } from "./handlers.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";

const KINDS = inSoak ? (["postgres", "newest-postgres"] as const) : (["postgres"] as const);

describe.skipIf(KINDS.some(isMissing)).each(KINDS)("on %s", (kind) => {
  const shopOf = sharedShops(kind);
  const [plainShop, fullShop] = [shopOf("shop"), shopOf("post", SCHEMA, { isolation: "read-committed" })];

  test.for(Object.entries(KEPT))(
    "%s: the result and the rows are those of a plain request, and an abort leaves none",
    async ([, handler]) => {
      const { enlisted, items } = fullShop();
      const [plain, on] = [enlisted(), enlisted({}, { max: 1 })];
      const [result, rows] = [await handler(plain), await items()];
      expect([...(await on.joined("commit", () => handler(on))), await items()]).toEqual(["committed", result, rows]);
      expect([...(await on.joined("abort", () => handler(on))), await items()]).toEqual(["aborted", result, ""]);
    },
  );

  test.for(Object.entries(REFUSED))(
    "a request aborts with the cause %j, even if it catches the error",
    async ([cause, handler]) => {
      const { enlisted, items, sql } = fullShop();
      const on = enlisted({ waitMs: 20 }, { max: 1, idleTimeoutMillis: 0 });
      await on.value("SELECT 1");
      const ended = await on.joined("commit", () => on.put("a").then(() => handler(on).catch(String)));
      expect([...ended, await items()]).toEqual(["aborted", saying(cause), ""]);
      expect(await sql("SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND objid = 1")).toEqual([]);
    },
  );

  test("the pool's settings and parsers stay, and the option isolation counts", async () => {
    const { enlisted } = plainShop();
    const types = { getTypeParser: () => (text: string) => ({ text }) };
    const { joined, local, value } = enlisted(
      { isolation: "serializable" },
      { types, options: "-c timezone=Asia/Tokyo" },
    );
    const work = async () => [
      await local(async () => 1, "BEGIN ISOLATION LEVEL SERIALIZABLE"),
      await value("SHOW timezone"),
    ];
    expect(await joined("commit", work)).toEqual(["committed", ["COMMIT", { text: "Asia/Tokyo" }]]);
  });

  test.for([
    ["commit", "a,b,late", undefined],
    ["abort", "", saying("has not committed")],
  ] as const)("writes that nobody awaits, and those after the end, follow a %s", async ([end, rows, said]) => {
    const { enlisted, items, calling, asCaller } = plainShop();
    const { service, put } = enlisted(asCaller);
    const work = () => (
      void put("a")
        .then(() => put("b"))
        .catch(String),
      AsyncResource.bind(() => put("late").catch(String))
    );
    let late: unknown;
    await calling(end, async (ticket) => void (late = (await service.join(ticket, work))()));
    expect([await late, await items()]).toEqual([said, rows]);
    await service
      .transact(async (tx) => {
        late = work();
        if (end === "abort") await tx.abort();
      })
      .catch(String);
    expect([await (late as () => unknown)(), await items()]).toEqual([said && expect.any(String), rows]);
  });

  test("late work of a run that was retried does not follow the commit of the next", async () => {
    const { enlisted, items, asCaller } = plainShop();
    const { service, put } = enlisted(asCaller);
    const late: (() => Promise<unknown>)[] = [];
    await service.transact(
      async (tx) => {
        const id: string = String(late.push(AsyncResource.bind(() => put(id))));
        if (id === "1")
          await tx
            .on("shop")
            .invite(() => Promise.reject(Object.assign(new Error(), { code: "40001" })))
            .catch(String);
      },
      { attempts: Infinity },
    );
    await Promise.allSettled(late.map((write) => write()));
    expect(await items()).toBe("2");
  });

  test("an advisory lock of the session lasts until the decision, and a destroyed connection leaves nothing", async () => {
    const { enlisted, calling, items, sql } = plainShop();
    const { service, pool, value } = enlisted({}, { max: 1 });
    for (const [key, kind, isDestroyed] of [
      ["-5", "", false],
      ["-1, -2", "", false],
      ["7", "_shared", false],
      ["8", "", true],
    ] as const) {
      const isFree = async () => String(await sql(`SELECT pg_try_advisory_xact_lock(${key})`));
      const work = async () => {
        const db = await pool.connect();
        await db.query(`SELECT pg_advisory_lock${kind}(${key})`);
        await db.query(isDestroyed ? "SET app.who = admin" : `SELECT pg_advisory_unlock${kind}(${key})`);
        db.release(isDestroyed);
      };
      expect(await calling("commit", (ticket) => service.join(ticket, work).then(isFree))).toEqual([
        "committed",
        "false",
      ]);
      expect([await items(), await value("SELECT current_setting('app.who', true)")]).toEqual(["", null]);
      await until("the lock is free", async () => (await isFree()) === "true");
    }
  });

  test("a request joins under the driver's options for the wire", async () => {
    const { enlisted, items } = plainShop();
    for (const config of [{ pipeline: true }, { binary: true }, { query_timeout: 60_000 }]) {
      const { joined, put } = enlisted({}, config);
      expect([...(await joined("commit", () => put("a"))), await items()]).toEqual(["committed", undefined, "a"]);
    }
  });

  test("a connection that is kept beyond its request runs nothing", async () => {
    const { enlisted, items } = plainShop();
    const { joined, borrowing, put } = enlisted();
    const [, kept] = await joined("commit", () => borrowing(async (db) => db));
    expect([await put("a", kept as never).catch(String), await items()]).toEqual([saying("has ended"), ""]);
  });

  test("a second call aborts if it reads what the first has changed, unless calls are independent", async () => {
    const { enlisted, items } = plainShop();
    const { joined, put, value, local } = enlisted();
    const [add, read] = [() => put("a"), () => value("TABLE item")];
    const undone = () => local((db) => db.query("SELECT FROM item WHERE id = 'a'; SELECT 1 / 0")).catch(String);
    for (const second of [() => value("DELETE FROM item WHERE id = 'a'"), read, undone])
      expect(await joined("commit", add, second)).toEqual(["aborted", undefined, saying("use the table item")]);
    await joined(
      "commit",
      read,
      add,
      () => put("b"),
      () => value("TABLE account"),
    );
    expect(await items()).toBe("a,b");
    const free = enlisted({ independentCalls: true });
    await free.joined(
      "commit",
      () => free.put("a"),
      () => free.value("TABLE item"),
    );
    expect(await items()).toBe("a");
  });

  test("on the own route transact reads its own writes, runs again after a conflict, and refuses what it can't see", async () => {
    const { enlisted, items, asCaller } = plainShop();
    const { service, put, value } = enlisted({ ...asCaller, route: "own" });
    let runs = 0;
    const outcome = await service.transact(
      async () => {
        await put(String((runs += 1)));
        if (runs === 1) await value("DO $$ BEGIN RAISE serialization_failure; END $$").catch(String);
        return value("TABLE item");
      },
      { attempts: Infinity },
    );
    expect([outcome, await items()]).toMatchObject([{ kind: "committed", value: "2" }, "2"]);
    expect(await service.transact(() => 1, { attempts: Infinity })).toMatchObject({ kind: "committed", value: 1 });
    const error = new Error("sold out");
    await expect(
      service.transact(() => put("a").then(() => Promise.reject(error)), { attempts: Infinity }),
    ).rejects.toBe(error);
    await expect(
      service.transact(() => service.transact(() => put("a"), { attempts: Infinity }).catch(String), {
        attempts: Infinity,
      }),
    ).rejects.toThrow("commit alone");
    const [add, read] = [() => put("a"), () => value("TABLE item")];
    for (const [own, called] of [
      [add, read],
      [read, add],
    ] as const)
      await expect(
        service.transact(
          (tx) => own().then(() => tx.on("shop").invite((ticket) => service.join<unknown>(ticket, called))),
          { attempts: Infinity },
        ),
      ).rejects.toThrow("use the table item");
    expect(await items()).toBe("");
  });

  test("a request that waits for its own exhausted pool names the cause", async () => {
    const { enlisted, asCaller } = plainShop();
    const { service, put, value } = enlisted({ ...asCaller, waitMs: 100 }, { max: 1 });
    await value("SELECT 1");
    await expect(
      service.transact((tx) => put("a").then(() => tx.on("shop").invite((ticket) => service.join(ticket, () => 1)))),
    ).rejects.toThrow("no free connection");
    expect(await value("TABLE item")).toBeUndefined();
  });

  test("a second pool joins with a ticket of its own, or may only read", async () => {
    const shop = plainShop();
    const post = fullShop();
    const [first, second, unnamed] = [shop.enlisted(), post.enlisted(post.asCaller), post.enlisted()];
    const both = () => Promise.all([first.put("a"), second.put("b"), unnamed.value("SELECT 1")]);
    await first.joined("abort", both);
    expect([await shop.items(), await post.items()]).toEqual(["", ""]);
    await first.joined("commit", both);
    expect([await shop.items(), await post.items()]).toEqual(["a", "b"]);
    expect(await first.joined("commit", () => unnamed.put("b").catch(String))).toEqual([
      "aborted",
      saying("second pool"),
    ]);
    await unnamed.joined("commit", () => unnamed.put("c"));
    expect([await shop.items(), await post.items()]).toEqual(["", "c"]);
  });

  test("a connection returns to the pool as it was, however its request ends", async () => {
    const { service, joined, value, put, borrowing } = plainShop().enlisted({}, { max: 1 });
    const state = () =>
      borrowing(async (db) => [
        await value("SELECT pg_backend_pid()", db),
        await value("SELECT now() = statement_timestamp()", db),
        db.listenerCount("error"),
        await value("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()", db),
      ]);
    await value("SELECT pg_advisory_lock(9)");
    const before = await state();
    const [, late] = await joined("commit", () => service.bind(() => put("a")));
    await (late as () => Promise<void>)();
    await joined("commit", refuse);
    expect(await joined("commit", () => value("SELECT pg_catalog.pg_notify('news', '')"))).toEqual([
      "aborted",
      saying("PostgreSQL can't prepare"),
    ]);
    await expect(service.join(TICKET, String)).rejects.toMatchObject({ reason: "TICKET_REFUSED" });
    expect(await state()).toEqual(before);
  });

  test("a connection that is lost while it is idle fails its request, and not the process", async () => {
    const { enlisted, sql } = plainShop();
    const { pool, joined, value } = enlisted({}, { max: 1 });
    const removed = new Promise((resolve) => pool.once("remove", resolve));
    const work = async () => (
      await sql(`SELECT pg_terminate_backend(${String(await value("SELECT pg_backend_pid()"))})`),
      removed
    );
    expect([await joined("commit", work), await value("SELECT 1")]).toEqual([["aborted", saying("terminat")], 1]);
  });

  test("a request waits for a connection as long as other requests get one", async () => {
    const [{ enlisted }, pass] = [plainShop(), virtualIntervals()];
    const { pool, service, joined } = enlisted({}, { max: 1 });
    const [kept, entered, left] = [await pool.connect(), Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const first = joined("commit", () => (entered.resolve(), left.promise));
    await until("it waits", () => pool.waitingCount === 1);
    const second = service.join(TICKET, String).catch(String);
    await pass(59_000);
    kept.release();
    await entered.promise;
    await pass(60_000);
    expect(await stateOf(second)).toBe("pending");
    await pass(1_000);
    expect(await second).toContain("no free connection");
    left.resolve();
    expect([await first, pool.totalCount, vi.getTimerCount()]).toEqual([["committed", undefined], 1, 0]);
  });

  test("late work asks for the decision again if a question fails", async () => {
    const { enlisted, items } = plainShop();
    const { pool, service, joined, put } = enlisted();
    const [, late] = await joined("commit", () => service.bind(() => put("late")));
    pool.once("acquire", (db) => (db as unknown as Client).connection.stream.destroy());
    await (late as () => Promise<void>)();
    expect(await items()).toBe("late");
  });

  test("an error that only looks like a lost lock or conflict may be caught", async () => {
    const { joined, value } = plainShop().enlisted();
    const raise = (code: string) =>
      value(`DO $$ BEGIN LOCK item NOWAIT; RAISE SQLSTATE '${code}'; END $$`).catch(String);
    expect(await joined("commit", () => Promise.all(["55P03", "53400"].map(raise)))).toEqual([
      "committed",
      ["error: 55P03", "error: 53400"],
    ]);
  });

  test("a lock of the session that a prepared request has not released stays, as in any pool", async () => {
    const { joined, value } = plainShop().enlisted({}, { max: 1 });
    expect([
      await joined("commit", () => value("SELECT pg_try_advisory_lock(11)")),
      await value("SELECT pg_advisory_unlock(11)"),
    ]).toEqual([["committed", true], true]);
  });

  test("the schema is read at most once a second, and says what to do at the end of a savepoint", async () => {
    await plainShop()
      .enlisted()
      .borrowing(async (db) => {
        const [cache, startMs] = [new EndOfTransactionCache(), performance.now()];
        const now = vi.spyOn(performance, "now").mockReturnValue(startMs);
        onTestFinished(() => now.mockRestore());
        const at = (ms: number) => (now.mockReturnValue(startMs + ms), cache.get(db));
        const none = {
          database: expect.any(String),
          notifications: expect.anything(),
          deferAgain: null,
          localSettings: [],
          sessionSettings: [],
        };
        expect(await at(0)).toEqual(none);
        await db.query("BEGIN; CREATE TABLE a (id int UNIQUE DEFERRABLE)");
        expect([await at(999), ...(await Promise.all([at(1_001), at(1_001)]))]).toEqual([
          none,
          { ...none, deferAgain: [] },
          none,
        ]);
        await db.query(`DROP TABLE a; CREATE TABLE b (id int UNIQUE INITIALLY DEFERRED);
        CREATE FUNCTION f() RETURNS text LANGUAGE sql AS $$ SELECT set_config('a.local', '', true) || set_config('a.kept', '', false) $$`);
        expect(await at(9_000)).toEqual({
          ...none,
          deferAgain: ["SET CONSTRAINTS ALL DEFERRED"],
          localSettings: ["a.local"],
          sessionSettings: ["a.kept"],
        });
        await db.query("CREATE TABLE c (id int UNIQUE DEFERRABLE)");
        for (const { deferAgain } of await Promise.all([at(11_500), at(11_500)]))
          expect(deferAgain).toEqual(["SET CONSTRAINTS public.b_id_key DEFERRED"]);
        await db.query("ROLLBACK");
      });
  });

  test("a part and its callee may read the same table, and a part may insert where an earlier one has", async () => {
    const { enlisted, asCaller, items } = plainShop();
    const { service, put, value } = enlisted(asCaller);
    await service.transact(async (tx) => {
      const call = (work: () => unknown) => tx.on("shop").invite((ticket) => service.join(ticket, work));
      await call(() => put("a"));
      await put("b");
      await value("TABLE account");
      await call(() => value("TABLE account"));
    });
    expect(await items()).toBe("a,b");
  });

  test("a failure at the end of a local transaction aborts if the service can't expect it", async () => {
    const { joined, put, local } = fullShop().enlisted();
    for (const [cause, work] of [
      ["40001", () => put("40001")],
      ["does not exist", () => local((db) => db.query("RELEASE nemcon_local")).then(() => put("a"))],
    ] as const)
      expect(await joined("commit", () => work().catch(String))).toEqual(["aborted", saying(cause)]);
  });

  test("a conflict that shows only when the part is prepared keeps its code", async () => {
    const { enlisted, calling, sql } = plainShop();
    const { service, put, value } = enlisted({ isolation: "serializable" });
    const work = async () => {
      await value("TABLE item").then(() => put("a"));
      await sql(
        "DO $$ BEGIN COMMIT; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; INSERT INTO item SELECT count(*) FROM item; END $$",
      );
    };
    expect(
      await calling("commit", (ticket) => service.join(ticket, work).catch((error: unknown) => error)),
    ).toMatchObject(["aborted", { code: "40001" }]);
  });

  test("a caller's own part, also as the tenth, aborts if it reads what an earlier call has changed", async () => {
    const { enlisted, asCaller } = plainShop();
    const { service, put, value } = enlisted({ ...asCaller, route: "own" });
    const reading = service.transact(async (tx) => {
      for (const id of "123456789") await tx.on("shop").invite((ticket) => service.join(ticket, () => put(id)));
      await value("TABLE item");
    });
    await expect(reading).rejects.toThrow("use the table item");
  });
});
