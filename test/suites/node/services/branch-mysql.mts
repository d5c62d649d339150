/**
 * The ORMs over mysql2 on the route `branch`, compared with plain connections. It takes the addresses of the databases of
 * `stock` and `counting`, and fails at the first broken rule.
 */

import { mysqlTable, text } from "drizzle-orm/mysql-core";
import { drizzle as overMysql } from "drizzle-orm/mysql2";
import knexOf from "knex";
import { Kysely, MysqlDialect } from "kysely";
import { createPool } from "mysql2/promise";
import { enlist } from "nemcon/orm";
import { DataTypes, Sequelize, type Transaction } from "sequelize";
import { DataSource, EntitySchema } from "typeorm";
import { callerOf, client } from "./branch-caller.mts";

const [uri = "", countingUri = ""] = process.argv.slice(2).map((url) => url.replace(/^\w+/, "mysql"));
const pool = createPool({ uri });
// PAGE: enlist(pool, { client
const { expectOrm } = callerOf("stock", service);
const enlisted = (target: object, participant = "stock") =>
  callerOf(participant, enlist(target, { client, participant }));

const item = mysqlTable("item", { id: text() });
const drizzle = overMysql({ client: pool });
await expectOrm<Pick<typeof drizzle, "insert">>(
  "Drizzle",
  drizzle,
  (body) => drizzle.transaction((db) => db.transaction(body)),
  (db, id) => db.insert(item).values({ id }),
);
const kysely = new Kysely<{ item: { id: string } }>({ dialect: new MysqlDialect({ pool: pool.pool as never }) });
await expectOrm<typeof kysely>(
  "Kysely",
  kysely,
  (body) => kysely.transaction().setIsolationLevel("read committed").execute(body),
  (db, id) => db.insertInto("item").values({ id }).execute(),
);
const knex = knexOf({ client: "mysql2", connection: uri });
await enlisted(knex).expectOrm<typeof knex>(
  "Knex",
  knex,
  (body) => knex.transaction((db) => db.transaction(body)),
  (db, id) => db("item").insert({ id }),
);
const entities = [new EntitySchema({ name: "item", columns: { id: { type: "varchar", primary: true } } })];
const source = await new DataSource({ type: "mysql", url: uri, entities }).initialize();
await enlisted(source).expectOrm<typeof source.manager>(
  "TypeORM",
  source.manager,
  (body) => source.transaction(body),
  (db, id) => db.insert("item", { id }),
);
const sequelize = new Sequelize(countingUri, { logging: false, define: { freezeTableName: true, timestamps: false } });
const Item = sequelize.define("item", { id: { type: DataTypes.STRING, primaryKey: true }, n: DataTypes.INTEGER });
const ofSequelize = enlisted(sequelize, "counting");
await ofSequelize.expectOrm<{ transaction?: Transaction }>(
  "Sequelize",
  {},
  (body) => sequelize.transaction((transaction) => body({ transaction })),
  (options, id) => Item.create({ id }, options),
);
await ofSequelize.expectAtomic("Sequelize counts changed rows", "a", async () => [
  (await Item.findOrCreate({ where: { id: "a", n: 1 } }))[1],
  (await Item.upsert({ id: "a", n: 1 }))[1],
  await Item.update({ n: 1 }, { where: {} }),
]);
process.exit();
