/** A service on SQLite in a process of its own, with or without nemcon. Its only table has posts. */

import { once } from "node:events";
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import Database from "better-sqlite3";
import { connect } from "../../../../client/index.ts";
import { enlistSqlite } from "../../../../orm/index.ts";
import type { Methods } from "../../processes/calls.ts";
import { ormListener } from "./with-orm.ts";

export interface PostServicePlan {
  readonly file: string;
  /** null: the service runs without nemcon. */
  readonly coordinator: string | null;
  readonly hasOrm: boolean;
}

type Query = (sql: string, values: readonly (string | number)[]) => Promise<unknown[]>;

const BODY = "x".repeat(100);

/** As nemcon's driver does, it prepares each statement once. */
function directQuery(database: Database.Database): Query {
  const statements = new Map<string, Database.Statement>();
  return async (sql, values) => {
    const statement = statements.get(sql) ?? database.prepare(sql);
    statements.set(sql, statement);
    return statement.all(values);
  };
}

async function answer(query: Query, { method, url = "" }: IncomingMessage): Promise<unknown[]> {
  const author = Number(url.slice(1));
  if (method === "GET") return query("SELECT * FROM post WHERE author = ? ORDER BY id DESC LIMIT 10", [author]);
  if (method === "PUT") await query("SELECT count(*) FROM post WHERE author = ?", [author]);
  return query("INSERT INTO post (author, body) VALUES (?, ?) RETURNING id", [author, BODY]);
}

/** @returns the port */
async function serve({ file, coordinator, hasOrm }: PostServicePlan): Promise<number> {
  const open = (): Database.Database => new Database(file);
  const service =
    coordinator === null ? null : enlistSqlite({ client: connect(coordinator), participant: "site", open });
  const server = createServer(hasOrm ? ormListener(service, open, BODY) : bareListener(service, open));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

function bareListener(service: ReturnType<typeof enlistSqlite> | null, open: () => Database.Database): RequestListener {
  const query = service?.query ?? directQuery(open());
  const handle = (request: IncomingMessage, response: ServerResponse): Promise<unknown> =>
    answer(query, request).then(
      (rows) => response.end(`${JSON.stringify(rows)}\n`),
      () => response.writeHead(500, { "Content-Length": 3 }).end("[]\n"),
    );
  return (request, response) =>
    service === null
      ? void handle(request, response)
      : service.middleware(request, response, () => handle(request, response));
}

export const methods: Methods = { serve };
