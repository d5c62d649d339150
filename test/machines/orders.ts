/**
 * A stream of keyed orders, and its judge. Each order takes a number of lamps that no other one takes, and a trigger records
 * each change of the stock. So both databases can be compared order by order.
 */

import assert from "node:assert/strict";
import { request } from "node:http";
import { setTimeout } from "node:timers/promises";
import { run, until } from "./shell.ts";

const MOST_OPEN = 12;
const MOST_TRIES = 300;

export interface Figures {
  readonly orders: number;
  /** What the first try of an order was answered, if that was no commit. */
  readonly failures: readonly string[];
  /** The longest time without a commit. */
  readonly longestGapMs: number;
}

const sql = (database: string, text: string): Promise<string> =>
  run(`psql $PG/${database} --quiet --no-align --tuples-only --set ON_ERROR_STOP=1 <<'END'\n${text}\nEND`);

export async function createTables(): Promise<void> {
  await sql("orders", "SET ROLE orders; CREATE TABLE orders (id text PRIMARY KEY, item text, count integer)");
  await sql(
    "stock",
    `SET ROLE stock; CREATE TABLE stock AS SELECT 'lamp' AS item, 2000000000 AS free; CREATE TABLE taken (count integer);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO taken VALUES (OLD.free - NEW.free); RETURN NULL; END';
    CREATE TRIGGER note AFTER UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION note()`,
  );
}

/** Each request has a connection of its own, so that none fails for a pod that has gone. */
function post(url: string, key: number): Promise<string> {
  const headers = { "Idempotency-Key": `"${key}"`, Authorization: "Bearer customer" };
  return new Promise((resolve) => {
    request(url, { method: "POST", headers, agent: false, signal: AbortSignal.timeout(60_000) }, (response) => {
      const body = response.toArray().then((chunks) => chunks.join("").trim(), String);
      void body.then((text) => resolve(`${response.statusCode} ${text}`));
    })
      .on("error", (error) => resolve(String(error)))
      .end();
  });
}

let next = 1;

/**
 * Sends three orders a second during the event, and checks that each has taken effect once.
 *
 * @param route `orders` writes to both databases, and `proxy` only to the stock
 * @param repeats whether committed orders are sent again too
 */
export async function ordersDuring(
  event: () => Promise<unknown>,
  route: "orders" | "proxy" = "orders",
  repeats = true,
): Promise<Figures> {
  const first = next;
  const failures: string[] = [];
  const commitsMs = [performance.now()];
  const urlOf = (count: number): string =>
    route === "orders"
      ? `http://orders.shop.svc:3000/orders/order-${count}/${count}`
      : `http://front.shop.svc:8080/reserve/lamp/${count}`;
  const place = async (count: number): Promise<void> => {
    for (let tries = 0; tries < MOST_TRIES; tries += 1) {
      const answer = await post(urlOf(count), count);
      if (answer.startsWith("200")) break;
      if (tries === 0) failures.push(answer);
      await setTimeout(1_000);
    }
    commitsMs.push(performance.now());
    if (repeats && count % 4 === 0) await post(urlOf(count), count);
  };
  const ended = new AbortController();
  const happening = setTimeout(2_000)
    .then(event)
    .then(() => setTimeout(3_000))
    .finally(() => ended.abort());
  const open = new Set<Promise<unknown>>([happening.catch(() => undefined)]);
  while (!ended.signal.aborted) {
    if (open.size <= MOST_OPEN) {
      const order: Promise<unknown> = place((next += 1) - 1).finally(() => open.delete(order));
      open.add(order);
    }
    await setTimeout(333);
  }
  await happening;
  await Promise.all(open);

  await until(`[ $(psql $PG/postgres -Atc "SELECT count(*) FROM pg_prepared_xacts") = 0 ]`);
  const sent = Array.from({ length: next - first }, (_, at) => first + at).join("\n");
  assert.equal(await sql("stock", `SELECT count FROM taken WHERE count >= ${first} ORDER BY 1`), sent);
  if (route === "orders")
    assert.equal(await sql("orders", `SELECT count FROM orders WHERE count >= ${first} ORDER BY 1`), sent);
  const gaps = commitsMs.slice(1).map((atMs, at) => atMs - commitsMs[at]!);
  return { orders: next - first, failures, longestGapMs: Math.round(Math.max(...gaps)) };
}
