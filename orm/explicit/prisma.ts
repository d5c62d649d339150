/** Prisma, with a driver adapter for PostgreSQL. */

import { nesting, type EndingGuard, type OrmMethod } from "../endings.ts";
import { joinThrough, type Orm, type OrmWork, type TicketHeader, type WithTicketOptions } from "../join.ts";

interface PrismaTransaction {
  $queryRawUnsafe(sql: string, ...values: string[]): PromiseLike<unknown>;
  $executeRawUnsafe(sql: string): PromiseLike<unknown>;
}

interface PrismaClient<Db, Options> {
  $transaction(body: (db: Db) => Promise<unknown>, options?: Options): PromiseLike<unknown>;
}

/**
 * Runs `work` in `prisma.$transaction`, as a part of the transaction that gave the ticket.
 *
 * @param options also those of `$transaction`
 * @returns what `work` returns @throws what `work` or Prisma throws; NemconError TICKET_REFUSED
 */
export function joinPrisma<Db extends PrismaTransaction, Options, T>(
  prisma: PrismaClient<Db, Options>,
  ticket: TicketHeader,
  work: OrmWork<Db, T>,
  options?: WithTicketOptions<Options>,
): Promise<T> {
  const orm: Orm<Db, Options> = {
    transaction: (body, own) => prisma.$transaction(body, own),
    rows: (db, sql, value) => db.$queryRawUnsafe(sql, value),
    execute: (db, sql) => db.$executeRawUnsafe(sql),
    guarded,
  };
  return joinThrough(orm, ticket, work, options);
}

/** Prisma's transaction is a proxy of the whole client, so a method that is replaced there would be replaced for all. */
function guarded<Db extends object>(db: Db, guard: EndingGuard): Db {
  return new Proxy(db, {
    get: (target, name) => {
      const value: unknown = Reflect.get(target, name);
      if (typeof value !== "function" || typeof name !== "string") return value;
      if (name === "$transaction") return nesting(value as OrmMethod, (inner) => guarded(inner as object, guard));
      return /^\$(execute|query)Raw/.test(name) ? guard.checking(value as OrmMethod) : value;
    },
  });
}
