/** Pools and ORMs on PostgreSQL, in this process: where `enlist` lends its connections, and the functions that join. */

import { AsyncResource } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import type { Client, PoolClient } from "pg";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  enlist,
  joinDrizzle,
  joinKnex,
  joinKysely,
  joinPg,
  joinSequelize,
  joinTypeOrm,
} from "../../../../orm/index.ts";
import { watchWarnings } from "../../../orm/globals.ts";
import { refuse, saying, TICKET } from "../../../orm/recording.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { sharedOrms, type Untyped } from "./servers.ts";
import { endingWithTest, sharedShops } from "./shop.ts";

/** An ORM with one connection, so that the next request shows in which state the last one has left it. */
interface Library {
  readonly root: Untyped;
  readonly join: Untyped;
  /** @param db the root, or a transaction */
  readonly raw: (db: Untyped, sql: string) => Promise<unknown>;
  readonly nested?: (db: Untyped, body: (inner: Untyped) => unknown) => Promise<unknown>;
}

const insert = (id: string) => `INSERT INTO item VALUES ('${id}')`;
const nested: Library["nested"] = (db, body) => db.transaction(body);

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const plainShop = sharedShops()("shop");
  const need = sharedOrms(
    "knex",
    "kysely",
    "sequelize",
    "typeorm",
    "drizzle-orm/node-postgres",
    "drizzle-orm/postgres-js",
  );

  function poolOf(connectionString: string): Untyped {
    const pool: Untyped = new (need("pg").Pool)({ connectionString, max: 1, stream: endingWithTest(() => pool.end()) });
    return pool;
  }

  const libraries = {
    pg: (url): Library => ({ root: poolOf(url), join: joinPg, raw: (db, sql) => db.query(sql) }),
    Drizzle: (url): Library => ({
      root: need("drizzle-orm/node-postgres").drizzle({ client: poolOf(url) }),
      join: joinDrizzle,
      raw: async (db, sql) => db.execute(sql),
      nested,
    }),
    "Drizzle with Postgres.js": (url): Library => {
      const client = need("postgres").default(url, { max: 1, onnotice: String });
      onTestFinished(() => client.end({ timeout: 0 }));
      return {
        root: need("drizzle-orm/postgres-js").drizzle({ client }),
        join: joinDrizzle,
        raw: async (db, sql) => db.execute(sql),
        nested,
      };
    },
    Kysely: (url): Library => {
      const { Kysely, PostgresDialect, CompiledQuery } = need("kysely");
      return {
        root: new Kysely({ dialect: new PostgresDialect({ pool: poolOf(url) }) }),
        join: joinKysely,
        raw: (db, sql) => db.executeQuery(CompiledQuery.raw(sql)),
      };
    },
    Knex: (url): Library => {
      const connection = { connectionString: url, stream: endingWithTest(() => root.destroy()) };
      const root: Untyped = need("knex")({ client: "pg", connection, pool: { min: 0, max: 1 }, log: { warn: String } });
      return { root, join: joinKnex, raw: async (db, sql) => db.raw(sql), nested };
    },
    TypeORM: async (url): Promise<Library> => {
      const extra = { stream: endingWithTest(() => root.destroy()) };
      const root: Untyped = new (need("typeorm").DataSource)({ type: "postgres", url, poolSize: 1, extra });
      return { root: await root.initialize(), join: joinTypeOrm, raw: (db, sql) => db.query(sql), nested };
    },
    Sequelize: (url): Library => {
      const dialectOptions = { stream: endingWithTest(() => root.close()) };
      const root: Untyped = new (need("sequelize").Sequelize)(url, {
        logging: false,
        pool: { max: 1 },
        databaseVersion: "15.0.0",
        dialectOptions,
      });
      return {
        root,
        join: joinSequelize,
        raw: (db, sql) => root.query(sql, db === root ? {} : { transaction: db }),
        nested: (transaction, body) => root.transaction({ transaction }, body),
      };
    },
  } satisfies Record<string, (url: string) => unknown>;

  test.for(Object.entries(libraries))(
    "%s joins with its options, and can't end the transaction itself",
    async ([name, open]) => {
      const { url, calling, items } = plainShop();
      const { root, join, raw, nested = (db, body) => Promise.resolve(body(db)) } = await open(url);
      const isolationLevel = /TypeORM|Sequelize/.test(name) ? "SERIALIZABLE" : "serializable";
      const work = (db: unknown) =>
        raw(db, "INSERT INTO item VALUES (current_setting('transaction_isolation'))").then(() => 1);
      expect([
        await calling("commit", (ticket) => join(root, ticket, work, { isolationLevel })),
        await items(),
      ]).toEqual([["committed", 1], "serializable"]);
      for (const end of [
        (db: unknown) => raw(db, "COMMIT"),
        (db: unknown) => nested(db, (inner) => raw(inner, "ROLLBACK")),
      ]) {
        const ended = await calling("commit", (ticket) =>
          join(root, ticket, (db: unknown) =>
            end(db)
              .catch(String)
              .then(() => work(db)),
          ),
        );
        expect([ended, await items()]).toEqual([["aborted", saying("is refused: this work has joined")], ""]);
      }
      await expect(join(root, TICKET, work)).rejects.toMatchObject({ reason: "TICKET_REFUSED" });
      expect([await join(root, null, work), await items()]).toEqual([1, "read committed"]);
    },
  );

  test.for(["Knex", "Sequelize"] as const)(
    "the method of %s for a rollback leaves its connection clean",
    async (name) => {
      const { url, calling, items } = plainShop();
      const { root, join, raw } = libraries[name](url);
      const ended = await calling("commit", (ticket) =>
        join(root, ticket, (db: Untyped) => raw(db, insert("a")).then(() => db.rollback())),
      );
      await raw(root, insert("b"));
      expect([ended, await items()]).toEqual([["aborted", expect.not.stringContaining("is refused")], "b"]);
    },
  );

  test("joinPg keeps a sound connection, survives a lost one, and commits nothing in silence", async () => {
    const { pool, borrowing } = plainShop().enlisted({}, { max: 1 });
    await expect(joinPg(pool, null, (db) => db.query("SELECT 1 / 0").catch(String))).rejects.toThrow(
      "caught an SQL error",
    );
    expect([pool.idleCount, await borrowing(async (db) => db.listenerCount("error"))]).toEqual([1, 0]);
    await expect(
      joinPg(pool, null, (db) => void (db as unknown as Client).connection.stream.destroy()),
    ).rejects.toThrow("terminated");
    expect(pool.totalCount).toBe(0);
  });

  test("joinPg warns of a second call that misses rows, or does as independentCalls says", async () => {
    const [{ enlisted, calling, items }, warnings] = [plainShop(), watchWarnings()];
    const { pool, put, value } = enlisted();
    const add = (ticket: string) => joinPg(pool, ticket, (db) => put("a", db));
    const remove = (independentCalls?: boolean) => (ticket: string) =>
      joinPg(pool, ticket, (db) => value("DELETE FROM item", db), { independentCalls });
    expect(await calling("commit", add, remove(false))).toEqual(["aborted", undefined, saying("use the table item")]);
    await calling("commit", add, remove(true));
    expect([await items(), warnings()]).toEqual(["a", []]);
    await calling("commit", add, remove());
    expect([await items(), warnings()]).toEqual(["a", [saying("use the table item")]]);
  });

  test("joinPg warns once of each work that writes nothing", async () => {
    const { enlisted, calling } = plainShop();
    const { pool } = enlisted();
    const warningsOf = async (sql: string, source: string) => {
      const [warnings, work] = [
        watchWarnings(),
        Object.assign((db: PoolClient) => db.query(sql), { toString: () => source }),
      ];
      await calling("abort", (ticket) => joinPg(pool, ticket, work));
      return warnings();
    };
    const source = `a\n  b ${randomUUID().repeat(9)}`;
    expect(await warningsOf("TABLE item", source)).toEqual([expect.stringMatching(/wrote nothing.*: a b .{96}$/)]);
    expect([await warningsOf("TABLE item", source), await warningsOf("SELECT add_item('a')", randomUUID())]).toEqual([
      [],
      [],
    ]);
  });

  test.for(["Knex", "TypeORM", "Sequelize"] as const)(
    "an enlisted %s follows the decision, on the connection that it has",
    async (name) => {
      const { url, calling, items } = plainShop();
      const { root, raw } = await libraries[name](url);
      const service = enlist(root);
      const work = async (id: string) => {
        await root.transaction((db: unknown) => raw(db, insert("undone")).then(refuse)).catch(String);
        await raw(root, `INSERT INTO item VALUES ('${id}', current_setting('app.mark')::int)`);
        return service.bind(() => raw(root, insert(`late ${id}`)).catch(String));
      };
      await raw(root, "SET app.mark = 1");
      for (const end of ["commit", "abort"] as const) {
        const [, late] = await calling(end, (ticket) => service.join(ticket, () => work(end)));
        await (late as () => Promise<unknown>)();
      }
      await work("plain");
      expect(await items()).toBe("commit=1,late commit,plain=1");
    },
  );

  test("a pool's hooks see each connection of a joined request, and their error releases it", async () => {
    const { pool, joined, borrowing } = plainShop().enlisted();
    const seen: unknown[] = [];
    const ended = await joined("commit", async () => {
      pool.once("acquire", (db) => seen.push(db)).once("release", (_, db) => seen.push(db));
      const own = await borrowing(async (db) => db);
      pool.once("acquire", () => expect.unreachable("hook"));
      return [seen.map((db) => db === own), await pool.query("SELECT 1").catch(String)];
    });
    expect(ended).toEqual(["committed", [[true, true], saying("hook")]]);
  });

  test("Knex announces a joined request's connections, and cancels statements only outside one", async () => {
    const { url, calling } = plainShop();
    const [{ root }, onAcquired] = [libraries.Knex(url), vi.fn<() => void>()];
    const { client } = root;
    client.cancelQuery = async () => "cancelled";
    const service = enlist(root);
    const work = async () => {
      client.pool.on("acquireSuccess", onAcquired);
      expect(await client.cancelQuery({})).toBe("cancelled");
      await root.raw("SELECT 1");
      expect(onAcquired).toHaveBeenCalledOnce();
      await client.cancelQuery(await client.acquireConnection());
    };
    expect(await calling("commit", (ticket) => service.join(ticket, work))).toEqual([
      "aborted",
      saying("can't cancel"),
    ]);
    expect([await client.cancelQuery({}), onAcquired.mock.calls.length]).toEqual(["cancelled", 2]);
  });

  test.for([
    ["Knex", "client", "acquireConnection", "releaseConnection", "aborted"],
    ["Sequelize", "connectionManager", "getConnection", "releaseConnection", "aborted"],
    ["Sequelize", "connectionManager", "getConnection", "destroyConnection", "committed"],
  ] as const)("%s, %s.%s and %s in an open transaction: the request is %s", async ([name, owner, take, give, kind]) => {
    const { url, calling } = plainShop();
    const { root } = libraries[name](url);
    const work = async () => {
      const db = await root[owner][take]();
      await db.query("BEGIN");
      await root[owner][give](db);
    };
    expect((await calling("commit", (ticket) => enlist(root).join(ticket, work)))[0]).toBe(kind);
  });

  test("Sequelize runs its hooks for a joined request's connections, and logs no ticket", async () => {
    const { url, calling } = plainShop();
    const [{ root }, seen] = [libraries.Sequelize(url), [] as unknown[]];
    const work = () =>
      root
        .addHook("afterPoolAcquire", (_: unknown, { type }: Untyped) => seen.push(type))
        .query("SELECT 1", { type: "SELECT" });
    await calling("commit", (ticket) => enlist(root).join(ticket, work));
    expect(seen).toEqual(["SELECT"]);
    Object.assign(root.options, { logQueryParameters: true, logging: (line: string) => seen.push(line) });
    const print = vi.spyOn(console, "log").mockImplementation((line) => void seen.push(line));
    onTestFinished(() => print.mockRestore());
    await joinSequelize(root, TICKET, String).catch(String);
    expect([seen.join().includes("ROLLBACK"), seen.join().includes(TICKET)]).toEqual([true, false]);
  });

  test.for(["enlist", "joinSequelize", "both"])(
    "under %s, a findOrCreate that loses a race undoes no other write",
    async (how) => {
      const { url, calling, items } = plainShop();
      const { root, join } = libraries.Sequelize(url);
      const Item = root.define(
        "item",
        { id: { type: "TEXT", primaryKey: true } },
        { freezeTableName: true, timestamps: false },
      );
      const service = how === "joinSequelize" ? null : enlist(root);
      const joining = (work: unknown) =>
        calling("commit", (ticket) =>
          how === "enlist" ? service?.join(ticket, () => root.transaction(work)) : join(root, ticket, work),
        );
      const ended = await joining(async (transaction: unknown) => {
        const racing = Promise.all(
          ["a", "a"].map(async (id) => (await Item.findOrCreate({ where: { id }, transaction }))[1]),
        );
        let writes = 0;
        while ((await Promise.race([racing, Promise.resolve(null)])) === null)
          await Item.create({ id: `b${(writes += 1)}` }, { transaction });
        expect(await Item.destroy({ where: root.literal("id <> 'a'"), transaction })).toBe(writes);
        await root.transaction({ transaction }, (inner: unknown) =>
          Item.findOrCreate({ where: { id: "c" }, transaction: inner }),
        );
        return racing;
      });
      expect([ended, await items()]).toEqual([["committed", [true, false]], "a,c"]);
      // An ordinary insert that fails still aborts its transaction, and unjoined work keeps Sequelize's own way.
      await joining((transaction: unknown) =>
        Promise.allSettled(["a", "a"].map((id) => Item.create({ id }, { transaction }))),
      );
      const lines: string[] = [];
      await Item.findOrCreate({ where: { id: "plain" }, logging: (line: string) => lines.push(line) });
      expect([await items(), lines.join()]).toEqual(["plain", saying("pg_temp")]);
    },
  );

  test("a notice reaches only the connection whose statement has raised it", async () => {
    const [{ joined, borrowing, value }, seen] = [plainShop().enlisted(), [] as unknown[]];
    const raise = (text: string) => `DO $$ BEGIN RAISE NOTICE '${text}'; END $$`;
    await joined("commit", () =>
      borrowing((db) =>
        db
          .on("notice", ({ message }) => seen.push(message))
          .query(raise("own"))
          .then(() => value(raise("other"))),
      ),
    );
    expect(seen).toEqual(["own"]);
  });

  test("under strict a stray connection is announced once, keeps its errors, and may be destroyed", async () => {
    const [{ pool, value }, onAcquired] = [plainShop().enlisted({ strict: true }, { max: 1 }), vi.fn<() => void>()];
    pool.on("acquire", onAcquired);
    const pid = await value("SELECT pg_backend_pid()");
    expect([await value("SELECT pg_backend_pid()"), onAcquired.mock.calls.length]).toEqual([pid, 2]);
    await expect(value("SELECT 1 / 0")).rejects.toThrow("division by zero");
    expect(await value("SELECT pg_backend_pid()")).not.toBe(pid);
  });

  test("under strict a connection whose mode can't be changed is not used again", async () => {
    const { service, borrowing, value, put } = plainShop().enlisted({ strict: true }, { max: 1 });
    const spoil = () => borrowing((db) => db.query("BEGIN; SELECT 1 / 0").catch(String));
    await spoil();
    await service.outside(() => put("a").then(spoil));
    await expect(value("SELECT 1")).rejects.toThrow("transaction is aborted");
    expect(await value("TABLE item")).toBe("a");
  });

  test("strict refuses the writes of a shared queue, with and without a ticket", async () => {
    const { enlisted, items } = plainShop();
    const { service, joined, put, value } = enlisted({ strict: true }, { max: 2 });
    const worker = () => AsyncResource.bind((job: () => Promise<unknown>) => job());
    const queues = [
      worker(),
      await service.join(null, worker),
      (await joined("commit", worker))[1] as ReturnType<typeof worker>,
    ];
    for (const queue of queues) {
      const work = () => queue(() => value("SELECT add_item('a')"));
      expect(await joined("commit", work)).toEqual(["aborted", saying("outside any request")]);
      await expect(service.join(null, work)).rejects.toThrow("outside any request");
      expect(await queue(() => value("SELECT 1"))).toBe(1);
    }
    await joined("commit", () => queues[0]?.(AsyncResource.bind(() => put("bound"))));
    await joined("abort", () => service.outside(() => put("outside")));
    await service.join(null, () => put("plain"));
    expect(await items()).toBe("bound,outside,plain");
  });

  test("a plain request's callback stays out of the joined request that frees its connection", async () => {
    const { enlisted, items } = plainShop();
    const { joined, pool, put } = enlisted({}, { max: 2 });
    const [plain, kept] = [AsyncResource.bind((work: () => void) => work()), await pool.connect()];
    await joined(
      "abort",
      () =>
        new Promise((resolve) => {
          plain(() => pool.connect((_, __, release) => (release(), resolve(put("plain")))));
          kept.release();
        }),
    );
    expect(await items()).toBe("plain");
  });

  test("joinPg discards a connection whose ROLLBACK has failed", async () => {
    const { pool } = plainShop().enlisted();
    await expect(joinPg(pool, null, (db) => (Object.assign(db, { query: refuse }), refuse()))).rejects.toThrow("no");
    expect(pool.totalCount).toBe(0);
  });

  test("TypeORM's query runner can't end a joined transaction either", async () => {
    const { url, calling } = plainShop();
    const { root, join } = await libraries.TypeORM(url);
    const work = (db: Untyped) => db.queryRunner.rollbackTransaction();
    expect(await calling("commit", (ticket) => join(root, ticket, work))).toEqual([
      "aborted",
      saying("ROLLBACK is refused"),
    ]);
  });

  test("Knex does not lend a connection again that nemcon has found broken", async () => {
    const { url, items } = plainShop();
    const { root, raw } = libraries.Knex(url);
    const service = enlist(root, { strict: true });
    await raw(root, "BEGIN; SELECT 1 / 0").catch(String);
    await service.outside(() => raw(root, insert("a")));
    expect(await items()).toBe("a");
  });
});
