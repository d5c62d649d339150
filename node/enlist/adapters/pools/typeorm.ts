/** TypeORM, which uses its driver's pools. A replica can't see a joined request's writes, so its reads go to the primary. */

import { propertyOf } from "../../properties.ts";
import { poolOfNode, type MysqlBorrower, type MysqlCluster } from "../../packages/mysql2.ts";
import {
  checkRunner,
  hasCommitSubscriber,
  PRIMARY_NODE,
  reopened,
  type TypeOrmDriver,
  type TypeOrmRunner,
} from "../../packages/typeorm.ts";
import { currentScope } from "../../core/context.ts";
import { markCallbacks } from "../../effects/local-context.ts";
import { invalid } from "../../options.ts";
import type { Lending } from "./lending.ts";
import type { FoundPool } from "./ports.ts";

/** @throws NemconError INVALID_REQUEST */
export function ofTypeOrm(dataSource: object, driver: TypeOrmDriver, findPool: (pool: object) => FoundPool): FoundPool {
  const { poolCluster } = driver;
  const primary = poolCluster ? poolOfNode(poolCluster, PRIMARY_NODE) : (driver.master ?? driver.pool);
  if (!primary)
    throw invalid(
      "This DataSource has no pool. Await its initialize() before enlist, and use PostgreSQL, MySQL or the type better-sqlite3.",
    );
  const found = findPool(primary);
  return {
    ...found,
    intercept: (lending) => {
      found.intercept(lending);
      markCallbacks(propertyOf(dataSource, "manager"));
      const obtainReplica = driver.obtainSlaveConnection.bind(driver);
      driver.obtainSlaveConnection = () => (currentScope() ? driver.obtainMasterConnection() : obtainReplica());
      const createRunner = driver.createQueryRunner.bind(driver);
      driver.createQueryRunner = (mode) => {
        const runner = createRunner(mode);
        deferCommitEvents(dataSource, runner, lending);
        return runner;
      };
      if (poolCluster) bypassCluster(poolCluster as MysqlCluster);
      driver.disconnect = lending.afterDrain(driver.disconnect.bind(driver));
    },
  };
}

/** Subscribers recognise a transaction by its query runner, and query through it, so they get the same one later. */
export function deferCommitEvents(dataSource: object, runner: TypeOrmRunner, lending: Lending): void {
  if (!hasCommitSubscriber(dataSource)) return;
  checkRunner(runner);
  const broadcast = runner.broadcaster.broadcast.bind(runner.broadcaster);
  runner.broadcaster.broadcast = async (event, ...more) => {
    // TypeORM also reports the release of a savepoint, which commits nothing without a ticket either.
    if (event !== "AfterTransactionCommit" || runner.isTransactionActive) return broadcast(event, ...more);
    const { data } = runner;
    const isDeferred = lending.defersHook(runner.databaseConnection, (outcome) => {
      if (outcome === "unknown") return undefined;
      runner.data = data;
      return reopened(runner, () => broadcast(outcome === "committed" ? event : "AfterTransactionRollback"));
    });
    if (!isDeferred) await broadcast(event);
  };
}

/** The cluster would take the failures of aborted requests for the primary's, and remove it after five of them. */
function bypassCluster(cluster: MysqlCluster): void {
  const acquire = cluster.getConnection.bind(cluster);
  const primary = poolOfNode(cluster, PRIMARY_NODE);
  cluster.getConnection = (...given) =>
    currentScope() ? primary.getConnection(given.at(-1) as MysqlBorrower) : acquire(...given);
}
