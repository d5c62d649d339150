/** Pools and ORMs on PostgreSQL, in this process: where `enlist` lends its connections. */

import { AsyncResource } from "node:async_hooks";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { enlist } from "../../../../node/enlist/index.ts";
import { refuse, saying, TICKET } from "../../../node/enlist/recording.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { sharedOrms, type Untyped } from "../../../support/enlist/servers.ts";
import { endingWithTest, sharedShops } from "../../../support/enlist/shop.ts";

/** An ORM with one connection, so that the next request shows in which state the last one has left it. */
interface Library {
  readonly root: Untyped;
  /** @param db the root, or a transaction */
  readonly raw: (db: Untyped, sql: string) => Promise<unknown>;
}

const insert = (id: string) => `INSERT INTO item VALUES ('${id}')`;

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const plainShop = sharedShops()("shop");
  const need = sharedOrms("knex", "sequelize", "typeorm");

  const libraries = {
    Knex: (url): Library => {
      const connection = { connectionString: url, stream: endingWithTest(() => root.destroy()) };
      const root: Untyped = need("knex")({ client: "pg", connection, pool: { min: 0, max: 1 }, log: { warn: String } });
      return { root, raw: async (db, sql) => db.raw(sql) };
    },
    TypeORM: async (url): Promise<Library> => {
      const extra = { stream: endingWithTest(() => root.destroy()) };
      const root: Untyped = new (need("typeorm").DataSource)({ type: "postgres", url, poolSize: 1, extra });
      return { root: await root.initialize(), raw: (db, sql) => db.query(sql) };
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

        raw: (db, sql) => root.query(sql, db === root ? {} : { transaction: db }),
      };
    },
  } satisfies Record<string, (url: string) => unknown>;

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
    const { join } = enlist(root);
    await calling("commit", (ticket) => join(ticket, work));
    expect(seen).toEqual(["SELECT"]);
    Object.assign(root.options, { logQueryParameters: true, logging: (line: string) => seen.push(line) });
    const print = vi.spyOn(console, "log").mockImplementation((line) => void seen.push(line));
    onTestFinished(() => print.mockRestore());
    await expect(join(TICKET, work)).rejects.toMatchObject({ reason: "TICKET_REFUSED" });
    expect(seen.join()).not.toContain(TICKET);
  });

  test("a findOrCreate that loses a race undoes no other write", async () => {
    const { url, calling, items } = plainShop();
    const { root } = libraries.Sequelize(url);
    const Item = root.define(
      "item",
      { id: { type: "TEXT", primaryKey: true } },
      { freezeTableName: true, timestamps: false },
    );
    const service = enlist(root);
    const joining = (work: unknown) =>
      calling("commit", (ticket) => service.join(ticket, () => root.transaction(work)));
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
  });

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

  test("Knex does not lend a connection again that nemcon has found broken", async () => {
    const { url, items } = plainShop();
    const { root, raw } = libraries.Knex(url);
    const service = enlist(root, { strict: true });
    await raw(root, "BEGIN; SELECT 1 / 0").catch(String);
    await service.outside(() => raw(root, insert("a")));
    expect(await items()).toBe("a");
  });
});
