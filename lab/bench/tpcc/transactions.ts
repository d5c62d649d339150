/**
 * TPC-C's five transactions. A transaction is a list of visits, each to one warehouse, and the home warehouse comes last.
 * A visit yields its statements and receives their rows, so synchronous and asynchronous drivers run the same SQL.
 */

import assert from "node:assert/strict";
import { ADDRESS } from "./data.ts";
import { DISTRICTS, upTo } from "./scale.ts";

export interface TpccStatement {
  readonly sql: string;
  readonly values: readonly (string | number)[];
  readonly forUpdate: boolean;
}

export type TpccRows = readonly (readonly unknown[])[];
type Work<Value = string> = Generator<TpccStatement, Value, TpccRows>;

interface District {
  readonly w: number;
  readonly d: number;
}

interface Customer extends District {
  /** The customer's number, or a last name. */
  readonly who: number | string;
}

interface Line {
  readonly item: number;
  readonly supplier: number;
  readonly quantity: number;
}

export type TpccVisit = District &
  (
    | { readonly kind: "new-order"; readonly c: number; readonly lines: readonly Line[] }
    | { readonly kind: "remote-line"; readonly line: Line }
    | { readonly kind: "payment" | "remote-payment"; readonly customer: Customer; readonly amount: number }
    | { readonly kind: "order-status"; readonly who: Customer["who"] }
    | { readonly kind: "delivery"; readonly carrier: number }
    | { readonly kind: "stock-level"; readonly threshold: number }
  );

/** The error with which one New-Order in a hundred rolls back. */
export const INVALID_ITEM = "Item number is not valid";
/** The result of an Order-Status whose order and lines disagree. */
export const TORN = "torn";

const DISTRICT = "w = ? AND d = ?";
const CUSTOMER = `${DISTRICT} AND c = ?`;
const ORDER = `${DISTRICT} AND o = ?`;
const PLACE = ADDRESS.join(", ");
const NAME = "first_name, middle_name, last_name";

const run = (sql: string, ...values: TpccStatement["values"]): TpccStatement => ({ sql, values, forUpdate: false });
const lock = (sql: string, ...values: TpccStatement["values"]): TpccStatement => ({ sql, values, forUpdate: true });
const rowOf = (rows: TpccRows): readonly unknown[] => rows[0] ?? assert.fail("a row of the benchmark is missing");
const numberOf = (rows: TpccRows): number => Number(rowOf(rows)[0]);

/** @param remote the results of the transaction's earlier visits */
export function workOf(visit: TpccVisit, remote: readonly string[]): Work {
  switch (visit.kind) {
    case "new-order":
      return newOrder(visit, visit.c, visit.lines, [...remote]);
    case "remote-line":
      return supply(visit.d, visit.line, true);
    case "payment":
      return payment(visit, visit.customer, visit.amount, remote[0]);
    case "remote-payment":
      return debit(visit.customer, visit.amount);
    case "order-status":
      return orderStatus(visit);
    case "delivery":
      return delivery(visit.w, visit.carrier);
    default:
      return stockLevel(visit, visit.threshold);
  }
}

export function runWork(work: Work, execute: (statement: TpccStatement) => TpccRows): string {
  let step = work.next();
  while (step.done !== true) step = work.next(execute(step.value));
  return step.value;
}

function* newOrder({ w, d }: District, c: number, lines: readonly Line[], remoteInfos: string[]): Work {
  yield run("SELECT tax FROM warehouse WHERE w = ?", w);
  const o = numberOf(yield lock(`SELECT next_order, tax FROM district WHERE ${DISTRICT}`, w, d));
  yield run(`UPDATE district SET next_order = ? WHERE ${DISTRICT}`, o + 1, w, d);
  yield run(`SELECT discount, last_name, credit FROM customer WHERE ${CUSTOMER}`, w, d, c);
  const allLocal = Number(remoteInfos.length === 0);
  yield run("INSERT INTO orders VALUES (?, ?, ?, ?, ?, NULL, ?, ?)", w, d, o, c, Date.now(), lines.length, allLocal);
  yield run("INSERT INTO new_order VALUES (?, ?, ?)", w, d, o);
  for (const [at, line] of lines.entries()) {
    const { item, supplier, quantity } = line;
    const found = yield run("SELECT price, name, data FROM item WHERE item = ?", item);
    if (found.length === 0) throw new Error(INVALID_ITEM);
    const info = supplier === w ? yield* supply(d, line, false) : String(remoteInfos.shift());
    const values = [w, d, o, at + 1, item, supplier, quantity, quantity * numberOf(found), info];
    yield run("INSERT INTO order_line VALUES (?, ?, ?, ?, ?, ?, NULL, ?, ?, ?)", ...values);
  }
  return String(o);
}

const TAKE_STOCK = `UPDATE stock SET quantity = ?, ytd = ytd + ?, order_count = order_count + 1,
  remote_count = remote_count + ? WHERE w = ? AND item = ?`;

/** @returns the stock's text for the ordering district */
function* supply(d: number, { item, supplier, quantity }: Line, isRemote: boolean): Work {
  const stock = yield lock(`SELECT quantity, info_${d}, data FROM stock WHERE w = ? AND item = ?`, supplier, item);
  const left = numberOf(stock) - quantity;
  yield run(TAKE_STOCK, left >= 10 ? left : left + 91, quantity, Number(isRemote), supplier, item);
  return String(rowOf(stock)[1]);
}

