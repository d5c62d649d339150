/** The private members of mysql2. */

import type { EventEmitter } from "node:events";

import { checkMembers, memberAt } from "./members.ts";

export type MysqlBorrower = (error: unknown, connection?: object) => void;

/** The pool with callbacks, on which the pool with promises is built. */
export interface MysqlPool extends EventEmitter {
  getConnection(borrower: MysqlBorrower): void;
  releaseConnection(connection: object): void;
  query(...given: unknown[]): unknown;
  execute(...given: unknown[]): unknown;
  end(): unknown;
  _removeConnection(connection: object): void;
}

export interface MysqlCluster {
  getConnection(...given: unknown[]): void;
}

export interface MysqlCommand {
  readonly _queryOptions?: { readonly attributes?: unknown };
  readonly _executeOptions?: { readonly attributes?: unknown };
  onResult?: (error: unknown, ...results: unknown[]) => void;
}

export interface PrivateMysqlConnection<Greeting> extends EventEmitter {
  readonly config: { readonly clientFlags: number };
  readonly _handshakePacket: Greeting;
  readonly serverStatus?: number;
  query(options: object, done: (error: Error | null, rows: (string | null)[][]) => void): void;
  ping(done: () => void): void;
  addCommand(command: MysqlCommand): unknown;
}

/** @returns null: it is no pool of mysql2, or of the package mysql @throws NemconError INVALID_REQUEST */
export function mysqlPoolOf(target: unknown): MysqlPool | null {
  const pool = [memberAt(target, "pool"), target].find((each) => memberAt(each, "config.connectionConfig"));
  if (pool === undefined) return null;
  if (isMysql2(pool)) checkMembers("mysql2", pool, { releaseConnection: "function", _removeConnection: "function" });
  return pool as MysqlPool;
}

export function isMysql2(pool: unknown): boolean {
  return memberAt(pool, "execute") !== undefined;
}

/** @throws NemconError INVALID_REQUEST */
export function poolOfNode(cluster: object, node: string): MysqlPool {
  const path = `_nodes.${node}.pool`;
  checkMembers("mysql2", cluster, { [`${path}.config.connectionConfig`]: "object" });
  return mysqlPoolOf(memberAt(cluster, path)) as MysqlPool;
}

/** Only an open connection has these members. @throws NemconError INVALID_REQUEST */
export function checkMysqlConnection(connection: object): void {
  checkMembers("mysql2", connection, { "_handshakePacket.serverVersion": "string", addCommand: "function" });
}

/** Makes a connection of the same class. The constructor of a pool's connection takes its pool first. */
export function connectionLike<Connection extends object>(sample: Connection, config: unknown): Connection {
  return Reflect.construct(sample.constructor, "_pool" in sample ? [null, { config }] : [{ config }]) as Connection;
}

export function mysqlLimitOf(pool: MysqlPool): unknown {
  return memberAt(pool, "config.connectionLimit");
}
