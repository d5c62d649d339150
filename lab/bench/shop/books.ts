/** Compares the two databases with each other, and with what the buyers were told. */

import { setTimeout as pause } from "node:timers/promises";
import type { BenchDatabase } from "../databases/connections.ts";
import type { AnswerCounts } from "../load/turns.ts";

/** Without a key, so that an order that is booked twice shows. */
export const ENTRIES = "CREATE TABLE entry (transfer int NOT NULL, account int NOT NULL, cents int NOT NULL)";

export interface ShopBook {
  /** The order of each entry. */
  readonly orders: readonly number[];
  /** How many entries an order makes here. Default: one. */
  readonly entries?: number;
  /** How many accounts differ from the sum of their entries. */
  readonly wrongBalances: number;
}

const PREPARED = "SELECT count(*) FROM pg_prepared_xacts WHERE database = current_database()";
const WRONG_BALANCES = `SELECT count(*) FROM account
  LEFT JOIN (SELECT account AS id, sum(cents) FROM entry GROUP BY account) AS entries USING (id)
  WHERE balance <> coalesce(sum, 0)`;
const SETTLED_WITHIN_MS = 60_000;
const POLL_MS = 50;

/** @returns the contradictions, as sentences */
export function bookViolations(books: readonly ShopBook[], { committed, unknown }: AnswerCounts): string[] {
  const { size: booked } = new Set(books.flatMap(({ orders }) => orders));
  const violations: string[] = [];
  if (booked < committed || booked > committed + unknown)
    violations.push(`${committed} orders committed and ${unknown} are unknown, but ${booked} are booked`);
  for (const { orders, entries = 1, wrongBalances } of books) {
    const { size } = new Set(orders);
    if (size < booked) violations.push(`${booked - size} orders are in only one database`);
    const counts = Array.from(Map.groupBy(orders, (order) => order).values(), ({ length }) => length);
    const repeats = counts.reduce((sum, count) => sum + Math.max(0, count - entries), 0);
    const incomplete = counts.filter((count) => count < entries).length;
    if (repeats > 0) violations.push(`${repeats} entries repeat an order`);
    if (incomplete > 0) violations.push(`${incomplete} orders lack the entry of a call`);
    if (wrongBalances > 0) violations.push(`${wrongBalances} balances differ from their entries`);
  }
  return violations;
}

/**
 * Waits until every order is decided, checks the books, and empties them for the next measurement.
 *
 * @param calls how often an order has called the service of the second database
 */
export async function closeBooks(
  databases: readonly BenchDatabase[],
  answers: AnswerCounts,
  calls = 1,
): Promise<string[]> {
  const deadlineMs = performance.now() + SETTLED_WITHIN_MS;
  for (const database of databases)
    while ((await database.number(PREPARED)) > 0) {
      if (performance.now() > deadlineMs) return ["transactions are still prepared a minute after the last answer"];
      await pause(POLL_MS);
    }
  const books = await Promise.all(databases.map(takeBook));
  return bookViolations(
    books.map((book, at) => ({ ...book, entries: at === 0 ? 1 : calls })),
    answers,
  );
}

async function takeBook(database: BenchDatabase): Promise<ShopBook> {
  const wrongBalances = await database.number(WRONG_BALANCES);
  const entries = await database.rows<{ transfer: number }>("DELETE FROM entry RETURNING transfer");
  await database.rows("UPDATE account SET balance = 0 WHERE balance <> 0");
  return { orders: entries.map(({ transfer }) => transfer), wrongBalances };
}
