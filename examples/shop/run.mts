/**
 * People sign up for one name at once, and customers order while payments is killed. Then the databases are compared: the
 * exit code is 0 if one has the name, and each order is everywhere, and once. With --keep the shop serves until Ctrl-C.
 */

import { rmSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { setTimeout } from "node:timers/promises";
import { directory, startShop, stopShop } from "./services.mts";

const CUSTOMERS = 40;
/** Orders for one item wait for each other, each for as long as its calls take. */
const AT_ONCE = 5;
const RIVALS = 8;
const ITEMS = ["book", "lamp", "chair"];

/** Sends a request again until the answer is yes or no. */
async function post<Answer>(url: string, body: object, key = ""): Promise<Answer> {
  const headers = { "Content-Type": "application/json", "Idempotency-Key": key };
  for (;;) {
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
    if (response.status !== 503) return (await response.json()) as Answer;
    await setTimeout(100);
  }
}

/** @returns whether exactly one got the name, and both databases have only that one */
async function signUp(url: string, databases: Record<"orders" | "users", DatabaseSync>): Promise<boolean> {
  console.log(`${RIVALS} people sign up as "kim" at once.`);
  const emails = Array.from({ length: RIVALS }, (_, rival) => `kim${rival}@example.com`);
  const answers = await Promise.all(
    emails.map((email) => post<{ email?: string }>(url, { name: "kim", email }, email)),
  );
  const read = (database: DatabaseSync, table: string) =>
    database
      .prepare(`SELECT email FROM ${table} WHERE name = 'kim'`)
      .all()
      .map((row) => String(row.email));
  const told = answers.flatMap(({ email }) => email ?? []);
  const stored = () => [read(databases.orders, "customers"), read(databases.users, "users")];
  // A reader outside nemcon may see the commit a moment after the answer.
  for (let tries = 0; tries < 100 && stored().flat().length < 2; tries += 1) await setTimeout(100);
  const [customers, users] = stored();
  console.log(`Welcomed: ${told.join()}. In orders: ${customers.join()}. In users: ${users.join()}.`);
  return [told, customers, users].every((winners) => winners.length === 1 && winners[0] === told[0]);
}

async function run(): Promise<boolean> {
  const { orders, stock, databases, killPayments } = await startShop();
  const deliver = () => Promise.all(ITEMS.map((item) => post(stock, { item, quantity: CUSTOMERS })));
  await deliver();
  const isClaimedOnce = await signUp(`${orders}/customers`, databases);

  console.log(`${CUSTOMERS} customers order, and each of them clicks twice.`);
  let answered = 0;
  const order = async (customer: number) => {
    const wanted = { customer: ["ada", "ben"][customer % 2], item: ITEMS[customer % 3], quantity: 1 + (customer % 4) };
    const click = () => post<{ order: number; amount: number }>(orders, wanted, `order-${customer}`);
    const [answer] = await Promise.all([click(), click()]);
    answered += 1;
    if (answered === CUSTOMERS / 4) {
      console.log(`After ${answered} answers payments is killed, and started again.`);
      await killPayments();
      await deliver();
    }
    return answer;
  };
  const answers: Awaited<ReturnType<typeof order>>[] = [];
  const queue = Array.from({ length: CUSTOMERS }).keys();
  const serve = async () => {
    for (const customer of queue) answers.push(await order(customer));
  };
  await Promise.all(Array.from({ length: AT_ONCE }, serve));

  const read = (team: keyof typeof databases, sql: string) => databases[team].prepare(sql).get();
  const books = () => ({
    "answers to customers": {
      orders: new Set(answers.map((answer) => answer.order)).size,
      money: answers.reduce((sum, { amount }) => sum + amount, 0),
    },
    orders: read("orders", "SELECT count(*) AS orders, sum(quantity) AS items, sum(amount) AS money FROM orders"),
    "sold from stock": read("stock", "SELECT sum(sold) AS items FROM stock"),
    "charged to accounts": read("payments", "SELECT sum(charged) AS money FROM accounts"),
    invoices: read("payments", "SELECT count(DISTINCT order_id) AS orders, sum(amount) AS money FROM invoices"),
  });
  /** Whether each column has one and the same number in all rows that have it. */
  const addsUp = () =>
    ["orders", "items", "money"].every((column) => {
      const numbers = Object.values<Record<string, unknown> | undefined>(books()).map((row) => row?.[column]);
      return new Set(numbers.filter((number) => number !== undefined)).size === 1;
    });
  // The last invoices are still being written.
  for (let tries = 0; tries < 100 && !addsUp(); tries += 1) await setTimeout(100);
  console.table(books(), ["orders", "items", "money"]);
  if (addsUp()) console.log("It adds up: each order is in all databases, and once.");
  if (process.argv.includes("--keep"))
    console.log(`The shop is open until Ctrl-C, with its databases in ${directory}:
  curl ${orders} --header 'Idempotency-Key: mine' --json '{"customer": "ada", "item": "book", "quantity": 1}'
  curl ${stock}
  curl ${orders}/customers --header 'Idempotency-Key: me' --json '{"name": "lee", "email": "lee@example.com"}'`);
  return isClaimedOnce && addsUp();
}

const interrupted = new Promise<void>((resolve) => {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => resolve());
});
const isRight = await Promise.race([run(), interrupted.then(() => null)]).catch((error: unknown) => {
  console.error(String(error));
  return false;
});
if (isRight === true && process.argv.includes("--keep")) await interrupted;
await stopShop();
if (isRight === false) console.error(`Something is wrong: the databases and logs are in ${directory}.`);
else rmSync(directory, { recursive: true });
process.exit(isRight === true ? 0 : 1);