/** @param debited the customer's number, if a remote visit has debited the customer */
function* payment({ w, d }: District, customer: Customer, amount: number, debited: string | undefined): Work {
  yield run("UPDATE warehouse SET ytd = ytd + ? WHERE w = ?", amount, w);
  const [warehouse] = rowOf(yield run(`SELECT name, ${PLACE} FROM warehouse WHERE w = ?`, w));
  yield run(`UPDATE district SET ytd = ytd + ? WHERE ${DISTRICT}`, amount, w, d);
  const [district] = rowOf(yield run(`SELECT name, ${PLACE} FROM district WHERE ${DISTRICT}`, w, d));
  const c = debited ?? (yield* debit(customer, amount));
  const values = [w, d, customer.w, customer.d, Number(c), Date.now(), amount, [warehouse, district].join("    ")];
  yield run("INSERT INTO history VALUES (?, ?, ?, ?, ?, ?, ?, ?)", ...values);
  return c;
}

const ACCOUNT = `SELECT balance, credit, credit_limit, discount, since, phone, ${NAME}, ${PLACE} FROM customer WHERE ${CUSTOMER}`;
const DEBIT = "UPDATE customer SET balance = ?, ytd = ytd + ?, payments = payments + 1";

/** @returns the customer's number */
function* debit(customer: Customer, amount: number): Work {
  const c = yield* find(customer);
  const key = [customer.w, customer.d, c];
  const account = yield lock(ACCOUNT, ...key);
  const balance = numberOf(account) - amount;
  if (rowOf(account)[1] === "BC") {
    const [earlier] = rowOf(yield run(`SELECT data FROM customer WHERE ${CUSTOMER}`, ...key));
    const data = [...key, amount, earlier].join(" ").slice(0, 500);
    yield run(`${DEBIT}, data = ? WHERE ${CUSTOMER}`, balance, amount, data, ...key);
  } else yield run(`${DEBIT} WHERE ${CUSTOMER}`, balance, amount, ...key);
  return String(c);
}

/** A last name means the middle one of the customers who have it. */
function* find({ w, d, who }: Customer): Work<number> {
  if (typeof who === "number") return who;
  const all = yield run(`SELECT c FROM customer WHERE ${DISTRICT} AND last_name = ? ORDER BY first_name`, w, d, who);
  return numberOf(all.slice(Math.floor((all.length - 1) / 2)));
}

const LATEST_ORDER = `SELECT o, line_count, carrier, entered_at FROM orders WHERE ${CUSTOMER} ORDER BY o DESC LIMIT 1`;
const ORDER_LINES = `SELECT delivered_at, item, supplier, quantity, amount FROM order_line WHERE ${ORDER}`;

function* orderStatus(customer: Customer): Work {
  const { w, d } = customer;
  const c = yield* find(customer);
  yield run(`SELECT balance, ${NAME} FROM customer WHERE ${CUSTOMER}`, w, d, c);
  const [o, count, carrier] = rowOf(yield run(LATEST_ORDER, w, d, c));
  const lines = yield run(ORDER_LINES, w, d, Number(o));
  const agreeing = lines.filter(([deliveredAt]) => (deliveredAt === null) === (carrier === null));
  return agreeing.length === Number(count) ? String(o) : TORN;
}

const CREDIT = `UPDATE customer SET balance = balance + ?, deliveries = deliveries + 1 WHERE ${CUSTOMER}`;

/** @returns how many orders it has delivered */
function* delivery(w: number, carrier: number): Work {
  let delivered = 0;
  for (const d of upTo(DISTRICTS)) {
    const oldest = yield lock(`SELECT o FROM new_order WHERE ${DISTRICT} ORDER BY o LIMIT 1`, w, d);
    if (oldest.length === 0) continue;
    const key = [w, d, numberOf(oldest)];
    yield run(`DELETE FROM new_order WHERE ${ORDER}`, ...key);
    const c = numberOf(yield run(`SELECT c FROM orders WHERE ${ORDER}`, ...key));
    yield run(`UPDATE orders SET carrier = ? WHERE ${ORDER}`, carrier, ...key);
    yield run(`UPDATE order_line SET delivered_at = ? WHERE ${ORDER}`, Date.now(), ...key);
    const total = numberOf(yield run(`SELECT sum(amount) FROM order_line WHERE ${ORDER}`, ...key));
    yield run(CREDIT, total, w, d, c);
    delivered += 1;
  }
  return String(delivered);
}

const LOW_STOCK = `SELECT count(DISTINCT s.item) FROM order_line AS l JOIN stock AS s ON s.item = l.item
  WHERE l.w = ? AND l.d = ? AND l.o >= ? AND l.o < ? AND s.w = ? AND s.quantity < ?`;

function* stockLevel({ w, d }: District, threshold: number): Work {
  const next = numberOf(yield run(`SELECT next_order FROM district WHERE ${DISTRICT}`, w, d));
  return String(numberOf(yield run(LOW_STOCK, w, d, next - 20, next, w, threshold)));
}
