/** The ORMs on PostgreSQL's route `branch`. It takes the addresses of the databases of `stock` and `zoned`. */

import { PrismaPg } from "@prisma/adapter-pg";
import { drizzle as overPg } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import knexOf from "knex";
import { enlist, prismaExtension } from "nemcon/orm";
import { Pool } from "pg";
import { DataTypes, Sequelize } from "sequelize";
import { DataSource, EntitySchema } from "typeorm";
import { callerOf, client } from "./branch-caller.mts";
import { PrismaClient } from "./generated/client.ts";

const [url = "", zonedUrl = ""] = process.argv.slice(2);
const pool = new Pool({ connectionString: url });
// PAGE: route: "branch"
const { expectOrm } = callerOf("stock", service);
const enlisted = (target: object, participant = "stock") =>
  callerOf(participant, enlist(target, { route: "branch", client, participant }));

const prisma = new PrismaClient({ adapter: new PrismaPg(pool) }).$extends(prismaExtension);
await expectOrm<Pick<typeof prisma, "item">>(
  "Prisma",
  prisma,
  (body) => prisma.$transaction(body, { maxWait: 1e6, timeout: 1e6 }),
  (db, id) => db.item.create({ data: { id } }),
);
const [drizzle, item] = [overPg({ client: pool }), pgTable("item", { id: text() })];
await expectOrm<Pick<typeof drizzle, "insert">>(
  "Drizzle",
  drizzle,
  (body) => drizzle.transaction((db) => db.transaction(body)),
  (db, id) => db.insert(item).values({ id }),
);
const knex = knexOf({ client: "pg", connection: url });
await enlisted(knex).expectOrm<typeof knex>(
  "Knex",
  knex,
  (body) => knex.transaction(body),
  (db, id) => db("item").insert({ id }),
);
const entities = [new EntitySchema({ name: "item", columns: { id: { type: "text", primary: true } } })];
const source = await new DataSource({ type: "postgres", url, entities }).initialize();
await enlisted(source).expectOrm<typeof source.manager>(
  "TypeORM",
  source.manager,
  (body) => source.transaction(body),
  (db, id) => db.insert("item", { id }),
);
const sequelize = new Sequelize(zonedUrl, { logging: false, define: { freezeTableName: true, timestamps: false } });
const Item = sequelize.define("item", { id: { type: DataTypes.TEXT, primaryKey: true } });
await enlisted(sequelize, "zoned").expectAtomic("a raced findOrCreate", "a", () =>
  sequelize.transaction((transaction) =>
    Promise.all(["a", "a"].map(async (id) => (await Item.findOrCreate({ where: { id }, transaction }))[1])),
  ),
);
process.exit();
