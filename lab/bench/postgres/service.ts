/**
 * A service of `nemcon bench --databases postgres`: an HTTP server with a database of its own. It runs the same three
 * statements for every way, and only their transaction ends differently.
 */

import { json } from "node:stream/consumers";
import pg, { type Pool } from "pg";
import { enlist } from "../../../orm/index.ts";
import { TICKET_HEADER } from "../../../runtime/values/index.ts";
import { book, inTransaction, listen, type BenchHandler, type ServiceCall } from "../databases/service.ts";

/** For the ways without nemcon, at each server: a little more than a participant may open. */
export const CONNECTIONS = 32;

/** @param decisions they have connections of their own: those for work may all wait for a prepared transaction */
function handlerFor(pool: Pool, decisions: Pool): BenchHandler {
  return async (request) => {
    const call = (await json(request)) as ServiceCall;
    const name = `'service-${call.number.toFixed(0)}'`;
    switch (request.url) {
      case "/local":
        return inTransaction(pool, (session) => book(session, call).then(() => session.query("COMMIT")));
      case "/prepare":
        return inTransaction(pool, (session) =>
          book(session, call).then(() => session.query(`PREPARE TRANSACTION ${name}`)),
        );
      case "/commit":
        return decisions.query(`COMMIT PREPARED ${name}`);
      case "/join":
        return inTransaction(pool, async (session) => {
          const values = [request.headers[TICKET_HEADER.toLowerCase()]];
          const { rows } = await session.query<{ last: string }>({
            name: "join",
            text: "SELECT nemcon.join($1) AS last",
            values,
          });
          await book(session, call);
          await session.query(rows[0]?.last ?? "");
          await session.query("COMMIT");
        });
      default:
        throw new Error(`no route ${request.url}`);
    }
  };
}

export const methods = {
  /** Starts the server. @param url of its database @returns its own */
  serve: ({ url, isEnlisted }: { readonly url: string; readonly isEnlisted: boolean }): Promise<string> => {
    const newPool = (): Pool => new pg.Pool({ connectionString: url, max: CONNECTIONS, idleTimeoutMillis: 0 });
    const pool = newPool();
    const service = isEnlisted ? enlist(pool) : null;
    return listen(handlerFor(pool, newPool()), () => service);
  },
};
