/** The saga's services, in one process for brevity. No handler is idempotent, and none has a barrier table. */

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { connect, type Branch } from "nemcon";

type Handler = (own: Branch, order: { id: string; count: number; amount: number }) => ReturnType<Branch["sql"]>;

/** An action that changes no row is refused. */
const handlers: Record<string, Handler> = {
  "/reserve": (own, { id, count }) =>
    own.sql("UPDATE stock SET free = free - :count WHERE id = :id AND free >= :count", { id, count }),
  "/release": (own, { id, count }) => own.sql("UPDATE stock SET free = free + :count WHERE id = :id", { id, count }),
  "/debit": (own, { id, amount }) =>
    own.sql("UPDATE wallet SET money = money - :amount WHERE id = :id AND money >= :amount", { id, amount }),
  "/credit": (own, { id, amount }) =>
    own.sql("UPDATE wallet SET money = money + :amount WHERE id = :id", { id, amount }),
};

const client = connect();

async function handle(request: IncomingMessage) {
  const order = (await json(request)) as Parameters<Handler>[1];
  const { rowsAffected } = await client.join(request.headersDistinct["nemcon-ticket"]?.[0], (tx) =>
    handlers[request.url ?? ""](tx.on(tx.participant), order),
  );
  return { isRefused: rowsAffected === 0 };
}

const server = createServer((request, response) => {
  // A caller's probe asks whether this service joins.
  if (request.headers["nemcon-ticket"] === "probe")
    return void response.writeHead(400, { "Nemcon-Failure": "TICKET_REFUSED" }).end();
  return void handle(request).then(
    (answer) => response.end(JSON.stringify(answer)),
    (error: unknown) => response.writeHead(500).end(String(error)),
  );
});
server.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`));
