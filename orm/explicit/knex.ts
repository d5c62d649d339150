/** Knex, with the client `pg`. */

import { propertyOf, type EndingGuard, type OrmMethod } from "../endings.ts";
import {
  joinThrough,
  type Orm,
  type OrmWork,
  type RowsResult,
  type TicketHeader,
  type WithTicketOptions,
} from "../join.ts";

interface KnexTransaction {
  raw(sql: string, bindings: string[]): PromiseLike<unknown>;
  raw(sql: string): PromiseLike<unknown>;
}

interface Knex<Db, Options> {
  transaction(body: (db: Db) => Promise<unknown>, options?: Options): PromiseLike<unknown>;
}

/**
 * Runs `work` in `knex.transaction`, as a part of the transaction that gave the ticket.
 *
 * @param options also those of `transaction`
 * @returns what `work` returns @throws what `work` or Knex throws; NemconError TICKET_REFUSED
 */
export function joinKnex<Db extends KnexTransaction, Options, T>(
  knex: Knex<Db, Options>,
  ticket: TicketHeader,
  work: OrmWork<Db, T>,
  options?: WithTicketOptions<Options>,
): Promise<T> {
  const orm: Orm<Db, Options> = {
    transaction: (body, own) => knex.transaction(body, own),
    rows: async (db, sql, value) => {
      const result = await db.raw(sql.replace("$1", "?"), [value]);
      // The option postProcessResponse often returns the rows themselves.
      return Array.isArray(result) ? result : (result as RowsResult).rows;
    },
    execute: (db, sql) => db.raw(sql),
    guarded,
  };
  return joinThrough(orm, ticket, work, options);
}

/** Knex tells of a query before it sends it, also in nested transactions, and fails it if a listener throws. */
function guarded<Db>(db: Db, guard: EndingGuard): Db {
  (propertyOf(db, "on") as OrmMethod | undefined)?.call(db, "query", (query: unknown) => {
    // The statement of rollback() has no method. After it Knex refuses further queries, and gives the connection back.
    const refusal = propertyOf(query, "method") === undefined ? null : guard.check(query);
    if (refusal !== null) throw refusal;
  });
  return db;
}
