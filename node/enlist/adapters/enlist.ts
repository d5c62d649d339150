/** `enlist`: an existing service's pool takes part in its callers' transactions (docs/use/orms.md). */

import { checkMysqlConnection } from "../packages/mysql2.ts";
import { ComparedPool, type PoolSample } from "../routes/branch/comparison.ts";
import { samplePg } from "../routes/postgres/sample.ts";
import { branchOptions } from "../routes/branch/session.ts";
import { carryOnTo } from "../calls/services.ts";
import { mysqlDriver } from "../routes/mysql/driver.ts";
import { sampleMysql } from "../routes/mysql/sample.ts";
import { checkOptions, invalid, type EnlistOptions } from "../options.ts";
import { findPool } from "./pools/find.ts";
import { Lending } from "./pools/lending.ts";
import type { FoundPool } from "./pools/ports.ts";
import type { PoolDriver } from "../core/ports.ts";
import type { EnlistedPool } from "../core/scope-ports.ts";
import { pgDriver } from "../routes/postgres/driver.ts";
import { PgRoutes } from "../routes/postgres/routes.ts";
import { serviceOf, type Service } from "./service.ts";
import { sqliteRoutes } from "../routes/sqlite/driver.ts";
import { XA_DIALECT, xaDriver } from "../routes/xa/driver.ts";
import { XaParts } from "../routes/xa/parts.ts";

const ENLISTED = Symbol.for("nemcon.enlisted");

/**
 * Within a request that has a ticket, every statement on the pool then runs in the caller's transaction.
 *
 * @param target a pool, Knex, Sequelize, or TypeORM's DataSource. Prisma, Drizzle and Kysely are given the pool
 * @throws NemconError INVALID_REQUEST
 * @example
 * ```ts
 * const service = enlist(pool, { client, participant: "orders", services: { "http://127.0.0.1:3000": "stock" } });
 * app.use(service.middleware);
 * ```
 */
export function enlist(target: object, options: EnlistOptions = {}): Service {
  checkOptions(options);
  const found = findPool(target);
  if (ENLISTED in found.owner)
    throw invalid("This pool is enlisted already. Share the service that the first enlist has returned.");
  const [driver, pool] = routesOf(found, options);
  carryOnTo(options);
  const service = serviceOf(pool);
  found.intercept(new Lending(pool, found, driver));
  Object.defineProperty(found.owner, ENLISTED, { value: true });
  return service;
}

async function sampleCheckedMysql(connection: object): Promise<PoolSample> {
  checkMysqlConnection(connection);
  return sampleMysql(connection);
}

function routesOf(found: FoundPool, options: EnlistOptions): [PoolDriver, EnlistedPool] {
  if (found.dialect === "pg" && options.route !== "branch") return [pgDriver, new PgRoutes(found, options)];
  if (found.dialect === "pg") return [pgDriver, new ComparedPool(found, branchOptions(options), samplePg)];
  if (found.dialect === "mysql2")
    return [mysqlDriver, new ComparedPool(found, branchOptions(options), sampleCheckedMysql)];
  if (found.dialect === XA_DIALECT) return [xaDriver, new XaParts(found, options)];
  if (found.dialect === "better-sqlite3") return sqliteRoutes(found, branchOptions(options));
  if (found.dialect.startsWith("sqlite"))
    throw invalid(
      'enlist does not support the package sqlite3. Give Knex the client "better-sqlite3". With Sequelize, send joined work by service.query of enlistSqlite (docs/use/orms.md#on-sqlite).',
    );
  if (/^(mysql|mariadb)$/.test(found.dialect))
    throw invalid(`enlist does not support the package ${found.dialect} in this form. Use mysql2 in its place.`);
  throw invalid(`enlist does not support the driver ${found.dialect} (docs/use/orms.md).`);
}
