/** Finds where a pool or an ORM lends its connections. */

import { propertyOf } from "../../properties.ts";
import { knexClientOf } from "../../packages/knex.ts";
import { isLibsql, NO_LIBSQL } from "../../packages/libsql.ts";
import { mariadbPoolOf } from "../../packages/mariadb.ts";
import { mysqlPoolOf } from "../../packages/mysql2.ts";
import { pgPoolOf } from "../../packages/pg.ts";
import { sequelizeManagerOf } from "../../packages/sequelize.ts";
import { isSqliteDriver, typeOrmDriverOf } from "../../packages/typeorm.ts";
import { invalid } from "../../options.ts";
import { SYNCHRONOUS } from "../../routes/sqlite/driver.ts";
import { ofKnexSqlite } from "../sqlite/knex.ts";
import { ofTypeOrmSqlite } from "../sqlite/typeorm.ts";
import { ofKnex } from "./knex.ts";
import { ofMariadb } from "./mariadb.ts";
import { ofMysql } from "./mysql2.ts";
import { ofPg } from "./pg.ts";
import type { FoundPool } from "./ports.ts";
import { ofSequelize } from "./sequelize.ts";
import { ofTypeOrm } from "./typeorm.ts";

/** @throws NemconError INVALID_REQUEST */
export function findPool(target: object): FoundPool {
  const sequelize = sequelizeManagerOf(target);
  if (sequelize !== null) return ofSequelize(target, sequelize);
  const knex = knexClientOf(target);
  if (knex !== null) return knex.driverName === "better-sqlite3" ? ofKnexSqlite(knex) : ofKnex(knex);
  const typeOrm = typeOrmDriverOf(target);
  if (typeOrm !== null && isSqliteDriver(typeOrm)) return ofTypeOrmSqlite(target, typeOrm);
  if (typeOrm !== null) return ofTypeOrm(target, typeOrm, findPool);
  const pg = pgPoolOf(target);
  if (pg !== null) return ofPg(pg);
  const mysql = mysqlPoolOf(target);
  if (mysql !== null) return ofMysql(mysql);
  const mariadb = mariadbPoolOf(target);
  if (mariadb !== null) return ofMariadb(mariadb);
  if (isLibsql(target)) throw invalid(NO_LIBSQL);
  if (["prepare", "exec"].every((name) => typeof propertyOf(target, name) === "function")) throw invalid(SYNCHRONOUS);
  throw invalid(
    "enlist takes a pool, Knex, Sequelize or TypeORM's DataSource. For Prisma, Drizzle and Kysely pass the pool that they were given, or on SQLite call enlistSqlite with better-sqlite3. " +
      "A single client and Postgres.js can't be enlisted (docs/use/orms.md).",
  );
}
