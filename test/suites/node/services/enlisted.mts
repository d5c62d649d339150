/**
 * Enlisted ORMs under each framework, with the manual's examples. It takes the addresses of the databases of `stock` and
 * `orders`, and fails at the first broken rule. The compiler checks it against the libraries' own types.
 */

import assert from "node:assert/strict";
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { getRequestListener } from "@hono/node-server";
import { Body, Controller, HttpException, Module, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { PrismaPg } from "@prisma/adapter-pg";
import { drizzle as overPg } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import express from "express";
import fastify from "fastify";
import { Hono } from "hono";
import knexOf from "knex";
import { Kysely, PostgresDialect } from "kysely";
import { connect } from "nemcon";
import type { Service } from "nemcon/orm";
import { Pool } from "pg";
import { DataTypes, Sequelize, type Transaction } from "sequelize";
import { DataSource, EntitySchema } from "typeorm";
import { PrismaClient } from "./generated/client.ts";
import { mixedWork } from "./orm-work.mts";

const [url = "", ordersUrl] = process.argv.slice(2);
const client = connect(undefined, { defaultTimeoutMs: 200_000 });
const [pool, judge] = [new Pool({ connectionString: url }), new Pool({ connectionString: url })];
const app = express();
// PAGE: const service = enlist(pool)
// PAGE: $extends(prismaExtension)

async function items(): Promise<string> {
  while ((await judge.query("TABLE pg_prepared_xacts")).rowCount !== 0);
  const { rows } = await judge.query<{ id: string }>("DELETE FROM item RETURNING id");
  return rows
    .map(({ id }) => id)
    .toSorted()
    .join();
}

/** @returns the call's value or error, and the rows after the end */
async function ticketed(end: "commit" | "abort", call: (ticket: string) => Promise<unknown>): Promise<unknown[]> {
  const tx = await client.begin();
  const answer = await tx.on("stock").invite((ticket) => call(ticket).catch(String));
  await tx[end]();
  return [answer, await items()];
}

// A request without a ticket is the judge.
process.env.NEMCON_PLAIN = "/";

async function expectAtomic(name: string, rows: string, call: (ticket?: string) => Promise<unknown>): Promise<void> {
  const plain = await call();
  assert.deepEqual([name, await items()], [name, rows]);
  assert.deepEqual([name, ...(await ticketed("commit", call))], [name, plain, rows]);
  assert.deepEqual([name, ...(await ticketed("abort", call))], [name, plain, ""]);
}

type Optional<T> = T | null;

async function expectOrm<Db>(
  name: string,
  { join }: Service,
  ...[root, transaction, insert]: Parameters<typeof mixedWork<Db>>
): Promise<void> {
  await expectAtomic(
    `a lazy query of ${name}`,
    "a",
    async (ticket) => void (await join(ticket, () => insert(root, "a"))),
  );
  await expectAtomic(name, "a,c,d", (ticket) => join(ticket, () => mixedWork<Db>(root, transaction, insert)));
}

const item = pgTable("item", { id: text().primaryKey() });
const drizzle = overPg({ client: pool });
const kysely = new Kysely<{ item: { id: string } }>({ dialect: new PostgresDialect({ pool }) });
const knex = knexOf({ client: "pg", connection: url, pool: { min: 0, max: 1 } });
const entities = [new EntitySchema({ name: "item", columns: { id: { type: "text", primary: true } } })];
const source = await new DataSource({ type: "postgres", url, entities, poolSize: 1 }).initialize();
const sequelize = new Sequelize(url, { logging: false, define: { freezeTableName: true, timestamps: false } });
const Item = sequelize.define("item", { id: { type: DataTypes.TEXT, primaryKey: true } });
const [ofSequelize, ofKnex] = [enlist(sequelize), enlist(knex)];
const patient = { maxWait: 1e6, timeout: 1e6 };

await expectOrm<Pick<typeof prisma, "item">>(
  "Prisma",
  service,
  prisma,
  (body) => prisma.$transaction(body, patient),
  (db, id) => db.item.create({ data: { id } }),
);
await expectOrm<Pick<typeof drizzle, "insert">>(
  "Drizzle",
  service,
  drizzle,
  (body) => drizzle.transaction(body),
  (db, id) => db.insert(item).values({ id }),
);
await expectOrm<typeof kysely>(
  "Kysely",
  service,
  kysely,
  (body) => kysely.transaction().execute(body),
  (db, id) => db.insertInto("item").values({ id }).execute(),
);
await expectOrm<typeof knex>(
  "Knex",
  ofKnex,
  knex.withUserParams({}),
  (body) => knex.transaction(body),
  (db, id) => db("item").insert({ id }),
);
await expectOrm<typeof source.manager>(
  "TypeORM",
  enlist(source),
  source.manager,
  (body) => source.transaction(body),
  (db, id) => db.insert("item", { id }),
);
await expectOrm<Optional<Transaction>>(
  "Sequelize",
  ofSequelize,
  null,
  (body) => sequelize.transaction(body),
  (transaction, id) => Item.create({ id }, { transaction }),
);

const tenant = new AsyncLocalStorage<string>();
const setTenant = (db: unknown) =>
  (db as Pool).query("SELECT set_config('app.tenant', $1, false)", [tenant.getStore() ?? "none"]);
sequelize.addHook("afterPoolAcquire", "tenant", async (db: unknown) => void (await setTenant(db)));
const asTenant = () =>
  tenant.run("bob", () => sequelize.query("INSERT INTO item VALUES (current_setting('app.tenant'))"));
await expectAtomic("a hook of the pool", "bob", (ticket) => ofSequelize.join(ticket, asTenant));
sequelize.removeHook("afterPoolAcquire", "tenant");

// Two of them race for one row, beside writes that no rollback may undo.
const findOrCreate = async (transaction: Transaction) => {
  const racing = Promise.all(
    ["a", "a"].map(async (id) => (await Item.findOrCreate({ where: { id }, transaction }))[1]),
  );
  let writes = 0;
  while ((await Promise.race([racing, Promise.resolve(null)])) === null)
    await Item.create({ id: `b${(writes += 1)}` }, { transaction });
  assert.equal(await Item.destroy({ where: sequelize.literal("id <> 'a'"), transaction }), writes);
  return racing;
};
await expectAtomic("findOrCreate", "a", (ticket) =>
  ofSequelize.join(ticket, () => sequelize.transaction(findOrCreate)),
);

// A joined and a plain request resume from one promise, and Prisma would send both batches in the first one's context.
for (const order of [
  ["joined", "plain"],
  ["plain", "joined"],
]) {
  const batch = (id: string) =>
    Promise.resolve().then(() => prisma.$transaction([prisma.item.create({ data: { id } })]));
  const both = () => Promise.all(order.map((id) => (id === "plain" ? service.outside(() => batch(id)) : batch(id))));
  assert.equal((await ticketed("abort", (ticket) => service.join(ticket, both)))[1], "plain");
}
// PAGE: class PrismaService
const injected = new PrismaService();
await expectAtomic("PrismaService", "a", (ticket) =>
  service.join(ticket, () => injected.item.create({ data: { id: "a" } })),
);
const bare = new PrismaClient({ adapter: new PrismaPg(pool) });
const stranger = new PrismaClient({ adapter: new PrismaPg(judge) }).$extends(prismaExtension);
const failure = async (work: () => unknown) => String(await ticketed("commit", (ticket) => service.join(ticket, work)));
assert.match(await failure(() => bare.item.count()), /without prismaExtension/);
assert.match(await failure(() => stranger.item.create({ data: { id: "a" } })), /pool that is not enlisted/);

const cancelled = () => knex.raw("SELECT pg_sleep(0.5)").timeout(1, { cancel: true }).catch(String);
assert.match(String(await ticketed("commit", (ticket) => ofKnex.join(ticket, cancelled))), /can't cancel/);

const need = createRequire(import.meta.url);
const Cursor = need("pg-cursor") as new (sql: string) => { submit(): void; read(rows: number): Promise<unknown> };
assert.match(await failure(async () => (await pool.connect()).query(new Cursor("TABLE item")).read(1)), /Cursors/);

const put = (id: string) => pool.query("INSERT INTO item VALUES ($1)", [id]);
// After an abort this write fails, and nobody handles that. The process lives on.
const [late] = await ticketed("abort", (ticket) =>
  service.join(ticket, () => AsyncResource.bind(() => void put("a").then(String))),
);
(late as () => void)();
while ((await once(process, "warning"))[0].code !== "NEMCON_UNAWAITED");

export const queue = { add: AsyncResource.bind(async (queued: () => unknown) => await queued()) };
const names = ["bound", "outside"];
export const job = () => prisma.item.create({ data: { id: String(names.shift()) } });
const queueing = async () => {
  // PAGE: queue.add
};
assert.equal((await ticketed("abort", (ticket) => service.join(ticket, queueing)))[1], "outside");

interface Asked {
  readonly status: 200;
  readonly sql: string;
}

async function handle({ sql }: Asked): Promise<object> {
  await put("a");
  await pool.query(sql).catch(String);
  return { padding: "x".repeat(5_000) };
}

async function listen(listener: (...given: Parameters<RequestListener>) => unknown): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

app.use(need("compression")(), express.json());
app.post("/", (request, response) =>
  handle(request.body).then((body) => response.status(request.body.status).json(body)),
);
app.post("/items/:id", (request, response) =>
  put(request.params.id).then(() => response.sendStatus(request.params.id === "lamp" ? 201 : 409)),
);

const quick = fastify();
quick.addHook("onRequest", service.middleware);
quick.post<{ Body: Asked }>("/", ({ body }, reply) =>
  handle(body).then((answer) => void reply.code(body.status).send(answer)),
);

const hono = new Hono();
hono.use(service.middleware);
hono.post("/", async (context) => {
  const asked = await context.req.json<Asked>();
  return context.json(await handle(asked), asked.status);
});

// Node runs no decorators, so they are called.
class Shop {
  async sell(asked: Asked): Promise<object> {
    const body = await handle(asked);
    if (asked.status >= 400) throw new HttpException(body, asked.status);
    return body;
  }
}
Body()(Shop.prototype, "sell", 0);
Post()(Shop.prototype, "sell", Object.getOwnPropertyDescriptor(Shop.prototype, "sell") ?? {});
Controller()(Shop);
class ShopModule {
  readonly name = "shop";
}
Module({ controllers: [Shop] })(ShopModule);
const nest = await NestFactory.create(ShopModule, { logger: false });
await nest.use(service.middleware).listen(0, "127.0.0.1");

const stockUrl = await listen(app);
const origins = {
  Express: stockUrl,
  Fastify: await quick.listen({ port: 0, host: "127.0.0.1" }),
  NestJS: await nest.getUrl(),
  Hono: await listen(getRequestListener(hono.fetch)),
};
for (const [name, origin] of Object.entries(origins)) {
  const post =
    (status: number, sql = "SELECT 1") =>
    async (ticket?: string) => {
      const headers = { "content-type": "application/json", ...(ticket && { "nemcon-ticket": ticket }) };
      const response = await fetch(origin, { method: "POST", headers, body: JSON.stringify({ status, sql }) });
      return [response.status, { ...Object.fromEntries(response.headers), date: "" }, await response.text()];
    };
  for (const status of [201, 404]) await expectAtomic(name, "a", post(status));
  const [plain] = [await post(500)(), await items()];
  assert.deepEqual(await ticketed("commit", post(500)), [plain, ""]);
  assert.match(
    String(await ticketed("commit", post(201, "SELECT pg_catalog.pg_notify('news', '')"))),
    /^500,.*NOTIFY.*,$/,
  );
  assert.match(String(await ticketed("commit", post(201, "SELECT 1; COMMIT"))), /^500,.*several.*,$/);
}

// oxlint-disable-next-line no-shadow, no-unused-vars -- the manual's example uses these names
async function placeOrder(id: string, pool = new Pool({ connectionString: ordersUrl })): Promise<string> {
  // PAGE: orders.transact
  return outcome.kind;
}
await assert.rejects(placeOrder("unicorn"), /answered 409/);
const misspelled = () => fetch(stockUrl.replace("http:", "https:"), { method: "POST" }).catch(String);
await ticketed("abort", (ticket) => assert.rejects(service.join(ticket, misspelled), /would commit alone/));
assert.equal(await placeOrder("lamp"), "committed");
process.exit();
