/** The private members of Knex, and of its pool, tarn. */

import { checkMembers, memberAt } from "./members.ts";

export interface KnexPool {
  acquire(): { readonly promise: Promise<object> };
  release(connection: object): boolean;
  /** Absent in Knex's adapter for a driver's own pool, which has no events. */
  _executeEventHandlers?(event: string, ...values: unknown[]): void;
}

export interface KnexClient {
  readonly driverName: string;
  /** undefined after `destroy`, and a new pool after `initialize`. */
  readonly pool: KnexPool | undefined;
  acquireConnection(): Promise<object>;
  acquireRawConnection(): Promise<object>;
  releaseConnection(connection: object): unknown;
  cancelQuery(connection: object): unknown;
  destroy(): unknown;
}

/** @returns null: it is no Knex @throws NemconError INVALID_REQUEST */
export function knexClientOf(target: unknown): KnexClient | null {
  if (memberAt(target, "client.driverName") === undefined) return null;
  const client = memberAt(target, "client");
  checkMembers("knex", client, {
    acquireConnection: "function",
    acquireRawConnection: "function",
    releaseConnection: "function",
    cancelQuery: "function",
    destroy: "function",
    ...(memberAt(client, "pool") !== undefined && { "pool.acquire": "function", "pool.release": "function" }),
    ...(memberAt(client, "pool.on") !== undefined && { "pool._executeEventHandlers": "function" }),
  });
  return client as KnexClient;
}

/** Knex knows how to connect only if it has made its pool itself. */
export function hasOwnPool(client: KnexClient): boolean {
  return memberAt(client, "config.connectionPool") === undefined;
}

/** Knex does not lend a connection with this mark again. */
export function markDisposed(connection: object): object {
  return Object.assign(connection, { __knex__disposed: "it has failed" });
}

/** The size of tarn's pool, or of the driver's pool that Knex was given. */
export function knexLimitOf(client: KnexClient): unknown {
  return (
    memberAt(client, "pool.max") ??
    memberAt(client, "config.connectionPool.options.max") ??
    memberAt(client, "config.connectionPool.config.connectionLimit")
  );
}

interface KnexSqliteQuery {
  readonly sql?: string;
  readonly bindings?: unknown[];
  readonly options?: { readonly safeIntegers?: boolean };
  response?: unknown;
  context?: { readonly lastID: unknown; readonly changes: number };
}

/** The prototype of the clients for better-sqlite3. */
export interface KnexSqliteDialect {
  _query: (this: KnexSqliteDialect, connection: object | undefined, query: KnexSqliteQuery) => Promise<unknown>;
  _formatBindings(bindings: unknown[] | undefined): unknown[];
}

/** @throws NemconError INVALID_REQUEST */
export function sqliteDialectOf(client: KnexClient): KnexSqliteDialect {
  const dialect = Reflect.getPrototypeOf(client);
  checkMembers("knex", dialect, { _query: "function", _formatBindings: "function" });
  return dialect as KnexSqliteDialect;
}
