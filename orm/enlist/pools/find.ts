/** Finds where a pool or an ORM lends its connections. */

import { knexClientOf } from "../../packages/knex.ts";
import { mysqlPoolOf } from "../../packages/mysql2.ts";
import { pgPoolOf } from "../../packages/pg.ts";
import { sequelizeManagerOf } from "../../packages/sequelize.ts";
import { typeOrmDriverOf } from "../../packages/typeorm.ts";
import { invalid } from "../options.ts";
import { ofKnex } from "./knex.ts";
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
  if (knex !== null) return ofKnex(knex);
  const typeOrm = typeOrmDriverOf(target);
  if (typeOrm !== null) return ofTypeOrm(target, typeOrm, findPool);
  const pg = pgPoolOf(target);
  if (pg !== null) return ofPg(pg);
  const mysql = mysqlPoolOf(target);
  if (mysql !== null) return ofMysql(mysql);
  throw invalid(
    "enlist takes a pool, Knex, Sequelize or TypeORM's DataSource. For Prisma, Drizzle and Kysely pass the pool that they were given. " +
      "A single client and Postgres.js can't be enlisted (docs/use/orms.md).",
  );
}
