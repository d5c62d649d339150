/** Knex over better-sqlite3. Its pool lends the real connections as before, and each of them takes turns. */

import type { SqliteDatabase } from "../../packages/better-sqlite3.ts";
import { sqliteDialectOf, type KnexClient, type KnexPool, type KnexSqliteDialect } from "../../packages/knex.ts";
import { ofKnex } from "../pools/knex.ts";
import type { Lending } from "../pools/lending.ts";
import type { FoundPool } from "../pools/ports.ts";
import { OWN_CONNECTION, ownCall, type QueryConnection } from "../../routes/sqlite/driver.ts";
import { OwnConnection } from "../../routes/sqlite/own-connection.ts";

const PATCHED = Symbol.for("nemcon.sqlite.patched");

/** @throws NemconError INVALID_REQUEST */
export function ofKnexSqlite(client: KnexClient): FoundPool {
  sendByQuery(sqliteDialectOf(client));
  return ofKnex(client, takeTurns);
}

type Adopted = QueryConnection & { readonly [OWN_CONNECTION]: OwnConnection };

/**
 * A write keeps its connection while it waits for its turn, so the pool's queue keeps writes in their order. The pool has
 * only one connection by default. So that reads go on meanwhile, a borrower joins that queue only when it has to write.
 */
function takeTurns(pool: KnexPool, lending: Lending): void {
  const acquire = pool.acquire.bind(pool);
  const release = pool.release.bind(pool);
  /** The wait in the pool's queue counts towards the busy timeout of a borrower's first statement. */
  const queuedMs = new WeakMap<object, number>();
  /** By stand-in: the real connection for which it has asked; null: it has only read. */
  const deferred = new WeakMap<object, Promise<Adopted> | null>();
  let latest: OwnConnection | undefined;

  const adopt = (connection: object): Adopted => {
    if (OWN_CONNECTION in connection) return connection as Adopted;
    const own = new OwnConnection(connection as SqliteDatabase, lending.delayShutdown);
    const query: QueryConnection["query"] = (text, values, safeIntegers = own.hasSafeIntegers) => {
      const startMs = performance.now() - (queuedMs.get(connection) ?? 0);
      queuedMs.delete(connection);
      return own.run(ownCall(connection, text, [values], safeIntegers), startMs);
    };
    return Object.assign(connection, { [OWN_CONNECTION]: own, query });
  };

  const take = async (): Promise<Adopted> => {
    const startMs = performance.now();
    const connection = adopt(await acquire().promise);
    queuedMs.set(connection, performance.now() - startMs);
    latest = connection[OWN_CONNECTION];
    return connection;
  };

  const defer = (own: OwnConnection): object => {
    const query: QueryConnection["query"] = async (text, values, safeIntegers = own.hasSafeIntegers) => {
      if (deferred.get(standIn) === null && own.isWaiting && own.isRead(text))
        return own.run(ownCall(standIn, text, [values], safeIntegers));
      const taking = deferred.get(standIn) ?? take();
      deferred.set(standIn, taking);
      return (await taking).query(text, values, safeIntegers);
    };
    const standIn: object = Object.assign(Object.create(own.database), { query });
    deferred.set(standIn, null);
    return standIn;
  };

  pool.acquire = () => ({ promise: latest?.isWaiting === true ? Promise.resolve(defer(latest)) : take() });
  pool.release = (connection) => {
    if (!deferred.has(connection)) return release(connection);
    deferred.get(connection)?.then(release, () => undefined);
    return deferred.delete(connection);
  };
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
