/** The users team's service: gives each user name to one person, in the transaction of whoever calls it. */

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { connect, NemconError } from "nemcon";

const nemcon = connect();

async function claim(request: IncomingMessage): Promise<[status: number, body: object]> {
  const { name, email } = (await json(request)) as { name: unknown; email: string };
  if (typeof name !== "string" || !/^[a-z]{2,20}$/.test(name)) return [409, { error: "A name has 2 to 20 letters." }];
  const { rowsAffected } = await nemcon.join(request.headersDistinct["nemcon-ticket"]?.[0], (transaction) =>
    transaction.on("users").sql("INSERT INTO users VALUES (?, ?) ON CONFLICT DO NOTHING", [name, email]),
  );
  // Nothing is committed yet: the name stays locked until the caller's transaction ends.
  return rowsAffected === 1 ? [201, { name }] : [409, { error: `The name ${name} is taken.` }];
}

const server = createServer((request, response) => {
  void claim(request)
    .catch((error: unknown) => [NemconError.is(error, "TICKET_REFUSED") ? 400 : 503, { error: String(error) }] as const)
    .then(([status, body]) =>
      response.writeHead(status, { "Content-Type": "application/json" }).end(`${JSON.stringify(body)}\n`),
    );
});
server.listen(Number(process.env.PORT ?? 0), "127.0.0.1", () =>
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
);
