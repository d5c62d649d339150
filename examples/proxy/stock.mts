/** The stock service. It calls nobody, so it needs no proxy: it joins with the ticket that each request brings. */

import { createServer, type IncomingMessage } from "node:http";
import { DatabaseSync } from "node:sqlite";
import { json } from "node:stream/consumers";

const [file, port] = process.argv.slice(2);
const database = new DatabaseSync(file, { timeout: 5_000 });

function reserve({ item, quantity }: { item: string; quantity: number }): number {
  const update = database.prepare("UPDATE stock SET free = free - ?1 WHERE item = ?2 AND free >= ?1");
  return update.run(quantity, item).changes === 1 ? 200 : 422;
}

const run = (statements: string[]) =>
  statements.map((sql) => Object.values(database.prepare(sql).get() ?? {})[0]).at(-1) as string;

/** Joins as docs/reference/tickets.md describes it. With a framework, the library does this. */
async function join(request: IncomingMessage): Promise<number> {
  const headers = { "Content-Type": "application/json", "Nemcon-Ticket": String(request.headers["nemcon-ticket"]) };
  const post = async (path: string, body: string) => {
    const response = await fetch(process.env.NEMCON_URL + path, { method: "POST", headers, body });
    if (!response.ok) throw new Error(response.headers.get("Nemcon-Failure") ?? response.statusText);
    return (await response.json()) as { first: string[]; last: string[]; close: string };
  };
  const order = (await json(request)) as Parameters<typeof reserve>[0];
  const part = await post("/v1/parts", "{}");
  let status: number;
  let rows: string;
  try {
    run(["BEGIN", ...part.first]);
    status = reserve(order);
    rows = run([run(part.last)]);
  } finally {
    // The sidecar commits the rows with the decision.
    database.exec("ROLLBACK");
  }
  await post(part.close, rows);
  return status;
}

createServer((request, response) => {
  // A caller's probe asks whether this service joins.
  if (request.headers["nemcon-ticket"] === "probe")
    return void response.writeHead(400, { "Nemcon-Failure": "TICKET_REFUSED" }).end();
  return void join(request).then(
    (status) => response.writeHead(status).end(status === 200 ? "" : "The item is sold out."),
    ({ message }: Error) => response.writeHead(500, { "Nemcon-Failure": message.replaceAll(/[^ -~]/g, "?") }).end(),
  );
}).listen(Number(port), "127.0.0.1");
