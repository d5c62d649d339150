/** What the HTTP services of the benchmarks share: their statements, their local transaction, and their server. */

import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import type { Pool, PoolClient } from "pg";
import type { Service } from "../../../orm/index.ts";
import { ADD } from "./accounts.ts";

/** The body of every request. */
export interface ServiceCall {
  /** Of the transfer. */
  readonly number: number;
  readonly cents: number;
  readonly account: number;
}

export type BenchHandler = (request: IncomingMessage) => Promise<unknown>;

export const READ = "SELECT balance FROM account WHERE id = $1";
/** A burst opens hundreds of connections at once. */
const BACKLOG = 4_096;

/** @param keepsPlans whether each statement has a name, so that the session keeps its plan */
export async function book(
  session: Pool | PoolClient,
  { number, cents, account }: ServiceCall,
  keepsPlans = true,
): Promise<void> {
  const run = (name: string, text: string, ...values: number[]) =>
    session.query(keepsPlans ? { name, text, values } : { text, values });
  await run("read", READ, account);
  await run("add", ADD, cents, account);
  await run("note", "INSERT INTO entry VALUES ($1, $2, $3)", number, account, cents);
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

/** Starts a server that answers 204, or 500 with the handler's error. @returns its origin */
export async function listen(handle: BenchHandler, enlisted: () => Service | null): Promise<string> {
  const answer: RequestListener = (request, response) => {
    handle(request).then(
      () => response.writeHead(204).end(),
      (error: Error) => response.writeHead(500).end(error.message),
    );
  };
  // No connection ends while other ways are measured, just as the caller takes it again.
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const service = enlisted();
    if (service === null) answer(request, response);
    else service.middleware(request, response, () => answer(request, response));
  });
  await once(server.listen(0, "127.0.0.1", BACKLOG), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
