/** An application on SQLite in the test's own process, so that each test can write its handlers. It joins by parts. */

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import type { PartScript } from "../../../runtime/base/values/index.ts";
import { runStatements } from "../parts.ts";
import { at, type Place } from "../processes/sidecars.ts";

export interface Visit {
  readonly request: IncomingMessage;
  /** The request's body. */
  readonly order: string;
  /** Stores the order. */
  readonly save: () => void;
  /** Sends the order to a service, with the request's context. */
  readonly call: (service: string, init?: RequestInit, path?: string) => Promise<Response>;
}

interface Reply {
  readonly status: number;
  readonly headers?: Record<string, string | string[]>;
  readonly body?: string;
}

/** A whole response, such as one that Node's server would not send. */
interface RawReply {
  readonly raw: string;
}

type Replied = Reply | RawReply | number | void;
export type Handler = (visit: Visit) => Replied | Promise<Replied>;

export class Application {
  readonly server = createServer({ maxHeaderSize: 2 ** 20 }, (request, response) => void this.serve(request, response));
  readonly seen: IncomingMessage[] = [];
  handler: Handler = ({ save }) => save();
  /** Whether it answers a probe as a package does. */
  joins = true;
  /** Takes the requests without a ticket. */
  plain: (request: IncomingMessage, response: ServerResponse) => unknown = (_, response) => response.end("plain");
  private readonly file: string;
  private readonly place: Place;

  constructor(file: string, place: Place) {
    this.file = file;
    this.place = place;
    new Database(file).exec("PRAGMA journal_mode = WAL; CREATE TABLE orders (name)").close();
  }

  async start(): Promise<void> {
    await once(this.server.listen(this.place.application, "127.0.0.1"), "listening");
  }

  stop(): void {
    this.server.close().closeAllConnections();
  }

  count(order: string): number {
    const database = new Database(this.file, { readonly: true });
    const count = database.prepare("SELECT count(*) FROM orders WHERE name = ?").pluck().get(order);
    database.close();
    return count as number;
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    if (request.headers["nemcon-ticket"] === "probe")
      return response
        .writeHead(400, { "Content-Length": 0, ...(this.joins && { "Nemcon-Failure": "TICKET_REFUSED No ticket." }) })
        .end();
    this.server.emit("visit", request, response);
    this.seen.push(request);
    if (request.headers["nemcon-ticket"] === undefined) return this.plain(request, response);
    const reply = await this.join(request).catch(({ message }: Error): Reply => ({
      status: 500,
      headers: { "Nemcon-Failure": message },
    }));
    if ("raw" in reply) return request.socket.end(reply.raw);
    return response.writeHead(reply.status, reply.headers).end(reply.body);
  }

  private async join(request: IncomingMessage): Promise<Reply | RawReply> {
    const { "nemcon-ticket": ticket, "nemcon-context": context } = request.headers as Record<string, string>;
    const post = async (path: string, body: string) => {
      const headers = { "Content-Type": "application/json", "Nemcon-Ticket": ticket! };
      const response = await fetch(at(this.place.local) + path, { method: "POST", headers, body });
      if (!response.ok) throw new Error(response.headers.get("Nemcon-Failure")!);
      return (await response.json()) as PartScript & { close: string };
    };
    const order = await text(request);
    const { first, last, close } = await post("/v1/parts", "{}");
    const database = new Database(this.file, { timeout: 0 });
    try {
      await begin(database);
      runStatements(database, first);
      const replied = await this.handler({
        request,
        order,
        save: () => void database.prepare("INSERT INTO orders VALUES (?)").run(order),
        call: (service, init, path = "/orders") =>
          fetch(at(this.place.calls[service]) + path, {
            method: "POST",
            body: order,
            headers: { "Nemcon-Context": context! },
            ...init,
          }),
      });
      const rows = runStatements(database, [runStatements(database, last)]);
      database.exec("ROLLBACK");
      // It hands its rows in also with Nemcon-Rollback, so that the tests show what the proxy does about that header.
      const hasRefused = typeof replied === "object" && "headers" in replied && "Nemcon-Rollback" in replied.headers;
      await post(close, rows).catch((thrown: Error) => hasRefused || Promise.reject(thrown));
      return typeof replied === "object" ? replied : { status: replied ?? 201, body: order.slice(0, 99) };
    } finally {
      database.close();
    }
  }
}

/** A busy timeout would stop the other handlers of this process, of which one may have the lock. */
async function begin(database: Database.Database): Promise<void> {
  for (;;)
    try {
      return void database.exec("BEGIN IMMEDIATE");
    } catch {
      await sleep(2);
    }
}
