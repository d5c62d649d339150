/** The private members of Sequelize. */

import type { OrmMethod } from "../properties.ts";
import { checkMembers, memberAt, senderAt } from "./members.ts";

/** With the option `replication`, it chooses between the primary's pool and that of the replicas. */
export interface SequelizePool {
  acquire(...choice: unknown[]): Promise<object>;
  release(connection: object): unknown;
  destroy(connection: object): unknown;
}

export interface SequelizeManager {
  readonly dialectName: string;
  readonly config: { readonly replication?: false | { readonly write: object } };
  /** `initPools` replaces it. */
  readonly pool: SequelizePool;
  getConnection(options?: object): Promise<object>;
  releaseConnection(connection: object): unknown;
  destroyConnection(connection: object): unknown;
  close(): unknown;
  _connect(config: object): Promise<object>;
}

/** @returns null: it is no Sequelize @throws NemconError INVALID_REQUEST */
export function sequelizeManagerOf(target: unknown): SequelizeManager | null {
  const manager = memberAt(target, "connectionManager");
  if (manager === undefined) return null;
  checkMembers("sequelize", target, {
    "queryInterface.insert": "function",
    "queryInterface.startTransaction": "function",
  });
  checkMembers("sequelize", manager, {
    dialectName: "string",
    config: "object",
    getConnection: "function",
    releaseConnection: "function",
    destroyConnection: "function",
    close: "function",
    _connect: "function",
    "pool.acquire": "function",
    "pool.release": "function",
    "pool.destroy": "function",
  });
  return manager as SequelizeManager;
}

/** The option `prependSearchPath` puts a SET before each statement, unless its query has these options. */
export const WITHOUT_SEARCH_PATH = { supportsSearchPath: false } as const;

export function prependsSearchPath(sequelize: object): boolean {
  return Boolean(memberAt(sequelize, "options.dialectOptions.prependSearchPath"));
}

export function queryInterfaceOf(sequelize: object): { insert: OrmMethod } | undefined {
  return memberAt(sequelize, "queryInterface") as { insert: OrmMethod } | undefined;
}

export interface SequelizeTransaction {
  afterCommit(hook: (transaction: SequelizeTransaction) => unknown): void;
}

/** The listener gets each transaction and savepoint when it has its connection, and before the service's code does. */
export function onTransaction(sequelize: object, listener: (transaction: SequelizeTransaction) => void): void {
  const queries = memberAt(sequelize, "queryInterface") as { startTransaction: OrmMethod };
  const start = queries.startTransaction.bind(queries);
  queries.startTransaction = (transaction, ...more) => {
    listener(transaction as SequelizeTransaction);
    return start(transaction, ...more);
  };
}

export function connectionOf(transaction: unknown): unknown {
  return senderAt("sequelize", transaction, "connection", "query");
}

export function sequelizeLimitOf(manager: SequelizeManager): unknown {
  return memberAt(manager, "config.pool.max");
}
