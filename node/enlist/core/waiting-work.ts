/** Keeps track of each pool's work that waits for a decision, so that a graceful shutdown can wait for it. */

import { setImmediate as nextTurn } from "node:timers/promises";

import type { EnlistedPool } from "./scope-ports.ts";

const waiting = new WeakMap<EnlistedPool, Set<Promise<unknown>>>();

/** @returns the same promise */
export function delayShutdown<T>(pool: EnlistedPool, work: Promise<T>): Promise<T> {
  const all = waiting.get(pool) ?? new Set();
  waiting.set(pool, all.add(work));
  const remove = (): boolean => all.delete(work);
  work.then(remove, remove);
  return work;
}

/** @returns what lets the shutdown go on */
export function holdShutdown(pool: EnlistedPool): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  void delayShutdown(pool, promise);
  return resolve;
}

export function hasWaitingWork(pool: EnlistedPool): boolean {
  return (waiting.get(pool)?.size ?? 0) > 0;
}

export async function drain(pool: EnlistedPool): Promise<void> {
  while (hasWaitingWork(pool)) {
    await Promise.allSettled(waiting.get(pool) ?? new Set<Promise<unknown>>());
    // A turn of the event loop lets the work send its next statement.
    await nextTurn();
  }
}
