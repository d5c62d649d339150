/** Drizzle's `sqlite-proxy` for a service from `enlistSqlite`. */

import { AsyncLocalStorage } from "node:async_hooks";

import { checkFunction } from "../../../../runtime/base/errors/index.ts";
import type { Value } from "../../../../runtime/base/values/index.ts";
import { currentContext, type WorkContext } from "../../core/context.ts";
import { invalid } from "../../options.ts";
import type { Service } from "../service.ts";
import { lenderOf, runAlone, type SqliteConnection, type SqliteLender } from "./service.ts";
import { rowsOf, withIntegers } from "./values.ts";

type ProxyQuery = (sql: string, parameters: unknown[], method: string) => Promise<{ rows: unknown[] }>;

type ProxyBatch = (
  queries: readonly { readonly sql: string; readonly params: unknown[]; readonly method: string }[],
) => Promise<{ rows: unknown[] }[]>;

type ProxyDriver = [query: ProxyQuery, batch: ProxyBatch];

interface DrizzleDatabase {
  transaction(...given: never[]): unknown;
}

interface OpenTransaction {
  readonly context: WorkContext;
  /** null: the transaction has ended. */
  connection: SqliteConnection | null;
}

/**
 * Makes Drizzle's database for a SQLite service: `drizzleDatabase(service, (driver) => drizzle(...driver, { schema }))`.
 * The proxy driver is not told to which transaction a statement belongs, so `make` is called again for each one.
 *
 * @throws NemconError INVALID_REQUEST
 */
export function drizzleDatabase<Db extends DrizzleDatabase>(service: Service, make: (driver: ProxyDriver) => Db): Db {
  const [lender, storage] = [lenderOf(service), new AsyncLocalStorage<OpenTransaction>()];
  checkFunction(make, "The function that creates Drizzle's database");
  // SQLite's drivers have one connection, so code may use the database itself within its transaction's function.
  const enclosing = (): SqliteConnection | null => {
    const open = storage.getStore();
    return open !== undefined && open.context === currentContext() ? open.connection : null;
  };
  const transaction = async (...given: never[]): Promise<unknown> => {
    if (enclosing() !== null) throw nested();
    const connection = await lender();
    const open: OpenTransaction = { context: currentContext(), connection };
    try {
      return await storage.run(open, () => make(proxyDriverOf(lender, () => open.connection)).transaction(...given));
    } finally {
      open.connection = null;
      connection.release();
    }
  };
  return Object.assign(make(proxyDriverOf(lender, enclosing)), { transaction });
}

/** @param enclosing gives the connection of the open transaction; null: there is none */
function proxyDriverOf(lender: SqliteLender, enclosing: () => SqliteConnection | null): ProxyDriver {
  const query: ProxyQuery = async (sql, parameters, method) => {
    const values = withIntegers(parameters);
    const result = await (enclosing()?.run(sql, values) ?? runAlone(lender, sql, values));
    const header = method === "run" && { changes: result.changes, lastInsertRowid: Number(result.lastInsertRowid) };
    return { ...proxyRows(rowsOf(result), method), ...header };
  };
  const batch: ProxyBatch = async (queries) => {
    if (enclosing() !== null) throw nested();
    const connection = await lender();
    const [inBatch] = proxyDriverOf(lender, () => connection);
    try {
      await connection.run("BEGIN");
      const results = [];
      for (const { sql, params, method } of queries) results.push(await inBatch(sql, params, method));
      await connection.run("COMMIT");
      return results;
    } catch (thrown) {
      await connection.run("ROLLBACK");
      throw thrown;
    } finally {
      connection.release();
    }
  };
  return [query, batch];
}

/** Against its own types, Drizzle takes only undefined for "no row". */
function proxyRows(rows: Value[][], method: string): { rows: unknown[] } {
  return { rows: method === "get" ? (rows[0] as Value[]) : rows };
}

function nested(): Error {
  return invalid("SQLite can't start a transaction within a transaction. Call transaction() on the outer one.");
}
