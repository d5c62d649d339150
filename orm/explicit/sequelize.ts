/** Sequelize, with the dialect `postgres`. */

import { insertInSavepoints } from "../find-or-create.ts";
import { joinThrough, type Orm, type OrmWork, type TicketHeader, type WithTicketOptions } from "../join.ts";
import { connectionOf, isFinished, parentOf, WITHOUT_SEARCH_PATH } from "../packages/sequelize.ts";

/** With all of Sequelize's signatures, since the compiler pairs overloads from the last one. */
interface Sequelize<Db, Options> {
  transaction(options: Options, body: (transaction: Db) => Promise<unknown>): PromiseLike<unknown>;
  transaction(body: (transaction: Db) => Promise<unknown>): PromiseLike<unknown>;
  transaction(): PromiseLike<unknown>;
  query(sql: string, options: object): PromiseLike<unknown>;
}

/**
 * Runs `work` in `sequelize.transaction`, as a part of the transaction that gave the ticket. As always with Sequelize,
 * each query must be given the transaction.
 *
 * @param options also those of `transaction`
 * @returns what `work` returns @throws what `work` or Sequelize throws; NemconError TICKET_REFUSED
 */
export function joinSequelize<Db, Options, T>(
  sequelize: Sequelize<Db, Options>,
  ticket: TicketHeader,
  work: OrmWork<Db, T>,
  options?: WithTicketOptions<Options>,
): Promise<T> {
  const orm: Orm<Db, Options> = {
    transaction: (body, own) => (own === undefined ? sequelize.transaction(body) : sequelize.transaction(own, body)),
    // Sequelize prints statements by default, and with `logQueryParameters` it would print the ticket.
    rows: (transaction, sql, value) =>
      sequelize.query(sql, { ...WITHOUT_SEARCH_PATH, transaction, bind: [value], type: "SELECT", logging: false }),
    execute: (transaction, sql) => sequelize.query(sql, { ...WITHOUT_SEARCH_PATH, transaction }),
    guarded: (transaction, guard) => {
      // After its own rollback() Sequelize refuses further queries, and gives the connection back.
      guard.watch(connectionOf(transaction), "query", () => !isFinished(transaction));
      joined.add(transaction as object);
      insertInSavepoints(sequelize, isJoined);
      return transaction;
    },
  };
  return joinThrough(orm, ticket, work, options);
}

const joined = new WeakSet<object>();

function isJoined(transaction: unknown): boolean {
  return Boolean(transaction) && (joined.has(transaction as object) || isJoined(parentOf(transaction)));
}
