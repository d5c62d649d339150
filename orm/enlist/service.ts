/** The ways into a scope: a request, `join` and `transact`. */

import type { Transacted, Transaction, TransactOptions } from "../../client/index.ts";
import { checkFunction } from "../../runtime/errors/index.ts";
import { ticketIn, type TicketHeader } from "../join.ts";
import { afterDecision, type AfterDecision } from "./after-decision.ts";
import { watchClientTransact } from "./client-transact.ts";
import { awaitedWithin, currentContext, currentScope, outside, unjoined } from "./context.ts";
import { decisionAtCoordinator } from "./decision.ts";
import { middlewareOf, type ServiceMiddleware } from "./middleware.ts";
import { invalid } from "./options.ts";
import type { EnlistedPool } from "./scope-ports.ts";
import { RunningScope } from "./scope.ts";
import { drain } from "./waiting-work.ts";

export interface EnlistedService {
  /** Joins each request that has a ticket. It comes first, in `node:http`, Express, NestJS, Fastify, Koa or Hono. */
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

/** What `enlist` returns. Programs may implement `EnlistedService` themselves, so further members belong here. */
export interface FullService extends EnlistedService {
  /**
   * Runs `work` once, outside the running transaction, when this service's database has applied the decision. It also
   * runs after an abort, and at once if there is no transaction. Its error becomes a warning.
   */
  readonly afterDecision: (work: AfterDecision) => void;
  /** The id of the running transaction, which differs for each attempt; null: there is none. */
  readonly transactionId: () => string | null;
  /** Rolls the running request back when it ends, whatever it answers. Without a transaction it does nothing. */
  readonly setRollbackOnly: () => void;
  /** For a graceful shutdown: resolves when no work waits for a decision. Closing the pool waits for that too. */
  readonly drain: () => Promise<void>;
}

export function serviceOf(pool: EnlistedPool): FullService {
  watchClientTransact();
  return {
    middleware: middlewareOf(pool),
    join: (header, work) => join(pool, header, work),
    transact: (work, options) => transact(pool, work, options),
    bind: (job) => {
      const context = currentContext();
      return (...given) => awaitedWithin(context, () => job(...given));
    },
    outside: unjoined,
    afterDecision: (work) => afterDecision(pool, work),
    transactionId: () => currentScope()?.transactionId ?? null,
    setRollbackOnly: () => currentScope()?.setRollbackOnly(),
    drain: () => drain(pool),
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
  // An attempt must learn of its abort when the next one begins, which may need a lock that the former still holds.
  let latest = Promise.withResolvers<"retried" | Transacted<T> | null>();
  const attempt = (transaction: Transaction): Promise<T> => {
    latest.resolve("retried");
    latest = Promise.withResolvers();
    const { promise: ending } = latest;
    const hasCommitted = async (): Promise<boolean> => {
      const ended = await ending;
      if (ended === "retried") return false;
      if (ended === null || ended.kind === "unknown") return decisionAtCoordinator(client, transaction.id);
      return ended.kind === "committed" && ended.transaction === transaction.id;
    };
    const scope = new RunningScope(pool, { transaction, timeoutMs: options?.timeoutMs, hasCommitted });
    return scope.run(() => work(transaction));
  };
  let outcome: Transacted<T> | null = null;
  try {
    outcome = await outside(() => client.transact(attempt, options));
    return outcome;
  } finally {
    latest.resolve(outcome);
  }
}
