/** Requests without a ticket stay on the service's own connection, and take turns with prepared branches. */

import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as delay } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import Database from "better-sqlite3";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { enlist, enlistSqlite, kyselyDialect, type Service } from "../../../node/enlist/index.ts";
import { knexSqlite } from "../../contract/puppets/sqlite.ts";
import { carelessCaller, sharedOrms, type Ending, type Untyped } from "../../support/enlist/servers.ts";
import { shared } from "../../support/shared.ts";
import { examplesOf } from "../../support/manual/page.ts";
import { openSite } from "../../support/enlist/sqlite-site.ts";
import * as manual from "../../support/manual/sections.ts";

const need = sharedOrms("knex", "typeorm", "kysely");
const site = shared("own-connection", () => openSite("CREATE TABLE item (id INTEGER PRIMARY KEY, n)"));
const items = () => site().rows("SELECT n FROM item ORDER BY id").join();
const caller = () => ({ client: site().client, participant: "shop" });
const joined = (service: Service, end: Ending, work: () => unknown) =>
  carelessCaller(site().client, "shop")(end, (ticket) => service.join(ticket, work));
const NEVER_MS = 600_000;

beforeEach(async () => {
  await site().settled();
  site().judge.exec("DELETE FROM item");
});

function knexOver(filename = site().file): Untyped {
  const knex = need("knex")({ client: knexSqlite(need), connection: { filename }, useNullAsDefault: true });
  onTestFinished(() => knex.destroy());
  return knex;
}

async function dataSource(more = {}): Promise<Untyped> {
  const { DataSource, EntitySchema } = need("typeorm");
  const columns = { id: { type: "integer", primary: true, generated: true }, n: { type: "integer" } };
  const entities = [new EntitySchema({ name: "item", columns })];
  const source = new DataSource({ type: "better-sqlite3", driver: Database, database: site().file, entities, ...more });
  onTestFinished(() => source.destroy());
  return source.initialize();
}

function withKysely(options = {}) {
  const open = () => {
    const database = new Database(site().file);
    onTestFinished(() => void database.close());
    return database;
  };
  const service = enlistSqlite({ ...caller(), open, ...options });
  return { service, db: new (need("kysely").Kysely)({ dialect: kyselyDialect(service, need("kysely")) }) };
}

type Query = (sql: string) => Promise<Untyped>;
type Orm = {
  service: Service;
  query: Query;
  transaction: (work: (query: Query) => Promise<unknown>) => Promise<unknown>;
};

const orms: Record<string, (options: object) => Promise<Orm>> = {
  Knex: async (options) => {
    const knex = knexOver();
    return {
      service: enlist(knex, { ...caller(), ...options }),
      query: async (sql) => knex.raw(sql),
      transaction: (work) => knex.transaction((db: Untyped) => work(async (sql) => db.raw(sql))),
    };
  },
  TypeORM: async (options) => {
    const source = await dataSource();
    return {
      service: enlist(source, { ...caller(), ...options }),
      query: (sql) => source.query(sql),
      transaction: (work) => source.transaction("SERIALIZABLE", () => work((sql) => source.query(sql))),
    };
  },
  Kysely: async (options) => {
    const { service, db } = withKysely(options);
    const on = (each: Untyped) => async (sql: string) => (await need("kysely").sql.raw(sql).execute(each)).rows;
    return {
      service,
      query: on(db),
      transaction: (work) => db.transaction().execute((each: Untyped) => work(on(each))),
    };
  },
};

const COUNT = "SELECT count(*) AS n FROM item";
const addCount = async (query: Query) => query(`INSERT INTO item (n) VALUES (${(await query(COUNT))[0].n})`);

