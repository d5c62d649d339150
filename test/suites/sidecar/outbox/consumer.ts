/**
 * An application that consumes through an inbox table: `consumer.ts FILE PORT [unreliable]`. It loses its answer to some
 * first deliveries after their commit, so the sidecar has to repeat them. An unreliable one also takes random times, fails
 * for each poison message, and fails for all messages while its table `outage` has a row. Each one fails for the keys in its
 * table `down`, as if their shard were down.
 */

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { isPoison } from "./poison.ts";

const [file, port, unreliable] = process.argv.slice(2);
const database = new Database(file, { timeout: 60_000 });
database.pragma("synchronous = OFF");
const note = database.prepare("INSERT INTO inbox VALUES (?) ON CONFLICT DO NOTHING");
const apply = database.prepare("INSERT INTO effect VALUES (?, ?, ?)");
const countOutage = database.prepare("UPDATE outage SET requests = requests + 1");
const countDown = database.prepare("UPDATE down SET requests = requests + 1 WHERE key = ?");
const handle = database.transaction((id: string, { source, subject, data }: Record<string, string>) => {
  const isNew = note.run(id).changes === 1;
  if (isNew) apply.run(source, subject, data);
  return isNew;
});
let handled = 0;

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const event = (await json(request).catch(() => null)) as Record<string, string> | null;
  if (event === null || request.headers["nemcon-token"] !== process.env["NEMCON_SUBSCRIPTION_TOKEN"]) {
    response.writeHead(403).end();
    return;
  }
  if (countDown.run(event["subject"]).changes > 0) {
    response.writeHead(500).end();
    return;
  }
  if (unreliable !== undefined) {
    await sleep(Math.random() ** 3 * 200);
    if (countOutage.run().changes > 0 || isPoison([event["subject"], event["data"]])) {
      response.writeHead(500).end();
      return;
    }
  }
  const isNew = handle.immediate(String(request.headers["webhook-id"]), event);
  if (isNew && (handled += 1) % 50 === 0) request.socket.destroy();
  else response.end();
}

createServer((request, response) => void answer(request, response)).listen(Number(port), "127.0.0.1");
