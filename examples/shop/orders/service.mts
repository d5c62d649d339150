/** The orders team's service: takes orders and sign-ups over HTTP. */

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { connect, NemconError, TransactionAborted, type Transaction } from "nemcon";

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

const nemcon = connect();
const services = { stock: process.env.STOCK_URL, users: process.env.USERS_URL };

/** Calls another team's service with a ticket, with which it joins the transaction. Any status but 2xx aborts that. */
async function post<Answer>(transaction: Transaction, team: keyof typeof services, path: string, body: object) {
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  try {
    const response = await transaction.on(team).fetch(`${services[team]}${path}`, request);
    return (await response.json()) as Answer;
  } catch (error) {
    const response = error instanceof TransactionAborted ? error.cause : null;
    if (!(response instanceof Response) || response.status !== 409) throw error;
    throw new Refusal(`${team}: ${((await response.json()) as { error: string }).error}`);
  }
}

/** Reserves the items, charges the customer and writes the order: all of it, or nothing. */
function place({ customer, item, quantity }: Order, key: string) {
  return nemcon.transact(
    async (transaction) => {
      const { price } = await post<{ price: number }>(transaction, "stock", "/reservations", { item, quantity });
      const amount = price * quantity;
      await transaction.on("payments").call("charge", { customer, amount });

      const own = transaction.on("orders");
      const insert = "INSERT INTO orders (customer, item, quantity, amount) VALUES (?, ?, ?, ?) RETURNING id";
      const [{ id }] = (await own.sql(insert, [customer, item, quantity, amount])).objects();
      await own.send("orders", { order: id, amount });
      return { order: id, amount };
    },
    // The same order again changes nothing, and gets the first answer.
    { key },
  );
}

/** Writes the customer and claims the name: both, or neither. */
function signUp({ name, email }: SignUp, key: string) {
  return nemcon.transact(
    async (transaction) => {
      await transaction.on("orders").sql("INSERT INTO customers VALUES (?, ?)", [name, email]);
      await post(transaction, "users", "/names", { name, email });
      return { name, email };
    },
    { key },
  );
}

async function answerTo(request: IncomingMessage): Promise<[status: number, body: object]> {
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
