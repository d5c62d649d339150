/** Says for whom the running code works. */

import { AsyncLocalStorage } from "node:async_hooks";

import type { RequestOrigin } from "../../../runtime/base/values/index.ts";
import type { TransactionScope } from "./scope-ports.ts";

/** An HTTP request without a ticket, whose response names the last transaction that its code has begun. */
export interface ServedRequest {
  /** @returns null: the request has been answered */
  origin(): RequestOrigin | null;
  noteTransaction(transaction: string): void;
}

/** Work that is meant to commit by itself. Only the option `strict` tells it from work that has lost its request. */
export interface Unjoined {
  readonly kind: "unjoined";
  isOver: boolean;
  /** Only in a request without a ticket: the connections on which it has a transaction open. */
  readonly openTransactions?: Set<object>;
  readonly served?: ServedRequest | undefined;
  /** The scope that has started it, and may be waiting for it. */
  readonly parent?: WeakRef<TransactionScope> | undefined;
}

export type WorkContext = TransactionScope | Unjoined | undefined;

/** A bundler may put this module into a process several times, and all copies must see the same scopes. */
const KEY = Symbol.for("nemcon.context");
type Storage = AsyncLocalStorage<WorkContext>;
export const storage: Storage = ((globalThis as { [KEY]?: Storage })[KEY] ??= new AsyncLocalStorage());

export function currentContext(): WorkContext {
  return storage.getStore();
}

export function currentScope(): TransactionScope | undefined {
  const context = storage.getStore();
  return context?.kind === "scope" ? context : undefined;
}

/** As `currentScope`, but also within `service.outside`. */
export function enclosingScope(): TransactionScope | undefined {
  const context = storage.getStore();
  return context?.kind === "scope" ? context : context?.parent?.deref();
}

export function servedRequest(): ServedRequest | undefined {
  const context = storage.getStore();
  return context?.kind === "unjoined" ? context.served : undefined;
}

export function within<T>(context: WorkContext, work: () => T): T {
  return storage.run(context, work);
}

/** For nemcon's own work. Sockets and timers keep the context in which they were made, and outlive the request. */
export function withoutContext<T>(work: () => T): T {
  return storage.run(undefined, work);
}

/** For work that is meant to commit by itself, which the option `strict` allows. */
export function unjoined<T>(work: () => T | PromiseLike<T>): Promise<T> {
  const scope = enclosingScope();
  return awaitedWithin(
    { kind: "unjoined", isOver: false, parent: scope && new WeakRef(scope), served: servedRequest() },
    work,
  );
}

/** The queries of Prisma, Knex and Drizzle start only when they are awaited, so that happens within the context. */
export function awaitedWithin<T>(context: WorkContext, work: () => T | PromiseLike<T>): Promise<T> {
  return storage.run(context, awaitWork, work);
}

/** In an async stack trace, the frames beyond this function belong to another context. */
export async function awaitWork<T>(work: () => T | PromiseLike<T>): Promise<T> {
  return await work();
}
