/** TypeORM, which uses its driver's pools. A replica can't see a joined request's writes, so its reads go to the primary. */

import { poolOfNode, type MysqlBorrower, type MysqlCluster } from "../../packages/mysql2.ts";
import { PRIMARY_NODE, type TypeOrmDriver } from "../../packages/typeorm.ts";
import { currentScope } from "../context.ts";
import { invalid } from "../options.ts";
import type { FoundPool } from "./ports.ts";

/** @throws NemconError INVALID_REQUEST */
export function ofTypeOrm(driver: TypeOrmDriver, findPool: (pool: object) => FoundPool): FoundPool {
  const { poolCluster } = driver;
  const primary = poolCluster ? poolOfNode(poolCluster, PRIMARY_NODE) : (driver.master ?? driver.pool);
  if (!primary)
    throw invalid("This DataSource has no pool. Await its initialize() before enlist, and use PostgreSQL or MySQL.");
  const found = findPool(primary);
  return {
    ...found,
    intercept: (lending) => {
      found.intercept(lending);
      const obtainReplica = driver.obtainSlaveConnection.bind(driver);
      driver.obtainSlaveConnection = () => (currentScope() ? driver.obtainMasterConnection() : obtainReplica());
      if (poolCluster) bypassCluster(poolCluster as MysqlCluster);
      driver.disconnect = lending.afterDrain(driver.disconnect.bind(driver));
    },
  };
}

/** The cluster would take the failures of aborted requests for the primary's, and remove it after five of them. */
function bypassCluster(cluster: MysqlCluster): void {
  const acquire = cluster.getConnection.bind(cluster);
  const primary = poolOfNode(cluster, PRIMARY_NODE);
  cluster.getConnection = (...given) =>
    currentScope() ? primary.getConnection(given.at(-1) as MysqlBorrower) : acquire(...given);
}