describe.each(Object.entries(orms))("%s", (_name, make) => {
  const open = async (timeoutMs = NEVER_MS, options = {}) => {
    const orm = await make(options);
    await orm.service.outside(() => orm.query(`PRAGMA busy_timeout = ${timeoutMs}`));
    return orm;
  };

  test("a joined transaction ends with its caller, and the next plain read sees the commit", async () => {
    const { service, query, transaction } = await open();
    for (const end of ["commit", "abort"] as const) {
      await joined(service, end, () => transaction(addCount));
      expect(await query(COUNT)).toEqual([{ n: 1 }]);
    }
  });

  test("writes wait for a prepared branch and then see it, while reads go on", async () => {
    const { query, transaction } = await open();
    const commit = await site().inDoubt("INSERT INTO item (n) VALUES (0)");
    const writes = [transaction(addCount), query(`INSERT INTO item (n) ${COUNT}`), transaction(addCount)];
    await delay(30);
    expect(await query(COUNT)).toEqual([{ n: 0 }]);
    expect(await commit()).toBe("committed");
    await Promise.all(writes);
    expect(items()).toBe("0,1,2,3");
  });

  test("writes that wait keep their order, and a shutdown waits for them", async () => {
    const { service, query } = await open();
    const commit = await site().inDoubt("INSERT INTO item (n) VALUES (0)");
    for (const n of [1, 2, 3, 4, 5]) {
      void query(`INSERT INTO item (n) VALUES (${n})`);
      await delay(7);
    }
    expect(await Promise.all([service.drain().then(items), commit()])).toEqual(["0,1,2,3,4,5", "committed"]);
  });

  test("after the busy timeout a write fails as SQLITE_BUSY, and a transaction can still read", async () => {
    const { query, transaction } = await open(50);
    const commit = await site().inDoubt("INSERT INTO item (n) VALUES (0)");
    const busy = { code: "SQLITE_BUSY", message: expect.stringContaining("in-doubt") };
    await expect(addCount(query)).rejects.toMatchObject(busy);
    await expect(transaction(addCount)).rejects.toMatchObject(busy);
    expect(await transaction((own) => own(COUNT))).toEqual([{ n: 0 }]);
    expect(await commit()).toBe("committed");
  });

  test("a joined request runs again after a plain write to what it has read", async () => {
    const { service, query } = await open();
    let runs = 0;
    await service.atomic(
      async () => {
        const [{ n }] = await query(COUNT);
        if ((runs += 1) === 1) await service.outside(() => addCount(query));
        await query(`INSERT INTO item (n) VALUES (${n})`);
      },
      { attempts: Infinity },
    );
    expect([runs, items()]).toEqual([2, "0,1"]);
  });

  test("plain and joined transactions at once lose no update, and none fails", async () => {
    const { service, transaction } = await open();
    const plain = () => service.join(undefined, () => transaction(addCount));
    const user = async (add: () => Promise<unknown>) => {
      for (let count = 0; count < 8; count += 1) await delay(3).then(add);
    };
    const atomic = () => service.atomic(() => transaction(addCount), { attempts: Infinity });
    await Promise.all([plain, plain, atomic, atomic].map(user));
    expect(items()).toBe(Array.from({ length: 32 }, (_, at) => at).join());
  });

  test("a plain transaction refuses a hook that could not follow its rollback, also after it has waited", async () => {
    const { service, transaction } = await open();
    const commit = await site().inDoubt("INSERT INTO item (n) VALUES (0)");
    const request = service.join(undefined, () => transaction(async () => service.afterCommit(String))).catch(String);
    await delay(50).then(commit);
    expect(await request).toContain("has a local transaction open");
  });

  test("the option strict refuses a write outside any request", async () => {
    const { query } = await open(NEVER_MS, { strict: true });
    await expect(addCount(query)).rejects.toThrow("outside any request");
  });

  test("plain requests keep migrations and full-text tables, and are served while nemcon is down", async () => {
    const { query, transaction } = await open();
    await Promise.all([site().shop.kill(), site().coordinator.kill()]);
    onTestFinished(site().start);
    await transaction(addCount);
    await query("CREATE VIRTUAL TABLE words USING fts5 (body)");
    await query("INSERT INTO words VALUES ('a red lamp')");
    expect(await query("SELECT body FROM words WHERE words MATCH 'lamp'")).toEqual([{ body: "a red lamp" }]);
    await query("DROP TABLE words");
    await query("VACUUM");
    expect(items()).toBe("0");
  });
});

test.for<[string, () => Untyped, (db: Untyped) => (() => unknown)[]]>([
  [
    "Knex",
    knexOver,
    (knex) => [
      ...[1, 0.5, 2n ** 60n, "a", true, null, new Date(5), Buffer.of(1)].map((n) => () => knex("item").insert({ n })),
      () => knex("item").insert({ id: 1 }),
      () => knex("item").where({ id: 1 }).update({ n: 7 }).returning("*"),
      () => knex("item").where({ id: 2 }).del(),
      () => knex.raw("SELECT n, typeof(n), ? / 2 FROM item", [7]),
      () => knex("item").pluck("n").options({ safeIntegers: true }),
      () => knex("item").stream().toArray(),
      () => knex("missing"),
    ],
  ],
  [
    "TypeORM",
    dataSource,
    ({ manager }) => [
      () => manager.save("item", [{ n: 1 }, { n: 2 }]),
      () => manager.insert("item", { n: 3 }),
      () => manager.update("item", 1, { n: 7 }),
      () => manager.query("INSERT INTO item VALUES (?, ?)", [1, true]),
      () => manager.transaction(async (db: Untyped) => db.delete("item", 2).then(() => db.query("SELECT missing"))),
      () => manager.findAndCount("item"),
    ],
  ],
])("%s answers as without nemcon, with a ticket and without one", async ([, make, stepsOf]) => {
  const answersOf = async (db: Untyped) => {
    const answers = [];
    for (const step of stepsOf(db))
      answers.push(await Promise.resolve(step()).catch(({ code, message }) => ({ code, message })));
    return answers;
  };
  const expected = await answersOf(await make());
  site().judge.exec("DELETE FROM item");
  const db = await make();
  const service = enlist(db, caller());
  expect(await joined(service, "abort", () => answersOf(db))).toEqual(["aborted", expected]);
  expect(await answersOf(db)).toEqual(expected);
});

