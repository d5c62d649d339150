/** A service on SQLite, whose ORMs are made once. It fails at the first broken rule. */

import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { sqliteTable, text } from "drizzle-orm/sqlite-core";
import express from "express";
import { callerOf, client } from "./branch-caller.mts";
import { Prisma, PrismaClient } from "./generated/client.ts";

export interface Shop {
  item: { id: string; n: number | null };
}
const item = sqliteTable("item", { id: text() });
export const schema = { item };
const app = express();
// PAGE: enlistSqlite(
const { joined, items, expectAtomic, expectRefused, expectOrm } = callerOf("shop", service);
const put = (id: string, db = withKysely) => db.insertInto("item").values({ id, n: 0 }).executeTakeFirstOrThrow();
const patient = { maxWait: 1e6, timeout: 1e6 };

await expectOrm<typeof withKysely>(
  "Kysely",
  withKysely,
  (body) => withKysely.transaction().execute(body),
  (db, id) => put(id, db),
);
await expectOrm<Pick<typeof withDrizzle, "insert">>(
  "Drizzle",
  withDrizzle,
  (body) => withDrizzle.transaction((db) => db.transaction(body)),
  (db, id) => db.insert(item).values({ id }),
);
await expectOrm<Pick<typeof withPrisma, "item">>(
  "Prisma",
  withPrisma,
  (body) => withPrisma.$transaction(body, patient),
  (db, id) => db.item.create({ data: { id } }),
);

await expectAtomic("ids, errors and savepoints", "a", async () => {
  const db = await withKysely.startTransaction().execute();
  assert.equal((await put("a", db)).insertId, 1n);
  await assert.rejects(put("a", db), {
    code: "SQLITE_CONSTRAINT_PRIMARYKEY",
    message: "UNIQUE constraint failed: item.id",
  });
  const saved = await db.savepoint("s").execute();
  await put("b", saved);
  await saved.rollbackToSavepoint("s").execute();
  await db.commit().execute();
  await assert.rejects(kysely.sql`SELECT missing`.execute(withKysely), { code: "SQLITE_ERROR" });
  assert.deepEqual(await withKysely.selectFrom("item").selectAll().where("id", "=", "a").execute(), [
    { id: "a", n: 0 },
  ]);
});
const add = (id: string) => withDrizzle.insert(item).values({ id });
await expectAtomic("Drizzle's batch, and its database within a transaction", "c,d", async () => {
  await assert.rejects(
    withDrizzle.transaction(async (db) => (await add("a"), db.rollback())),
    /Rollback/,
  );
  await assert.rejects(
    withDrizzle.transaction(() => withDrizzle.transaction(async () => 1)),
    /within a transaction/,
  );
  await assert.rejects(withDrizzle.batch([add("b"), add("b")]), /UNIQUE/);
  return withDrizzle.batch([add("c"), add("d")]);
});
await joined("abort", () => withDrizzle.transaction(() => service.outside(() => add("outside"))));
assert.equal(await items(), "outside");

await expectAtomic("Prisma's values and errors", "", async () => {
  const [at, price] = [new Date(1_700_000_000_123), new Prisma.Decimal(7)];
  const data = {
    id: 1,
    at,
    price,
    big: 2n ** 60n + 1n,
    flag: true,
    ratio: 0.5,
    bytes: Uint8Array.of(0, 255),
    doc: { a: [1] },
  };
  assert.deepEqual(await withPrisma.kinds.create({ data }), data);
  assert.deepEqual(await withPrisma.kinds.findMany({ where: { at } }), [data]);
  assert.deepEqual(await withPrisma.$queryRaw`SELECT * FROM kinds`, [data]);
  assert.deepEqual(await withPrisma.$queryRaw`SELECT count(*) n, at || '' stored, ${7} / 2 half FROM kinds`, [
    { n: 1n, stored: "2023-11-14T22:13:20.123+00:00", half: 3.5 },
  ]);
  const halved = await withPrisma.kinds.update({ where: { id: 1 }, data: { price: { divide: 2 } } });
  assert.equal(String(halved.price), "3.5");
  await assert.rejects(withPrisma.kinds.create({ data }), { code: "P2002", message: /\(`id`\)/ });
  assert.deepEqual(await withPrisma.$transaction([withPrisma.kinds.deleteMany()]), [{ count: 1 }]);
});
await assert.rejects(withPrisma.$executeRaw`BEGIN`, /BEGIN is refused/);
await expectRefused(/without prismaExtension/, () =>
  new PrismaClient({ adapter: prismaAdapter(service) }).item.count(),
);
await expectRefused(/DROP is refused/, async () => (await put("a"), withKysely.schema.dropTable("item").execute()));

// Without a ticket, a read waits for no open transaction, and transactions lose no update.
const counts = (db = withKysely) => db.selectFrom("item").select("n").execute();
const hidden = () => withKysely.transaction().execute((db) => put("a", db).then(() => service.outside(counts)));
assert.deepEqual(await joined("commit", hidden), ["committed", []]);
const increment = () =>
  withKysely.transaction().execute(async (db) =>
    db
      .updateTable("item")
      .set({ n: Number((await counts(db))[0]?.n) + 1 })
      .execute(),
  );
await Promise.all(Array.from({ length: 5 }, increment));
assert.deepEqual([await counts(), await items()], [[{ n: 5 }], "a"]);

// A caught error leaves the request usable, also while a younger transaction writes the same table.
const beside = async () => {
  await put("a");
  const younger = await service.outside(() => client.begin());
  await younger.on("shop").sql("INSERT INTO item (id) VALUES ('b')");
  await assert.rejects(put("a"), { code: "SQLITE_CONSTRAINT_PRIMARYKEY" });
  await younger.abort();
};
assert.deepEqual([await joined("commit", beside), await items()], [["committed", undefined], "a"]);

const orphan = kysely.sql`INSERT INTO line VALUES ('none')`;
await assert.rejects(orphan.execute(withKysely), /foreign key/i);
await assert.rejects(
  withKysely.transaction().execute((db) => orphan.execute(db)),
  /foreign key/i,
);

const strict = enlistSqlite({ client, participant: "shop", strict: true, open: () => new Database("shop.db") });
await assert.rejects(put("a", new kysely.Kysely({ dialect: kyselyDialect(strict, kysely) })), /outside any request/);

app.post("/", (_, response) => put("called").then(async () => response.json(await counts())));
const server = app.listen(0, "127.0.0.1");
await once(server, "listening");
const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
enlistSqlite({ client, participant: "shop", services: { [origin]: "shop" }, open: () => new Database("shop.db") });
await service.transact(async () => {
  await put("own");
  assert.deepEqual(await (await fetch(origin, { method: "POST" })).json(), [{ n: 0 }, { n: 0 }]);
});
assert.equal(await items(), "called,own");
process.exit();
