/** PostgreSQL on the route `branch`. A plain request is the judge. */

import { AsyncResource } from "node:async_hooks";
import Database from "better-sqlite3";
import { DatabaseError, type Client, type PoolConfig } from "pg";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { enlistSqlite, type EnlistOptions } from "../../../../node/enlist/index.ts";
import { refuse, saying } from "../../../node/enlist/recording.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { KEPT, REFUSED, SCHEMA } from "./handlers.ts";
import { sharedShops, type Enlisted } from "../../../support/enlist/shop.ts";

type Handler = (on: Enlisted) => Promise<unknown>;

const TENANT = "SELECT coalesce(current_setting('app.tenant', true), '')";
const codeOf = ({ code }: DatabaseError) => code;

/** Handlers that only the own connection serves, each with its cause here; null: the page names the difference. */
const ONLY_OWN: Record<string, string | null> = {
  "a read-only transaction": "READ ONLY",
  "local settings": "Several statements",
  "a local setting over one of the session": "SET for the session",
  "callbacks, notices and the client's helpers": null,
};
/** The refusals of the own connection that have another cause here. */
const OTHER_CAUSES: Record<string, string> = {
  'isolation: "serializable"': "needs the isolation serializable",
  'isolation: "repeatable read"': "needs the isolation repeatable read",
  default_transaction_isolation: "SET for the session",
  "set search_path differently": "SET for the session",
  "set timezone differently": "SET for the session",
  "same advisory lock": "pg_advisory_lock is refused",
};

