/**
 * Sequelize. Stand-ins are lent by its pool, so that its hooks and a framework's wrappers still run. That is above the
 * choice of a replica, so a joined request reads on its joined connection.
 */

import { factsOf, postgres } from "../../../../runtime/databases/sql/index.ts";
import { insertInSavepoints } from "../../find-or-create.ts";
import {
  connectionOf,
  onTransaction,
  sequelizeLimitOf,
  prependsSearchPath,
  WITHOUT_SEARCH_PATH,
  type SequelizeManager,
  type SequelizePool,
  type SequelizeTransaction,
} from "../../packages/sequelize.ts";
import { currentScope, unjoined } from "../../core/context.ts";
import { markCallbacks } from "../../effects/local-context.ts";
import type { Lending } from "./lending.ts";
import { sizeOf, type FoundPool } from "./ports.ts";

interface Queryable {
  query(sql: unknown, options?: object): unknown;
}

const DRIVERS: Readonly<Record<string, string>> = { postgres: "pg", mysql: "mysql2" };

export function ofSequelize(sequelize: object, manager: SequelizeManager): FoundPool {
  const { dialectName, config } = manager;
  const acquire = manager.getConnection.bind(manager);
  const release = manager.releaseConnection.bind(manager);
  const destroy = manager.destroyConnection.bind(manager);
  const close = manager.close.bind(manager);
  let closedPool: SequelizePool | null = null;
  return {
    owner: manager,
    dialect: DRIVERS[dialectName] ?? dialectName,
    size: () => sizeOf(sequelizeLimitOf(manager)),
    take: () => unjoined(() => acquire({ type: "write" })),
    give: (connection, isBroken) =>
      void Promise.resolve((isBroken ? destroy : release)(connection)).catch(() => undefined),
    isEnded: () => manager.pool === closedPool,
    connectExtra: () => manager._connect(config.replication ? config.replication.write : config),
    intercept: (lending) => {
      let intercepted = interceptPool(manager.pool, lending);
      manager.getConnection = (...given) => {
        if (manager.pool !== intercepted) intercepted = interceptPool(manager.pool, lending);
        return lending.throughWrappers(() => acquire(...given), release);
      };
      manager.close = lending.afterDrain(() => {
        closedPool = manager.pool;
        return close();
      });
      markCallbacks(sequelize);
      onTransaction(sequelize, (transaction) => deferHooks(transaction, lending));
      if (prependsSearchPath(sequelize)) sendControlAlone(sequelize as Queryable);
      if (dialectName === "postgres") insertInSavepoints(sequelize, () => currentScope() !== undefined);
    },
  };
}

function deferHooks(transaction: SequelizeTransaction, lending: Lending): void {
  const connection = connectionOf(transaction);
  if (!lending.isStandIn(connection as object)) return;
  const afterCommit = transaction.afterCommit.bind(transaction);
  transaction.afterCommit = (hook) => {
    // Sequelize refuses it with its own error.
    if (typeof hook !== "function") return afterCommit(hook);
    const run = (): unknown => hook.call(transaction, transaction);
    afterCommit(() => lending.defersHook(connection, (outcome) => outcome === "committed" && run()) || run());
  };
}

/** A joined request refuses transaction control among several statements, and such control needs no search path. */
function sendControlAlone(sequelize: Queryable): void {
  const query = sequelize.query.bind(sequelize);
  sequelize.query = (sql, options) => {
    const isControl = currentScope() && typeof sql === "string" && factsOf(sql, postgres).controls.length > 0;
    return query(sql, isControl ? { ...options, ...WITHOUT_SEARCH_PATH } : options);
  };
}

function interceptPool(pool: SequelizePool, lending: Lending): SequelizePool {
  const acquire = pool.acquire.bind(pool);
  const release = pool.release.bind(pool);
  const destroy = pool.destroy.bind(pool);
  pool.acquire = (...choice) => lending.lend(() => acquire(...choice)) ?? acquire(...choice);
  pool.release = (connection) => lending.release(connection, false) || release(connection);
  pool.destroy = async (connection) => lending.release(connection, true) || destroy(connection);
  return pool;
}
