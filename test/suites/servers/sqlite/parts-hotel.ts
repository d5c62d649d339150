/**
 * A hotel on SQLite that joins by parts: `parts-hotel.ts FILE PORT NEMCON_URL`. A request's body is the SQL that it runs.
 * The process handles one request at a time, like a worker of a server with several processes.
 */

import { createServer, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import Database from "better-sqlite3";
import type { PartScript } from "../../../../runtime/base/values/index.ts";
import { runAsPart } from "../../../support/parts.ts";

const [file, port, url] = process.argv.slice(2);
const database = new Database(file, { timeout: 60_000 });

async function handle(request: IncomingMessage): Promise<unknown> {
  const sql = await text(request);
  const ticket = request.headers["nemcon-ticket"];
  if (ticket === undefined) return database.transaction(() => database.exec(sql)).immediate();
  const post = async (path: string, body: object) => {
    const headers = { "Content-Type": "application/json", "Nemcon-Ticket": String(ticket) };
    const response = await fetch(url + path, { method: "POST", headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(response.headers.get("Nemcon-Failure")!);
    return (await response.json()) as PartScript & { close: string };
  };
  const part = await post("/v1/parts", {});
  return post(part.close, { rows: runAsPart(database, part, () => database.exec(sql)) });
}

createServer((request, response) => {
  handle(request).then(
    () => response.end(),
    ({ message }: Error) => response.writeHead(500, { "Nemcon-Failure": message }).end(),
  );
}).listen(Number(port), "127.0.0.1", () => process.send?.("ready"));
