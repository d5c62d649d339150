/**
 * Lists transactions in pages: open ones first, then finished ones, each newest first. A page's token names its last
 * transaction. So if one ends between two pages, no other is skipped; it may appear twice, first open and then
 * finished. Forgotten ones are skipped.
 */

import type { TransactionId } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Page, TransactionStatus } from "../../runtime/api/index.ts";

export interface Listing {
  readonly open: Iterable<TransactionId>;
  /**
   * Finished transactions older than `last`, newest first; null: from the newest on. Empty if `last` was forgotten,
   * since all older ones were too.
   */
  finished(last: TransactionId | null): Iterable<TransactionId>;
  statusOf(id: TransactionId): TransactionStatus | null;
}

type Part = "open" | "finished";

const TOKEN = /^(open|finished):(\S+)$/;

const states: Readonly<Record<TransactionStatus["state"], true>> = {
  active: true,
  preparing: true,
  committing: true,
  aborting: true,
  committed: true,
  aborted: true,
  "in-doubt": true,
  heuristic: true,
  forgotten: true,
};

/** @param state empty: all @throws NemconError INVALID_REQUEST */
export function checkState(state: string): void {
  if (state === "" || Object.hasOwn(states, state)) return;
  throw new NemconError(
    "INVALID_REQUEST",
    `There is no state "${state}"; the states are ${Object.keys(states).join(", ")}. Omit the state to list all transactions.`,
  );
}

/** @throws NemconError INVALID_REQUEST */
export function pageOf(listing: Listing, state: string, count: number, token: string): Page {
  checkState(state);
  const transactions: TransactionStatus[] = [];
  let next = "";
  for (const [part, id] of after(listing, token)) {
    const status = listing.statusOf(id);
    if (status === null || (state !== "" && !isIn(state, status))) continue;
    if (transactions.length === count) return { transactions, next };
    transactions.push(status);
    next = `${part}:${id}`;
  }
  return { transactions, next: "" };
}

/** Whether a transaction is listed for a state: callers who ask for heuristic or in-doubt transactions look for work that is left. */
export function isIn(state: string, { state: actual, settled, endedAt, detail }: TransactionStatus): boolean {
  // A coordinator does not vote, so it is seldom in doubt itself. It knows for what its transactions wait.
  const waits = endedAt === null && detail !== "" && actual !== "heuristic";
  return (actual === state && !settled) || (state === "in-doubt" && waits);
}

function* after(listing: Listing, token: string): Generator<readonly [Part, TransactionId]> {
  const [, part, last = ""] = token === "" ? [] : (TOKEN.exec(token) ?? refuse(token));
  if (part !== "finished")
    for (const id of [...listing.open].toSorted().toReversed()) if (last === "" || id < last) yield ["open", id];
  for (const id of listing.finished(part === "finished" ? last : null)) yield ["finished", id];
}

function refuse(token: string): never {
  throw new NemconError(
    "INVALID_REQUEST",
    `"${token}" is not a page token: pass the token of the previous page, or none for the first page.`,
  );
}
