/** What the shop's services in Node share. Every way runs the same statements, and calls with the same `fetch`. */

import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import pg, { type Pool, type PoolClient } from "pg";
import type { Service } from "../../../node/enlist/index.ts";
import type { BenchAnswer } from "../harness/tally.ts";
import { statementsOf, type OrderPart, type ShopOrder } from "./order.ts";

/** A service's code in one of the ways. */
export interface ShopApplication {
  readonly enlisted: Service | null;
  /** Never rejects. */
  readonly place: (order: ShopOrder) => Promise<BenchAnswer>;
  readonly routes: Readonly<Record<string, (part: OrderPart) => Promise<unknown>>>;
}

/** @param max by default that of `pg` */
export function openPool(connectionString: string, max = 10): Pool {
  // The pool replaces an idle connection that was lost, and one that is in use fails its next statement.
  return new pg.Pool({ connectionString, max, idleTimeoutMillis: 0 })
    .on("error", () => undefined)
    .on("connect", (session) => session.on("error", () => undefined));
}

/** The statements have no names, like those of most applications and ORMs. */
export async function runPart(session: Pool | PoolClient, part: OrderPart): Promise<void> {
  for (const { sql, parameters } of statementsOf(part)) await session.query({ text: sql, values: parameters });
}

/** @param work ends the transaction, unless it throws */
export async function inTransaction(pool: Pool, work: (session: PoolClient) => Promise<unknown>): Promise<void> {
  const session = await pool.connect();
  try {
    await session.query("BEGIN");
    await work(session);
  } catch (error) {
    // The first error says why the transaction failed.
    await session.query("ROLLBACK").catch(() => undefined);
    throw error;
  } finally {
    session.release();
  }
}

export function commitPart(pool: Pool, part: OrderPart): Promise<void> {
  return inTransaction(pool, (session) => runPart(session, part).then(() => session.query("COMMIT")));
}

export async function postPart(origin: string, path: string, part: OrderPart): Promise<void> {
  const response = await fetch(origin + path, { method: "POST", body: JSON.stringify(part) });
  if (!response.ok) throw new Error(await response.text());
}

/** Starts a server that answers 204, or 500 with the handler's error. @returns its origin */
export async function listen(
  handle: (request: IncomingMessage) => Promise<unknown>,
  enlisted: Service | null,
  port = 0,
): Promise<string> {
  const answer: RequestListener = (request, response) => {
    handle(request).then(
      () => response.writeHead(204).end(),
      (error: Error) => response.writeHead(500).end(error.message),
    );
  };
  // No connection ends while other ways are measured, just as the caller takes it again.
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    if (enlisted === null) answer(request, response);
    else enlisted.middleware(request, response, () => answer(request, response));
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
