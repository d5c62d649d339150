/** The ways into a scope: a request, `join` and `transact`. */

import type { MessageHandler, Transacted, Transaction, TransactOptions } from "../../client/index.ts";
import { checkFunction } from "../../../runtime/base/errors/index.ts";
import { idForLog } from "../warnings.ts";
import { ticketIn, type TicketHeader } from "../tickets.ts";
import { atomic, type AtomicOptions } from "../transactions/atomic.ts";
import { answerClientCalls } from "../transactions/client-calls.ts";
import { watchClientTransact } from "../core/client-transact.ts";
import { consume, type ServiceConsumeOptions } from "../transactions/consume.ts";
import { awaitedWithin, currentContext, currentScope, unjoined } from "../core/context.ts";
import { noteJoin } from "../core/read-only-call.ts";
import { afterDecision, afterOutcome, type AfterDecision } from "../effects/after-decision.ts";
import { keepingMarks } from "../effects/local-context.ts";
import { send, type ServiceSendOptions } from "../effects/send.ts";
import { gateMetrics } from "../gate/metrics.ts";
import { grpcInterceptorOf, type GrpcInterceptor } from "../requests/grpc-server.ts";
import { middlewareOf, type ServiceMiddleware } from "../requests/middleware.ts";
import { plainContext } from "../effects/plain-transactions.ts";
import type { EnlistedPool } from "../core/scope-ports.ts";
import { ticketOrigin } from "../scope/origins.ts";
import { RunningScope } from "../scope/scope.ts";
import { transact } from "../transactions/transact.ts";
import { drain } from "../core/waiting-work.ts";

/** What `enlist` returns. Later releases may add members, so a stub implements a `Pick` of it. */
export interface Service {
  /** Joins each request that has a ticket. It comes first, in `node:http`, Express, NestJS, Fastify, Koa or Hono. */
  readonly middleware: ServiceMiddleware;
  /**
   * Runs `work` as a part of the transaction that gave the ticket, or as it is if there is no ticket.
   *
   * @returns what `work` returns, once its statements are prepared
   * @throws what `work` throws; NemconError TICKET_REFUSED; the cause if a statement can't join
   */
  readonly join: <T>(ticket: TicketHeader, work: () => T | PromiseLike<T>) => Promise<T>;
  /**
   * As `client.transact`, with the pool's statements and the calls to `services` in the transaction. The work runs once,
   * unless the option `attempts` says that it can be repeated after a conflict.
   *
   * @throws NemconError OVERLOADED if the pool has no room for it in time
   * @example
   * ```ts
   * const outcome = await service.transact(async () => {
   *   await pool.query("INSERT INTO orders VALUES (7, 'lamp', 1)");
   *   const response = await fetch("http://127.0.0.1:3000/reserve/lamp/1", { method: "POST" });
   *   if (!response.ok) throw new Error("Sold out.");
   * });
   * ```
   */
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
  /**
   * Runs `work` once, outside the running transaction, when this service's database has applied the decision. It also
   * runs after an abort, and at once if there is no transaction. Its error becomes a warning.
   */
  readonly afterDecision: (work: AfterDecision) => void;
  /** The id of the running transaction, which differs for each attempt; null: there is none. */
  readonly transactionId: () => string | null;
  /** Rolls the running request back when it ends, whatever it answers. Without a transaction it does nothing. */
  readonly setRollbackOnly: () => void;
  /** For a graceful shutdown: resolves when no work waits for a decision or for its turn. Closing the pool waits for that too. */
  readonly drain: () => Promise<void>;
  /** The service's queue, waits and reruns, in Prometheus's text format (docs/use/calls.md#metrics). */
  readonly metrics: () => string;
  /**
   * Runs `work` in the running transaction, or else in a new one, to which the options apply. If `work` throws, that
   * transaction does not commit.
   *
   * @throws what `work` throws; TransactionAborted; NemconError DEADLINE_EXCEEDED if the outcome is unknown; as `transact`
   */
  readonly atomic: <T>(work: () => T | PromiseLike<T>, options?: AtomicOptions) => Promise<T>;
  /**
   * Sends a message, if the running transaction commits and the open local transaction does not roll back.
   *
   * @throws NemconError INVALID_REQUEST outside a transaction: see `atomic`
   */
  readonly send: (topic: string, body: unknown, options?: ServiceSendOptions) => Promise<void>;
  /**
   * As `client.consume`, with the pool's statements, `send` and the calls to `services` in each batch's transaction.
   *
   * @example
   * ```ts
   * await service.consume<{ id: number }>("placed", { at: "orders", as: "billing" }, async (messages) => {
   *   for (const { body } of messages) await pool.query("INSERT INTO invoices VALUES ($1)", [body.id]);
   * });
   * ```
   */
  readonly consume: <Body = unknown>(
    topic: string,
    options: ServiceConsumeOptions,
    handler: MessageHandler<Body>,
  ) => Promise<void>;
  /** Runs `work` outside the running transaction, once the surrounding work has committed; at once if there is none. */
  readonly afterCommit: (work: () => unknown) => void;
  /** Runs `work` after the decision, if the surrounding work was rolled back. Without a transaction it never runs. */
  readonly onAbort: (work: () => unknown) => void;
  /** Joins each gRPC call that has a ticket. It comes first in the option `interceptors` of a server of grpc-js. */
  readonly grpcInterceptor: GrpcInterceptor;
}

export function serviceOf(pool: EnlistedPool): Service {
  answerClientCalls();
  watchClientTransact();
  return {
    middleware: middlewareOf(pool),
    grpcInterceptor: grpcInterceptorOf(pool),
    join: (header, work) => join(pool, header, work),
    transact: (work, options) => transact(pool, work, options),
    bind: (job) => {
      const context = currentContext();
      return keepingMarks((...given) => awaitedWithin(context, () => job(...given)));
    },
    outside: unjoined,
    afterDecision: (work) => afterDecision(pool, work),
    afterCommit: (work) => afterOutcome(pool, "committed", work),
    onAbort: (work) => afterOutcome(pool, "aborted", work),
    atomic: (work, options) => atomic(pool, work, options),
    send: (topic, body, options) => send(pool, topic, body, options),
    consume: (topic, options, handler) => consume(pool, topic, options, handler),
    transactionId: () => idForLog(currentScope()?.transactionId),
    setRollbackOnly: () => currentScope()?.setRollbackOnly(),
    drain: () => drain(pool),
    metrics: () => gateMetrics(pool.gate),
  };
}

async function join<T>(pool: EnlistedPool, header: TicketHeader, work: () => T | PromiseLike<T>): Promise<T> {
  checkFunction(work, "The work of a transaction");
  const ticket = ticketIn(header, pool.options.plain === false);
  if (ticket === null) {
    const context = plainContext(pool.options);
    return awaitedWithin(context, work).finally(() => (context.isOver = true));
  }
  noteJoin();
  const outer = currentScope();
  if (outer?.ticket !== ticket || outer.isClosed) return new RunningScope(pool, ticketOrigin(ticket)).run(work);
  return awaitedWithin(outer, work).catch((thrown: unknown) => Promise.reject(outer.fail(thrown)));
}
