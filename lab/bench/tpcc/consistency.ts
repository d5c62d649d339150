/** Judges the databases by TPC-C's twelve consistency conditions, by their stock, and by what terminals were told. */

import type { TpccScale } from "./scale.ts";
import { TORN, type TpccRows, type TpccVisit } from "./transactions.ts";

/** What the terminals were told since the databases were filled. */
export type TpccTold = Record<"orders" | "payments" | "deliveries" | "torn" | "unknown", number>;

export const nothingTold = (): TpccTold => ({ orders: 0, payments: 0, deliveries: 0, torn: 0, unknown: 0 });

export function noteCommit(told: TpccTold, visits: readonly TpccVisit[], result: string): void {
  const kind = visits.at(-1)?.kind;
  if (kind === "new-order") told.orders += 1;
  if (kind === "payment") told.payments += 1;
  if (kind === "delivery") told.deliveries += Number(result);
  if (result === TORN) told.torn += 1;
}

/** Each query gives the columns of a key, and then a number. A condition holds if the numbers of each key add up to 0. */
function conditionsOf({ delivered, customers }: TpccScale): Record<string, readonly string[]> {
  const per = (key: string, value: string, rows: string): string =>
    `SELECT ${key}, ${value} FROM ${rows} GROUP BY ${key}`;
  const warehouses = "SELECT w, -ytd FROM warehouse";
  const lastOrders = "SELECT w, d, 1 - next_order FROM district";
  const billed = per(
    "w, d, c",
    "-sum(amount)",
    "orders JOIN order_line USING (w, d, o) WHERE delivered_at IS NOT NULL",
  );
  return {
    "1": [warehouses, per("w", "sum(ytd)", "district")],
    "2 (orders)": [lastOrders, per("w, d", "max(o)", "orders")],
    "2 (new orders)": [
      `${lastOrders} WHERE (w, d) IN (SELECT w, d FROM new_order)`,
      per("w, d", "max(o)", "new_order"),
    ],
    "3": [per("w, d", "max(o) - min(o) + 1 - count(*)", "new_order")],
    "4": [per("w, d", "-sum(line_count)", "orders"), per("w, d", "count(*)", "order_line")],
    "5": ["SELECT w, d, o, -1 FROM orders WHERE carrier IS NULL", "SELECT w, d, o, 1 FROM new_order"],
    "6": ["SELECT w, d, o, -line_count FROM orders", per("w, d, o", "count(*)", "order_line")],
    "7": [
      "SELECT w, d, o, -line_count FROM orders WHERE carrier IS NULL",
      per("w, d, o", "count(*)", "order_line WHERE delivered_at IS NULL"),
    ],
    "8": [warehouses, per("w", "sum(amount)", "history")],
    "9": ["SELECT w, d, -ytd FROM district", per("w, d", "sum(amount)", "history")],
    "10": [billed, "SELECT w, d, c, balance FROM customer", "SELECT customer_w, customer_d, c, amount FROM history"],
    // TPC-C's own form holds only before the first Delivery, so the deliveries are added.
    "11": [
      per("w, d", `${delivered} - count(*)`, "orders"),
      per("w, d", "count(*)", "new_order"),
      per("w, d", "sum(deliveries)", "customer"),
    ],
    "12": [billed, "SELECT w, d, c, balance + ytd FROM customer"],
    stock: [
      "SELECT w, item, -ytd FROM stock WHERE ytd <> 0",
      per("supplier, item", "sum(quantity)", `order_line WHERE o > ${customers}`),
    ],
  };
}

const STORED = [
  ["orders", "SELECT count(*) FROM orders WHERE entered_at > 0"],
  ["payments", "SELECT count(*) FROM history WHERE paid_at > 0"],
  ["deliveries", "SELECT sum(deliveries) FROM customer"],
] as const;

/** @param read returns the rows of all sites */
export async function inconsistencies(
  read: (sql: string) => Promise<TpccRows>,
  scale: TpccScale,
  told: TpccTold,
): Promise<string[]> {
  const found: string[] = [];
  for (const [name, queries] of Object.entries(conditionsOf(scale))) {
    const sums = new Map<string, number>();
    for (const sql of queries)
      for (const row of await read(sql)) {
        const key = row.slice(0, -1).join("/");
        sums.set(key, (sums.get(key) ?? 0) + Number(row.at(-1)));
      }
    const broken = sums.entries().find(([, sum]) => sum !== 0);
    if (broken !== undefined) found.push(`condition ${name} is off by ${broken[1]} at ${broken[0]}`);
  }
  for (const [what, sql] of STORED) {
    const stored = (await read(sql)).reduce((sum, [count]) => sum + Number(count), 0);
    if (stored !== told[what])
      found.push(
        `${what}: ${told[what]} were acknowledged and ${stored} are stored, with ${told.unknown} unknown outcomes`,
      );
  }
  if (told.torn > 0) found.push(`${told.torn} orders were read with lines that contradict them`);
  return found;
}
