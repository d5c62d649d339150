/** Knex over better-sqlite3. Its pool lends the real connections as before, and each of them takes turns. */

import type { SqliteDatabase } from "../../packages/better-sqlite3.ts";
import { sqliteDialectOf, type KnexClient, type KnexSqliteDialect } from "../../packages/knex.ts";
import { suspendWatch } from "../plain-transactions.ts";
import { ofKnex } from "../pools/knex.ts";
import type { FoundPool } from "../pools/ports.ts";
import { OWN_CONNECTION, ownCall, type QueryConnection } from "./driver.ts";
import { OwnConnection } from "./own-connection.ts";

const PATCHED = Symbol.for("nemcon.sqlite.patched");
/** After this time a waiting write lets the pool's only connection serve other requests between its attempts. */
const LEND_AFTER_MS = 10;

/** @throws NemconError INVALID_REQUEST */
export function ofKnexSqlite(client: KnexClient): FoundPool {
  sendByQuery(sqliteDialectOf(client));
  /** The connections whose borrower has sent nothing yet, and so has set nothing that others must not meet. */
  const unused = new WeakSet<object>();

  const lendDuring = async (connection: object, pause: Promise<void>): Promise<void> => {
    const resumeWatch = suspendWatch(connection);
    pool.give(connection, false);
    await pause;
    const again = await pool.take();
    unused.delete(again);
    if (again === connection) return resumeWatch();
    pool.give(again, false);
    throw new TypeError("The database connection is not open");
  };

  const queryOn = (own: OwnConnection): QueryConnection["query"] => {
    const connection = own.database;
    return async (text, values, safeIntegers = own.hasSafeIntegers) => {
      const call = ownCall(connection, text, [values], safeIntegers);
      const isFirst = unused.delete(connection);
      if (!isFirst || pool.size() > 1) return own.run(call);
      for (const startMs = performance.now(); ;) {
        const result = own.attempt(call, startMs);
        if (result !== null) return result;
        const pause = own.pause(startMs);
        await (performance.now() - startMs < LEND_AFTER_MS ? pause : lendDuring(connection, pause));
      }
    };
  };

  const pool = ofKnex(client, (connection) => {
    unused.add(connection);
    if (OWN_CONNECTION in connection) return connection;
    const own = new OwnConnection(connection as SqliteDatabase);
    return Object.assign(connection, { [OWN_CONNECTION]: own, query: queryOn(own) });
  });
  return pool;
}

/** Knex makes a client for each transaction from the dialect's prototype, so only the connection shows what is enlisted. */
function sendByQuery(dialect: KnexSqliteDialect): void {
  if (Object.hasOwn(dialect, PATCHED)) return;
  Object.defineProperty(dialect, PATCHED, { value: true });
  const { _query: original } = dialect;
  dialect._query = async function (connection, query) {
    if (!query.sql || !connection || !(OWN_CONNECTION in connection)) return original.call(this, connection, query);
    const values = this._formatBindings(query.bindings);
    const response = await (connection as QueryConnection).query(query.sql, values, query.options?.safeIntegers);
    query.response = response;
    if (!Array.isArray(response)) query.context = { lastID: response.lastInsertRowid, changes: response.changes };
    return query;
  };
}