const KEPT_HERE: Record<string, Handler> = {
  "25P02": async ({ local, put }) => local((db) => db.query("SELECT 1 / 0").catch(() => put("a", db))).catch(codeOf),
  "a statement whose value can't be converted": ({ pool }) =>
    pool.query("INSERT INTO item VALUES ('a')", [{ toPostgres: () => expect.unreachable() }]).catch(String),
  "a semicolon in a string": ({ value }) => value("SELECT '; a'"),
  "a transaction after one with local settings": async ({ local, value }) => {
    const setting = (end: () => unknown) =>
      local((db) => db.query("SET LOCAL app.tenant = 'one'").then(end)).catch(String);
    const calling = () => local(() => value("SELECT abs(1)"));
    return [await setting(refuse), await calling(), await setting(() => 1), await calling()];
  },
  "a setting of one statement": async ({ value }) => [
    await value("SELECT set_config('app.tenant', 'one', true)"),
    await value(TENANT),
  ],
  "a read beside a transaction that rolls back": ({ local, value }) =>
    local(() => value("SELECT count(*) FROM account").then(refuse)).catch(String),
};
const REFUSED_HERE: Record<string, Handler> = {
  "add_item() may have written": ({ local, value }) => local(() => value("SELECT add_item('b')").then(refuse)),
  "would roll back what add_item": ({ local, value }) =>
    local(async (db) => [
      await db.query("SAVEPOINT s"),
      await value("SELECT add_item('b')"),
      await db.query("ROLLBACK TO s"),
    ]),
  "A write waits": ({ local, value }) => local(() => value("WITH gone AS (DELETE FROM account) SELECT 1")),
  "waits for an open": ({ local, value }) =>
    local((db) => db.query("SET LOCAL app.tenant = 'one'").then(() => value("SELECT add_item('b')"))),
  "option binary": ({ pool }) => pool.query({ text: "SELECT 1", binary: true } as never),
  "larger than 1048576": ({ value }) => value("SELECT repeat('x', 2000000)"),
  "LISTEN is refused on the branch route": ({ value }) => value("  listen news"),
  "DISCARD is refused": ({ value }) => value("/* why */ DISCARD ALL"),
  "A name without text": ({ pool }) => pool.query({ name: "kept" } as never),
  "A list in types": ({ pool }) => pool.query({ text: "SELECT $1", values: [1], types: [23] } as never),
  "Several statements": ({ value }) => value("SELECT 1;SELECT 2"),
  "pg_advisory_lock is refused": ({ value }) => value("SELECT pg_try_advisory_lock_shared (1)"),
  "SET for the session": ({ value }) => value("SELECT set_config('a.b', '', true), set_config('a.c', '', false)"),
  "Use pg_advisory_xact_lock": ({ value }) => value("SELECT pg_advisory_lock(1)"),
  "lost its savepoint": ({ local }) => local((db) => db.query("RELEASE enlisted_local")),
};

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const shopOf = sharedShops();
  const [plainShop, fullShop] = [shopOf("shop"), shopOf("post", SCHEMA, { isolation: "read-committed" })];

  function branchShop(shop = plainShop()) {
    const replica = (options: EnlistOptions = {}, config: PoolConfig = {}) =>
      shop.enlisted({ route: "branch", ...shop.asCaller, ...options }, config);
    const { items } = shop;
    const expectKept = async (on: Enlisted, name: string, handler: Handler) => {
      const [result, rows] = [await handler(on), await items()];
      expect([...(await on.joined("commit", () => handler(on))), await items()], name).toEqual([
        "committed",
        result,
        rows,
      ]);
    };
    const expectRefused = async (on: Enlisted, cause: string, handler: Handler) => {
      const tx = await shop.client.begin({ timeoutMs: 200_000 });
      const work = () => on.put("z").then(() => handler(on).catch(String));
      const said = await tx
        .on(shop.asCaller.participant)
        .invite((ticket) => on.service.join(ticket, work).catch(String));
      const { kind, detail } = (await tx.commit()) as { kind: string; detail?: string };
      expect([kind, `${String(said)} ${detail}`, await items()]).toEqual(["aborted", saying(cause), ""]);
    };
    return { ...shop, replica, items, expectKept, expectRefused };
  }

  test.for(Object.entries(KEPT).filter(([name]) => ONLY_OWN[name] !== null))(
    "%s: it keeps its meaning, or aborts with the cause",
    async ([name, handler]) => {
      const [{ replica, expectKept, expectRefused }, cause] = [branchShop(fullShop()), ONLY_OWN[name]];
      await (cause ? expectRefused(replica(), cause, handler) : expectKept(replica(), name, handler));
    },
  );

  test.for(Object.entries(REFUSED))(
    "what the own connection refuses with %j aborts here too",
    async ([cause, handler]) => {
      const { replica, expectRefused } = branchShop(fullShop());
      await expectRefused(replica({ waitMs: 20 }), OTHER_CAUSES[cause] ?? cause, handler);
    },
  );

  test.for(Object.entries(KEPT_HERE))("a branch imitates %s", async ([name, handler]) => {
    const { replica, expectKept } = branchShop();
    await expectKept(replica(), name, handler);
  });

  test.for(Object.entries(REFUSED_HERE))("a branch aborts with the cause %j", async ([cause, handler]) => {
    const { replica, expectRefused } = branchShop();
    await expectRefused(replica({ waitMs: 20 }), cause, handler);
  });

  test("values, fields and errors are the driver's own, with the pool's and the query's parsers", async () => {
    const { replica, expectKept } = branchShop();
    const types = { getTypeParser: (type: number) => (text: string) => [type, text] } as never;
    const text = `SELECT $1::timestamptz a, $2::int8[] b, $3::jsonb ? 'k' c, $4::bytea d, $5::text e, '-0'::float8 f, 1e30::float4 g,
      'fine'::mood, interval '1 day', 1.50::numeric(4, 2), * FROM account ORDER BY id`;
    const values = [new Date(1_700_000_000_123), [2n ** 62n, null], { k: 1 }, Buffer.of(0, 255), undefined];
    const queries = [
      { text, values },
      { text, values, rowMode: "array", types, name: "kept" },
      { text: "SELECT FROM account" },
      { text: "INSERT INTO item VALUES ('a'), ('b')" },
      { text: "INSERT INTO item VALUES ('a')" },
      { text: "UPDATE item SET n = NULL WHERE id = 'a'" },
      { text: "SELECT balanse FROM account" },
      { text: "SELECT $1::text", values: [{ toPostgres: () => expect.unreachable() }] },
    ];
    const handler: Handler = async ({ pool }) => {
      const answers = [];
      for (const query of queries)
        answers.push(
          await pool.query<object, unknown[]>(query).then(
            ({ command, rowCount, oid, rows, fields }) => [
              command,
              rowCount,
              oid,
              rows,
              fields,
              fields[0]?.constructor,
            ],
            (error: Error) => [
              error instanceof DatabaseError,
              error.message,
              Object.fromEntries(Object.entries(error)),
            ],
          ),
        );
      return answers;
    };
    for (const config of [{}, { types, query_timeout: 60_000 }])
      await expectKept(replica({}, config), "answers", handler);
  });

  test("a pool whose role, database or reading of strings differ from the participant's is refused", async () => {
    const { replica, expectRefused, calling, asCaller, url } = branchShop();
    const different = {
      "standard_conforming_strings (off here": replica({}, { options: "-c standard_conforming_strings=off" }),
      "role (pg_monitor here": replica({}, { options: "-c role=pg_monitor" }),
      "database (postgres here": replica({}, { connectionString: new URL("postgres", url).href }),
      "option binary": replica({}, { binary: true } as PoolConfig),
    };
    for (const [cause, on] of Object.entries(different)) await expectRefused(on, cause, async () => 1);
    const ended = await calling("commit", (ticket) =>
      enlistSqlite({ ...asCaller, open: () => new Database() }).join(ticket, () => 1),
    );
    expect(ended).toEqual(["aborted", saying("uses sqlite, and its participant postgres")]);
  });

  test("a second call sees the first one's writes at another replica, and not its local settings", async () => {
    const { replica, calling, items } = branchShop();
    const [one, other] = [replica(), replica()];
    const add = () => one.local((db) => db.query("SET LOCAL app.tenant = 'one'").then(() => one.put("a", db)));
    const remove = async () => [
      await other.value("DELETE FROM item RETURNING id"),
      await other.value(TENANT),
      await other.put("b"),
    ];
    for (const [end, kind, rows] of [
      ["commit", "committed", "b"],
      ["abort", "aborted", ""],
    ] as const) {
      const ended = await calling(
        end,
        (ticket) => one.service.join(ticket, add),
        (ticket) => other.service.join(ticket, remove),
      );
      expect([...ended, await items()]).toEqual([kind, "COMMIT", ["a", "", undefined], rows]);
    }
  });

  test("the local transactions of parallel calls take turns, and none undoes the caller's own statement", async () => {
    const { replica, items } = branchShop();
    const { service, local, value, put } = replica();
    const increment = () =>
      local(async (db) =>
        db.query("UPDATE item SET n = $1::int + 1 WHERE id = 'a'", [
          await value("SELECT n FROM item WHERE id = 'a' FOR UPDATE", db),
        ]),
      );
    const works = [
      increment,
      () => local((db) => put("b", db).then(refuse)).catch(String),
      () => put("c"),
      increment,
      increment,
    ];
    const outcome = await service.transact(async (tx) => {
      await put("a");
      await Promise.all(works.map((work) => tx.on("shop").invite((ticket) => service.join<unknown>(ticket, work))));
    });
    expect([outcome.kind, await items()]).toEqual(["committed", "a=3,c"]);
    const direct = service.transact((tx) =>
      local(() => tx.on("shop").sql("INSERT INTO item VALUES ('a')").then(refuse)).catch(String),
    );
    expect([await direct.then(JSON.stringify, String), await items()]).toEqual([saying("would also undo"), ""]);
  });

  test("a conflict runs the work again even if it is caught, and late work waits for the decision", async () => {
    const { replica, items, sql } = branchShop();
    await sql("INSERT INTO item VALUES ('a')");
    const { service, value, joined, put } = replica({ isolation: "repeatable read" });
    let runs = 0;
    await service.transact(
      async () => {
        await value("TABLE item");
        if ((runs += 1) === 1) await sql("UPDATE item SET n = 1");
        await value("UPDATE item SET n = n + 1").catch(String);
      },
      { attempts: Infinity },
    );
    expect([runs, await items()]).toEqual([2, "a=2"]);
    for (const end of ["commit", "abort"] as const) {
      const [, late] = await joined(end, () => AsyncResource.bind(() => put(end).catch(String)));
      await (late as () => Promise<unknown>)();
    }
    expect(await items()).toBe("commit");
  });

  test("a native statement, whose error is a result, can't begin the commit or count as having run", async () => {
    const { client, calling } = branchShop();
    const tx = await client.begin({ initiator: "shop" });
    await expect(tx.on("shop").sql("SELECT 1 / 0", [], { native: "query", last: true })).rejects.toThrow(
      "not the last",
    );
    await tx.abort();
    const sending = (text: string) => (ticket: string) =>
      client.join(ticket, async (own) => void (await own.on("shop").sql(text, [], { native: "query" })));
    expect((await calling("commit", sending("SET LOCAL ROLE nobody"), sending("SELECT 1")))[0]).toBe("committed");
  });

  test("the pool is sampled once, and again after a refusal", async () => {
    const { pool, joined, value, borrowing } = branchShop().replica({}, { max: 1 });
    const pid = await value("SELECT pg_backend_pid()");
    await value("SET standard_conforming_strings = off");
    expect(await joined("commit", String)).toEqual([
      "aborted",
      saying("there). Put the pool's values into the participant's address (docs"),
    ]);
    await value("RESET ALL");
    let samples = 0;
    pool.on("acquire", () => (samples += 1));
    for (const work of [String, refuse]) await joined("commit", work);
    expect([await joined("commit", String), samples]).toEqual([["committed", ""], 1]);
    await joined("commit", () => value("LISTEN news"));
    samples = 0;
    await joined("commit", String);
    expect([
      samples,
      await value("SELECT pg_backend_pid()"),
      await borrowing(async (db) => db.listenerCount("error")),
    ]).toEqual([1, pid, 0]);
  });

  test("a connection that is lost during the sample fails one request, and not the process", async () => {
    const { pool, joined, borrowing } = branchShop().replica();
    pool.once("acquire", (db) => (db as unknown as Client).connection.stream.destroy());
    expect((await joined("commit", String))[0]).toBe("aborted");
    // Knex would cancel a statement by this number.
    expect(await joined("commit", () => borrowing(async (db) => Reflect.get(db, "processID")))).toEqual([
      "committed",
      null,
    ]);
  });

  test("the branch adopts the pool's settings, and of its options only the application's own", async () => {
    const options = "-c search_path=other -c timezone=Asia/Tokyo -c app.own.id=1 -c nemcon.own=1";
    const { pool, joined, value } = branchShop().replica({}, { options });
    pool.on("connect", (db) => void db.query("SET app.owner = 'hooked'"));
    const names = ["search_path", "timezone", "app.own.id", "app.owner", "nemcon.own"];
    const read = () => Promise.all(names.map((name) => value(`SELECT current_setting('${name}', true)`)));
    expect(await joined("commit", read)).toEqual(["committed", ["other", "Asia/Tokyo", "1", "hooked", null]]);
  });

  test.for([
    ["TABLE", "(id int UNIQUE INITIALLY DEFERRED)", "INSERT INTO own VALUES (1), (1)"],
    ["FUNCTION", "() RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.tenant', 'one', true) $$", "SELECT own()"],
  ] as const)(
    "one %s that acts at the end of a transaction is enough to give each statement such an end",
    async ([kind, definition, statement]) => {
      const { sql } = plainShop();
      await sql(`CREATE ${kind} own ${definition}`);
      onTestFinished(async () => void (await sql(`DROP ${kind} own`)));
      const { replica, expectKept } = branchShop();
      await expectKept(replica(), kind, async ({ value }) => [
        await value(statement).catch(codeOf),
        await value(TENANT),
      ]);
    },
  );

  test("the query_timeout of a statement that has answered can't fail its request later", async () => {
    const { joined, pool } = branchShop().replica();
    const [set, clear] = [vi.spyOn(globalThis, "setTimeout"), vi.spyOn(globalThis, "clearTimeout")];
    onTestFinished(() => [set, clear].forEach((spy) => spy.mockRestore()));
    await joined("commit", () => pool.query({ text: "SELECT 1", query_timeout: 123_456 } as never));
    const timers = set.mock.results.filter((_, at) => set.mock.calls[at]?.[1] === 123_456);
    expect(timers.map(({ value }) => clear.mock.calls.flat().includes(value))).toEqual([true]);
  });
});
