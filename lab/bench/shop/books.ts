/** Compares the two databases with each other, and with what the buyers were told. */

import { setTimeout as pause } from "node:timers/promises";
import type { BenchDatabase } from "../databases/connection.ts";
import type { BenchAnswer } from "../harness/tally.ts";

type OrderCounts = Readonly<Record<BenchAnswer["kind"], number>>;

export interface ShopBook {
  /** The order of each entry. */
  readonly orders: readonly number[];
  /** How many entries an order makes here. Default: one. */
  readonly entries?: number;
  /** How many accounts differ from the sum of their entries. */
  readonly wrongBalances: number;
}

const WRONG_BALANCES = `SELECT count(*) FROM account
  LEFT JOIN (SELECT account AS id, sum(cents) AS total FROM entry GROUP BY account) AS entries USING (id)
  WHERE balance <> coalesce(total, 0)`;
const SETTLED_WITHIN_MS = 30_000;
const POLL_MS = 50;

/** @returns the contradictions, as sentences */
export function bookViolations(books: readonly ShopBook[], { committed, unknown }: OrderCounts): string[] {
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
    if (incomplete > 0) violations.push(`${incomplete} orders lack an entry`);
    if (wrongBalances > 0) violations.push(`${wrongBalances} balances differ from their entries`);
  }
  return violations;
}

/** Waits until every order is decided and applied, checks the books, and empties them for the next measurement. */
export async function closeBooks(
  databases: readonly BenchDatabase[],
  told: OrderCounts,
  entries: number,
): Promise<string[]> {
  for (const endMs = performance.now() + SETTLED_WITHIN_MS; ; await pause(POLL_MS)) {
    const prepared = await Promise.all(databases.map((database) => database.countPrepared()));
    const books = await Promise.all(databases.map((database) => readBook(database, entries)));
    if (prepared.some((count) => count > 0)) {
      if (performance.now() > endMs) return ["transactions are still prepared long after the last answer"];
      continue;
    }
    const violations = bookViolations(books, told);
    // SQLite shows no prepared work, and a consumer commits after its handler has returned.
    if (violations.length > 0 && performance.now() < endMs) continue;
    for (const database of databases)
      await database.commit([
        { sql: "DELETE FROM entry" },
        { sql: "UPDATE account SET balance = 0 WHERE balance <> 0" },
      ]);
    return violations;
  }
}

async function readBook(database: BenchDatabase, entries: number): Promise<ShopBook> {
  const [wrongBalances] = (await database.rows(WRONG_BALANCES)).flat();
  const orders = (await database.rows("SELECT transfer FROM entry")).flat().map(Number);
  return { orders, entries, wrongBalances: Number(wrongBalances) };
}
