/** The work of all cases but TPC-C: an order reads, updates and notes drawn accounts in each of two databases. */

import { SeededRandom } from "../../index.ts";
import type { BenchStatement, BenchDialect } from "../databases/connection.ts";
import type { CaseLoad } from "../harness/case.ts";
import type { StagePlan } from "../harness/stage.ts";

/** The two services, and their participants. */
export const SHOP_SERVICES = ["orders", "stock"] as const;
export type ShopServiceName = (typeof SHOP_SERVICES)[number];

export interface OrderPart {
  /** Of the order. */
  readonly number: number;
  readonly accounts: readonly number[];
  readonly cents: number;
}

export type ShopOrder = readonly [orders: OrderPart, stock: OrderPart];

/** The library's default. */
export const TIMEOUT_MS = 10_000;
/** What grows in an order of ten times the size. */
export const TEN_ROWS = "ten rows in each database";

/** Without a key, so that an order that is booked twice shows. */
export const ENTRIES = "CREATE TABLE entry (transfer int NOT NULL, account int NOT NULL, cents int NOT NULL)";

/** PostgreSQL's pages have room, as in any table that is updated often. */
export function accountsSchema(rows: number, kind: BenchDialect = "postgres"): string[] {
  const table = "CREATE TABLE account (id integer PRIMARY KEY, balance bigint NOT NULL)";
  const filling = `INSERT INTO account VALUES ${Array.from({ length: rows + 1 }, (_, id) => `(${id}, 0)`).join()}`;
  return kind === "postgres"
    ? [`${table} WITH (fillfactor = 80)`, filling, "VACUUM ANALYZE account"]
    : [table, filling];
}

const TEXTS = {
  postgres: [
    "SELECT balance FROM account WHERE id = $1",
    "UPDATE account SET balance = balance + $1 WHERE id = $2",
    "INSERT INTO entry VALUES ($1, $2, $3)",
  ],
  other: [
    "SELECT balance FROM account WHERE id = ?",
    "UPDATE account SET balance = balance + ? WHERE id = ?",
    "INSERT INTO entry VALUES (?, ?, ?)",
  ],
} as const;

export function statementsOf(
  { number, accounts, cents }: OrderPart,
  kind: BenchDialect = "postgres",
): Required<BenchStatement>[] {
  const [read, add, note] = TEXTS[kind === "postgres" ? kind : "other"];
  return accounts.flatMap((account) => [
    { sql: read, parameters: [account] },
    { sql: add, parameters: [cents, account] },
    { sql: note, parameters: [number, account, cents] },
  ]);
}

/** @returns what draws the next order. Its accounts ascend, so that orders don't deadlock. A hot row is in the stock. */
export function orderDraws({ records, seed }: StagePlan["workload"]): (load: CaseLoad) => ShopOrder {
  const random = new SeededRandom(seed);
  let number = 0;
  const partOf = (cents: number, size: number, given: readonly number[]): OrderPart => {
    const accounts = new Set(given);
    while (accounts.size < size) accounts.add(random.between(1, records));
    return { number, accounts: [...accounts].toSorted((a, b) => a - b), cents };
  };
  return ({ size, isHot }) => {
    number += 1;
    return [partOf(-1, size, []), partOf(1, size, isHot ? [1] : [])];
  };
}
