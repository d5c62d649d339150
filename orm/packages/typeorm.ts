/** The private members of TypeORM. */

import { checkMembers, memberAt, senderAt } from "./members.ts";

export interface TypeOrmDriver {
  /** The pool for PostgreSQL. All pools are absent until `initialize`. */
  readonly master?: object;
  /** The pool for MySQL. */
  readonly pool?: object;
  /** The pools for MySQL with the option `replication`. */
  readonly poolCluster?: object;
  obtainMasterConnection(): unknown;
  obtainSlaveConnection(): unknown;
  disconnect(): unknown;
}

/** The name of the primary in `poolCluster`. */
export const PRIMARY_NODE = "MASTER";

/** @returns null: it is no DataSource @throws NemconError INVALID_REQUEST */
export function typeOrmDriverOf(target: unknown): TypeOrmDriver | null {
  if (memberAt(target, "driver.createQueryRunner") === undefined) return null;
  const driver = memberAt(target, "driver");
  checkMembers("typeorm", driver, {
    obtainMasterConnection: "function",
    obtainSlaveConnection: "function",
    disconnect: "function",
  });
  return driver as TypeOrmDriver;
}

export function queryRunnerOf(manager: unknown): unknown {
  return senderAt("typeorm", manager, "queryRunner", "query");
}
