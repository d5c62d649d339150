/** Kysely and Drizzle through SQLite participants. Arguments: the coordinator. It fails by an assertion. */

import assert from "node:assert/strict";
import { eq, sql } from "drizzle-orm";
import { blob, integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { connect, type Transaction } from "nemcon";

interface Shop {
  sale: { id: kysely.Generated<number>; item: string; photo: Buffer | null };
}
const parcel = sqliteTable("parcel", {
  sale: integer().primaryKey(),
  isSent: integer({ mode: "boolean" }),
  label: blob({ mode: "buffer" }),
});
const schema = { parcel };
const client = connect(String(process.argv.at(2)), { defaultTimeoutMs: 200_000 });

// PAGE: kyselyDialect(

const shopOf = (tx: Pick<Transaction, "on">) =>
  new kysely.Kysely<Shop>({ dialect: kyselyDialect(tx.on("shop"), kysely) });
const postOf = (tx: Pick<Transaction, "on">) => drizzle(...drizzleDriver(tx.on("post")), { schema });
const stored = async () => [
  (await client.query("shop", "SELECT id, item FROM sale")).rows,
  (await client.query("post", "SELECT sale FROM parcel")).rows,
];
const refusal = (name: string) => (error: Error) => {
  const { reason, message } = (error.cause ?? error) as { reason?: string; message: string };
  return reason === "INVALID_REQUEST" && message.includes(name);
};
assert.deepEqual(await stored(), [[[1, "lamp"]], [[1]]]);

const tx = await client.begin();
const [shop, post, bytes] = [shopOf(tx), postOf(tx), Buffer.from("hi")];
const inserts = ["a", "b"].map((item) => shop.insertInto("sale").values({ item, photo: bytes }).executeTakeFirst());
assert.deepEqual(
  (await Promise.all(inserts)).map(({ insertId }) => insertId),
  [2n, 3n],
);
assert.deepEqual(await shop.selectFrom("sale").select("photo").where("id", "=", 2).execute(), [{ photo: bytes }]);
assert.equal((await shop.deleteFrom("sale").where("id", ">", 1).executeTakeFirst()).numDeletedRows, 2n);
assert.deepEqual((await kysely.sql`SELECT ${7} / 2 AS half`.execute(shop)).rows, [{ half: 3 }]);
await assert.rejects(shop.insertInto("sale").values({ id: 1, item: "c" }).execute(), { reason: "OPERATION_FAILED" });
await assert.rejects(
  shop.transaction().execute(async () => 1),
  refusal("transaction()"),
);
await assert.rejects(shop.selectFrom("sale").selectAll().stream().next(), refusal("stream()"));
const sale = (await shop.introspection.getTables()).find(({ name }) => name === "sale");
assert.deepEqual(
  sale?.columns.map(({ name }) => name),
  ["id", "item", "photo"],
);

const row = { sale: 2, isSent: true, label: bytes };
assert.deepEqual(await post.insert(parcel).values(row).returning(), [row]);
assert.deepEqual(await post.query.parcel.findFirst({ where: eq(parcel.sale, 2) }), row);
assert.equal(await post.select().from(parcel).where(eq(parcel.sale, 9)).get(), undefined);
assert.deepEqual(await post.all(sql`SELECT 1 AS one`), [[1]]);
await assert.rejects(
  post.insert(parcel).values(row),
  (error: Error) => Reflect.get(error.cause!, "reason") === "OPERATION_FAILED",
);
await assert.rejects(
  post.transaction(async () => 1),
  refusal("transaction()"),
);
await assert.rejects(post.batch([post.delete(parcel)]), refusal("batch()"));
await shop.insertInto("sale").values({ item: "never" }).execute();
await tx.abort();
assert.deepEqual(await stored(), [[[1, "lamp"]], [[1]]]);

// An older transaction has the row, so the function runs again, whatever the ORM makes of the abort.
const writes = [
  (own: Transaction) => shopOf(own).updateTable("sale").set({ item: "desk" }).where("id", "=", 1).execute(),
  (own: Transaction) => postOf(own).update(parcel).set({ isSent: true }).where(eq(parcel.sale, 1)),
];
for (const write of writes) {
  const older = await client.begin();
  await write(older);
  let runs = 0;
  const outcome = await client.transact(async (own) => {
    if ((runs += 1) === 2) await older.abort();
    await write(own);
  });
  assert.deepEqual([outcome.kind, runs], ["committed", 2]);
}

await client.transact((own) =>
  own.on("shop").invite((ticket) => client.join(ticket, (joined) => shopOf(joined).deleteFrom("sale").execute())),
);
assert.deepEqual(await stored(), [[], [[1]]]);
client.close();
