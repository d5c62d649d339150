/** Drizzle: on a service's own PostgreSQL, and through a SQLite participant. */

import { factsOf, sqlite } from "../../runtime/sql/index.ts";
import type { Parameters } from "../../runtime/values/index.ts";
import { checkBranch, noOwnTransaction, proxyRows, withBuffers, type OrmBranch, type ProxyQuery } from "../branch.ts";
import { nesting, propertyOf, type EndingGuard } from "../endings.ts";
import {
  joinThrough,
  type Orm,
  type OrmWork,
  type RowsResult,
  type TicketHeader,
  type WithTicketOptions,
} from "../join.ts";
import { boundQuery, clientOf } from "../packages/drizzle.ts";

interface DrizzleTransaction {
  execute(query: string): PromiseLike<unknown>;
}

interface Drizzle<Db, Options> {
  transaction(body: (db: Db) => Promise<unknown>, options?: Options): PromiseLike<unknown>;
}

/**
 * Runs `work` in `drizzle.transaction`, as a part of the transaction that gave the ticket.
 *
 * @param options also those of `transaction`
 * @returns what `work` returns @throws what `work` or Drizzle throws; NemconError TICKET_REFUSED
 */
export function joinDrizzle<Db extends DrizzleTransaction, Options, T>(
  drizzle: Drizzle<Db, Options>,
  ticket: TicketHeader,
  work: OrmWork<Db, T>,
  options?: WithTicketOptions<Options>,
): Promise<T> {
  const orm: Orm<Db, Options> = {
    transaction: (body, own) => drizzle.transaction(body, own),
    rows: async (db, sql, value) => {
      const result = await db.execute(boundQuery(sql, value) as never);
      // Postgres.js returns the rows themselves.
      return Array.isArray(result) ? result : (result as RowsResult).rows;
    },
    execute: (db, sql) => db.execute(sql),
    guarded,
  };
  return joinThrough(orm, ticket, work, options);
}

function guarded<Db>(db: Db, guard: EndingGuard): Db {
  const client = clientOf(db);
  if (propertyOf(client, "unsafe") === undefined) guard.watch(client, "query");
  else {
    // Postgres.js has another client for each nested transaction.
    guard.watch(client, "unsafe");
    guard.replace(db, "transaction", (open) => nesting(open, (inner) => guarded(inner, guard)));
  }
  return db;
}

/**
 * The first two arguments of `drizzle` from `drizzle-orm/sqlite-proxy`, for a SQLite participant:
 * `drizzle(...drizzleDriver(tx.on("pets")), { schema })`. They refuse `transaction` and `batch` with INVALID_REQUEST.
 * `drizzleDatabase` makes a database that follows each request, and has both.
 */
export function drizzleDriver(branch: OrmBranch): [query: ProxyQuery, batch: () => Promise<never>] {
  checkBranch(branch);
  const query: ProxyQuery = async (sql, parameters, method) => {
    if (factsOf(sql, sqlite).verb === "BEGIN") throw noOwnTransaction("Drizzle's transaction()");
    return proxyRows((await branch.sql(sql, parameters as Parameters)).rows.map(withBuffers), method);
  };
  return [query, () => Promise.reject(noOwnTransaction("Drizzle's batch()"))];
}
