/** What the drivers for SQLite participants share. They work on one branch, or for a service from `enlistSqlite`. */

import { NemconError } from "../runtime/errors/index.ts";
import type { Parameters, Result, Value } from "../runtime/values/index.ts";

/** `tx.on(name)`. */
export interface OrmBranch {
  sql(statement: string, parameters?: Parameters): Promise<Result>;
}

/** @throws NemconError INVALID_REQUEST */
export function checkBranch(branch: OrmBranch): void {
  if (typeof (branch as Partial<OrmBranch> | undefined)?.sql !== "function")
    throw new NemconError(
      "INVALID_REQUEST",
      "An ORM runs at one participant of a transaction: give its adapter tx.on(name) in place of tx. With the result of enlistSqlite, use the adapter kyselyDialect or drizzleDatabase.",
    );
}

/** ORMs expect bytes as SQLite's drivers give them. */
export function withBuffers(row: readonly Value[]): Value[] {
  return row.map((value) => (value instanceof Uint8Array ? Buffer.from(value) : value));
}

export function noOwnTransaction(method: string): NemconError {
  return new NemconError(
    "INVALID_REQUEST",
    `${method} is refused: these statements are already in nemcon's transaction. Run them without it.`,
  );
}

export function noStream(): never {
  throw new NemconError(
    "INVALID_REQUEST",
    "Kysely's stream() is refused: nemcon returns all rows of a result at once. Read pages with LIMIT.",
  );
}

export interface KyselyQuery {
  readonly sql: string;
  readonly parameters: readonly unknown[];
  readonly query: { readonly kind: string; readonly returning?: unknown };
}

export interface KyselyResult<Row> {
  readonly rows: Row[];
  readonly numAffectedRows?: bigint;
  readonly insertId?: bigint;
}

export interface KyselyConnection {
  executeQuery<Row>(query: KyselyQuery): Promise<KyselyResult<Row>>;
  streamQuery(): never;
}

export interface KyselyDriver {
  init(): Promise<void>;
  acquireConnection(): Promise<KyselyConnection>;
  beginTransaction(connection?: object): Promise<void>;
  commitTransaction(connection?: object): Promise<void>;
  rollbackTransaction(connection?: object): Promise<void>;
  releaseConnection(connection?: object): Promise<void>;
  savepoint?(connection: object, name: string): Promise<void>;
  rollbackToSavepoint?(connection: object, name: string): Promise<void>;
  releaseSavepoint?(connection: object, name: string): Promise<void>;
  destroy(): Promise<void>;
}

export type ProxyQuery = (sql: string, parameters: unknown[], method: string) => Promise<{ rows: unknown[] }>;

/** Against its own types, Drizzle takes only undefined for "no row". */
export function proxyRows(rows: Value[][], method: string): { rows: unknown[] } {
  return { rows: method === "get" ? (rows[0] as Value[]) : rows };
}
