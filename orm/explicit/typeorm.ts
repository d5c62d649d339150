/** TypeORM, with the type `postgres`. */

import { joinThrough, type Orm, type OrmWork, type TicketHeader, type WithTicketOptions } from "../join.ts";
import { queryRunnerOf } from "../packages/typeorm.ts";

interface EntityManager {
  query(sql: string, parameters?: string[]): PromiseLike<unknown>;
}

interface DataSource<Db, Level> {
  transaction(body: (db: Db) => Promise<unknown>): PromiseLike<unknown>;
  transaction(isolationLevel: Level, body: (db: Db) => Promise<unknown>): PromiseLike<unknown>;
}

interface TypeOrmOptions<Level> {
  readonly isolationLevel?: Level | undefined;
}

/**
 * Runs `work` in `dataSource.transaction`, as a part of the transaction that gave the ticket.
 *
 * @returns what `work` returns @throws what `work` or TypeORM throws; NemconError TICKET_REFUSED
 */
export function joinTypeOrm<Db extends EntityManager, Level, T>(
  dataSource: DataSource<Db, Level>,
  ticket: TicketHeader,
  work: OrmWork<Db, T>,
  options?: WithTicketOptions<TypeOrmOptions<Level>>,
): Promise<T> {
  const orm: Orm<Db, TypeOrmOptions<Level>> = {
    transaction: (body, { isolationLevel } = {}) =>
      isolationLevel === undefined ? dataSource.transaction(body) : dataSource.transaction(isolationLevel, body),
    rows: (db, sql, value) => db.query(sql, [value]),
    execute: (db, sql) => db.query(sql),
    guarded: (db, guard) => {
      guard.watch(queryRunnerOf(db) ?? db, "query");
      return db;
    },
  };
  return joinThrough(orm, ticket, work, options);
}
