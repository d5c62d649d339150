/** The ways into a scope: a request, `join` and `transact`. */

import type { Transacted, Transaction, TransactOptions } from "../../client/index.ts";
import { checkFunction } from "../../runtime/errors/index.ts";
import { ticketIn, type TicketHeader } from "../join.ts";
import { awaitedWithin, currentContext, currentScope, outside } from "./context.ts";
import { middlewareOf, type ServiceMiddleware } from "./middleware.ts";
import { invalid } from "./options.ts";
import type { EnlistedPool } from "./scope-ports.ts";
import { RunningScope } from "./scope.ts";

export interface EnlistedService {
  /** Joins each request that has a ticket. It comes first, in `node:http`, Express, NestJS, Fastify or Hono. */
  readonly middleware: ServiceMiddleware;
  /**
   * Runs `work` as a part of the transaction that gave the ticket, or as it is if there is no ticket.
   *
   * @returns what `work` returns, once its statements are prepared
   * @throws what `work` throws; NemconError TICKET_REFUSED; the cause if a statement can't join
   */
  readonly join: <T>(ticket: TicketHeader, work: () => T | PromiseLike<T>) => Promise<T>;
  /** As `client.transact`, with the pool's statements and the calls to `services` in the transaction. */
  readonly transact: <T>(
    work: (transaction: Transaction) => T | PromiseLike<T>,
    options?: TransactOptions,
  ) => Promise<Transacted<T>>;
  /** Ties a job to the running request, for a queue that calls it in another context. It also awaits a lazy query there. */
  readonly bind: <Given extends unknown[], T>(
    job: (...given: Given) => T | PromiseLike<T>,
  ) => (...given: Given) => Promise<T>;
  /** Runs `work`, and the timers that it starts, outside any transaction: its statements commit by themselves. */
  readonly outside: <T>(work: () => T | PromiseLike<T>) => Promise<T>;
}

export function serviceOf(pool: EnlistedPool): EnlistedService {
  return {
    middleware: middlewareOf(pool),
    join: (header, work) => join(pool, header, work),
    transact: (work, options) => transact(pool, work, options),
    bind: (job) => {
      const context = currentContext();
      return (...given) => awaitedWithin(context, () => job(...given));
    },
    outside: (work) => awaitedWithin({ kind: "unjoined", isOver: false }, work),
  };
}

async function join<T>(pool: EnlistedPool, header: TicketHeader, work: () => T | PromiseLike<T>): Promise<T> {
  checkFunction(work, "The work of a transaction");
  const ticket = ticketIn(header, pool.options.required ?? false);
  if (ticket === null) {
    const context = { kind: "unjoined" as const, isOver: false };
    return awaitedWithin(context, work).finally(() => (context.isOver = true));
  }
  const outer = currentScope();
  if (outer?.ticket !== ticket || outer.isClosed) return new RunningScope(pool, { ticket }).run(work);
  return awaitedWithin(outer, work).catch((thrown: unknown) => Promise.reject(outer.fail(thrown)));
}

async function transact<T>(
  pool: EnlistedPool,
  work: (transaction: Transaction) => T | PromiseLike<T>,
  options: TransactOptions | undefined,
): Promise<Transacted<T>> {
  checkFunction(work, "The transaction's callback");
  const { client, participant } = pool.options;
  if (client === undefined || participant === undefined)
    throw invalid('transact needs two options: enlist(pool, { client: connect(), participant: "name" }).');
  const outer = currentScope();
  if (outer?.isClosed === false)
    throw outer.refuse(
      "transact is refused within a transaction, since it would commit alone. Call its work directly.",
    );
  await outer?.afterCommit();
  const outcome: Promise<Transacted<T>> = outside(() =>
    client.transact((transaction) => {
      const hasCommitted = (): Promise<boolean> =>
        outcome.then((ended) => ended.kind === "committed" && ended.transaction === transaction.id);
      return new RunningScope(pool, { transaction, hasCommitted }).run(() => work(transaction));
    }, options),
  );
  return outcome;
}
