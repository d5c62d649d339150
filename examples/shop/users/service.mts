/** The users team's service: gives each user name to one person, in the transaction of whoever calls it. */

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import Database from "better-sqlite3";
import { connect } from "nemcon";
import { enlistSqlite } from "nemcon/orm";

const users = enlistSqlite({
  client: connect(),
  participant: "users",
  plain: false,
  open: () => new Database("users.db"),
});

async function claim(request: IncomingMessage): Promise<[status: number, body: object]> {
  const { name, email } = (await json(request)) as { name: unknown; email: string };
  if (typeof name !== "string" || !/^[a-z]{2,20}$/.test(name)) return [409, { error: "A name has 2 to 20 letters." }];
  const added = await users.query("INSERT INTO users VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING name", [
    name,
    email,
  ]);
  // Nothing is committed yet: the name stays locked until the caller's transaction ends.
  return added.length === 1 ? [201, { name }] : [409, { error: `The name ${name} is taken.` }];
}

const server = createServer((request, response) =>
  users.middleware(request, response, async () => {
    const [status, body] = await claim(request).catch((error: unknown) => [503, { error: String(error) }] as const);
    response.writeHead(status, { "Content-Type": "application/json" }).end(`${JSON.stringify(body)}\n`);
  }),
);
server.listen(Number(process.env.PORT ?? 0), "127.0.0.1", () =>
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
);
