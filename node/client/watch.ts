/** Merges the changes of state from several coordinators into one iterator. */

import type { TransactionStatus } from "../../runtime/api/index.ts";
import type { Coordinators } from "./connection/coordinators.ts";
import type { Deadline } from "./deadline.ts";

type Changes = AsyncIterator<TransactionStatus, unknown>;

interface Told {
  readonly from: Changes;
  readonly result: IteratorResult<TransactionStatus, unknown>;
}

/** @param deadline the limit for connecting; its signal ends the iteration, with the signal's reason */
export async function* watch(
  coordinators: Coordinators,
  transaction: string,
  deadline: Deadline,
): AsyncGenerator<TransactionStatus, void, undefined> {
  const over = new AbortController();
  const signal = deadline.signal === null ? over.signal : AbortSignal.any([over.signal, deadline.signal]);
  const all = await Promise.all(
    coordinators.mayKnow(transaction).map(({ endpoint }) => deadline.race(endpoint.connected(), endpoint.address)),
  );
  const caller = { leftMs: Number.POSITIVE_INFINITY, signal };
  const next = new Map<Changes, Promise<Told>>();
  const ask = (from: Changes): void => {
    const told = from.next().then((result) => ({ from, result }));
    // When the caller leaves the loop, answers of other coordinators may still arrive; their errors are ignored.
    told.catch(() => undefined);
    next.set(from, told);
  };
  try {
    for (const transactions of all) ask(transactions.watch(caller, transaction)[Symbol.asyncIterator]());
    for (;;) {
      const { from, result } = await Promise.race(next.values());
      if (result.done === true) return;
      ask(from);
      yield result.value;
    }
  } finally {
    over.abort();
  }
}
