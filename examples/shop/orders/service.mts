/** The orders team's service: takes orders and sign-ups over HTTP, and shows the latest orders. */

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import Database from "better-sqlite3";
import { connect, NemconError } from "nemcon";
import { enlistSqlite } from "nemcon/orm";

interface Order {
  customer: string;
  item: string;
  quantity: number;
}

interface SignUp {
  name: string;
  email: string;
}

/** Another team's service says no. */
class Refusal extends Error {}

const urls = { stock: String(process.env.STOCK_URL), users: String(process.env.USERS_URL) };
const services = { [urls.stock]: "stock", [urls.users]: "users" };
const orders = enlistSqlite({
  client: connect(),
  participant: "orders",
  services,
  open: () => new Database("orders.db"),
});

/** An ordinary call. Within `transact` it carries a ticket, with which the other team's service joins. */
async function post<Answer>(team: keyof typeof urls, path: string, body: object) {
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(`${urls[team]}${path}`, request);
  const answer = await response.json();
  // A refusal rolls the transaction back in any case. This gives it an error of the shop's own.
  if (!response.ok) throw new Refusal(`${team}: ${(answer as { error: string }).error}`);
  return answer as Answer;
}

/** Reserves the items, charges the customer and writes the order: all of it, or nothing. */
function place({ customer, item, quantity }: Order, key: string) {
  return orders.transact(
    async (transaction) => {
      const { price } = await post<{ price: number }>("stock", "/reservations", { item, quantity });
      const amount = price * quantity;
      await transaction.on("payments").call("charge", { customer, amount });

      const insert = "INSERT INTO orders (customer, item, quantity, amount) VALUES (?, ?, ?, ?) RETURNING id";
      const [{ id }] = await orders.query(insert, [customer, item, quantity, amount]);
      await transaction.on("orders").send("orders", { order: id, amount });
      return { order: id, amount };
    },
    {
      attempts: 10,
      // The same order again changes nothing, and gets the first answer.
      key,
    },
  );
}

/** Writes the customer and claims the name: both, or neither. */
function signUp({ name, email }: SignUp, key: string) {
  return orders.transact(
    async () => {
      await orders.query("INSERT INTO customers VALUES (?, ?)", [name, email]);
      await post("users", "/names", { name, email });
      return { name, email };
    },
    { attempts: 10, key },
  );
}

async function answerTo(request: IncomingMessage): Promise<[status: number, body: object]> {
  // Outside a transaction, a statement runs on the service's own connection, also while nemcon is down.
  if (request.method === "GET") return [200, await orders.query("SELECT * FROM orders ORDER BY id DESC LIMIT 10")];
  const key = request.headers["idempotency-key"];
  if (typeof key !== "string") return [400, { error: "A request needs an Idempotency-Key." }];
  try {
    const body = await json(request);
    const outcome = await (request.url === "/customers" ? signUp(body as SignUp, key) : place(body as Order, key));
    if (outcome.kind === "committed") return [201, outcome.value];
    // To send it again would not help, unless a service was away.
    if (outcome.kind === "aborted" && !outcome.retryable && outcome.reason !== "NOT_JOINED")
      return [409, { error: outcome.detail, outcome }];
    return [503, { error: "Send the request again.", outcome }];
  } catch (error) {
    // Another team says no.
    if (error instanceof Refusal || NemconError.is(error, "OPERATION_FAILED")) return [409, { error: error.message }];
    const isTemporary = error instanceof NemconError && error.reason !== "INVALID_REQUEST";
    return [isTemporary ? 503 : 400, { error: String(error) }];
  }
}

const server = createServer((request, response) => {
  void answerTo(request).then(([status, body]) =>
    response.writeHead(status, { "Content-Type": "application/json" }).end(`${JSON.stringify(body)}\n`),
  );
});
server.listen(Number(process.env.PORT ?? 0), "127.0.0.1", () =>
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
);