test("TypeORM's subscribers hear of a commit after the decision, and a runner from outside is refused", async () => {
  const source = await dataSource();
  const heard: string[] = [];
  source.subscribers.push({ afterTransactionCommit: () => heard.push(items()) });
  const service = enlist(source, caller());
  for (const end of ["abort", "commit"] as const)
    await joined(service, end, () => source.manager.save("item", { n: 1 }));
  await service.drain();
  expect(heard).toEqual(["1"]);
  const runner = source.createQueryRunner();
  expect(await joined(service, "commit", () => runner.query(COUNT))).toEqual([
    "aborted",
    expect.stringContaining("made outside"),
  ]);
});

test("TypeORM's transaction does not overtake a statement that was called before", async () => {
  const source = await dataSource();
  enlist(source, caller());
  const deleting = source.manager.delete("item", { n: 1 });
  await source.transaction((db: Untyped) => db.insert("item", { n: 1 }).then(() => deleting));
  expect(items()).toBe("1");
});

test("Kysely refuses what needs a connection for itself, and its read-only transaction takes no turn", async () => {
  const { db, service } = withKysely();
  const { sql } = need("kysely");
  await expect(sql`BEGIN`.execute(db)).rejects.toThrow("Use db.transaction()");
  const overtaken = async (own: Untyped) => {
    for (const each of [own, db]) await each.insertInto("item").values({ n: 1 }).execute();
    return sql`SELECT last_insert_rowid()`.execute(own);
  };
  await expect(db.connection().execute(overtaken)).rejects.toThrow("another request");
  await service.query(`PRAGMA busy_timeout = ${NEVER_MS}`);
  const commit = await site().inDoubt("DELETE FROM item");
  const reading = db
    .transaction()
    .setAccessMode("read only")
    .execute((own: Untyped) => sql.raw(COUNT).execute(own));
  expect([(await reading).rows, await commit()]).toEqual([[{ n: 2 }], "committed"]);
});

test("Kysely streams beside writes, and reads committed rows beside its open transaction", async () => {
  const { db, service } = withKysely();
  await service.query("INSERT INTO item (n) VALUES (1), (2)");
  for await (const { n } of db.selectFrom("item").select("n").stream())
    await db.insertInto("item").values({ n }).execute();
  expect(items()).toBe("1,2,1,2");
  const beside = (own: Untyped) =>
    own
      .deleteFrom("item")
      .execute()
      .then(() => service.query(COUNT));
  expect(await db.transaction().execute(beside)).toEqual([{ n: 4 }]);
});

test("the manual's line enlists Knex, whose synchronous connection refuses a joined request", async () => {
  const knex = knexOver();
  const line = examplesOf(manual.ormsOnSqlite)[0]!.replace(/^import .*/, "");
  const service = runInNewContext(`${line}; service`, { enlist, knex, client: site().client });
  const direct = async () => (await knex.client.acquireConnection()).prepare(COUNT);
  expect(await joined(service, "commit", direct)).toEqual(["aborted", expect.stringContaining("Synchronous calls")]);
});

test("what can't join is refused with the way out", async () => {
  const memory = new Database(":memory:");
  for (const database of [memory, new DatabaseSync(":memory:")])
    expect(() => enlist(database, caller())).toThrow(/Synchronous calls.*enlistSqlite/);
  expect(() =>
    enlist(need("knex")({ client: "sqlite3", useNullAsDefault: true, log: { warn: String } }), caller()),
  ).toThrow('"better-sqlite3"');
  for (const open of [() => memory, () => new DatabaseSync(":memory:")])
    expect(() => enlistSqlite({ ...caller(), open })).toThrow("a new connection of better-sqlite3");
  const knex = knexOver(join(site().directory, "wrong.db"));
  expect(await joined(enlist(knex, caller()), "commit", () => knex("item"))).toEqual([
    "aborted",
    expect.stringContaining("wrong.db, which no participant guards"),
  ]);
});
