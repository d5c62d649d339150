/** The puppet for Node's routes. It runs in the test's process, where the mutation tests reach it. */

import { once } from "node:events";
import { createServer } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { createInterface } from "node:readline";
import { createPool } from "mariadb";
import { Pool } from "pg";
import { enlist, type Service, type EnlistOptions } from "../../../node/enlist/index.ts";
import type { Untyped } from "../../support/enlist/servers.ts";
import type { Answer, Puppet } from "../puppet.ts";

interface Connection {
  run(sql: string): Promise<Answer>;
  release(): void;
}

export const texts = (rows: (string | number | null)[][]) =>
  rows.map((row) => row.map((value) => value?.toString() ?? null));

export function pgPuppet(url: string, options: EnlistOptions): Promise<Puppet> {
  const pool = new Pool({ connectionString: url });
  return serve(enlist(pool, options), pool, async () => {
    const db = await pool.connect();
    const run = async (text: string) => {
      const { rows, rowCount } = await db.query({ text, rowMode: "array" });
      return { rows: texts(rows), count: rowCount ?? 0 };
    };
    return { run, release: () => db.release() };
  });
}

/** @param isPrepared whether the numbers of an UPDATE are sent as parameters, and rows count only if they change */
export function mysqlPuppet(mysql: Untyped, url: string, options: EnlistOptions, isPrepared = false): Promise<Puppet> {
  const pool = mysql.createPool({ uri: url, rowsAsArray: true, flags: isPrepared ? ["-FOUND_ROWS"] : [] });
  return serve(enlist(pool, options), pool, async () => {
    const db = await pool.getConnection();
    const run = async (sql: string) => {
      const [, modes] = /^BEGIN (.+)/.exec(sql) ?? [];
      if (modes !== undefined) await db.query(`SET TRANSACTION ${modes}`);
      const [result] =
        isPrepared && sql.startsWith("UPDATE")
          ? await db.execute(sql.replaceAll(/\d+/g, "?"), sql.match(/\d+/g)?.map(Number))
          : await db.query(modes === undefined ? sql : "BEGIN");
      return Array.isArray(result) ? { rows: texts(result) } : { count: result.affectedRows };
    };
    return { run, release: () => db.release() };
  });
}

/** Sends the numbers of an UPDATE as parameters of a prepared statement, as Prisma does. */
export function mariadbPuppet(url: string, level: string, options: EnlistOptions): Promise<Puppet> {
  const { port, pathname } = new URL(url);
  const initSql = `SET SESSION TRANSACTION ISOLATION LEVEL ${level}`;
  const pool = createPool({
    host: "127.0.0.1",
    port: Number(port),
    user: "root",
    database: pathname.slice(1),
    initSql,
    // Otherwise the pool itself would drop a connection that nemcon has left within XA.
    noControlAfterUse: true,
    rowsAsArray: true,
    connectTimeout: 60_000,
    acquireTimeout: 60_000,
  });
  return serve(enlist(pool, options), pool, async () => {
    const db = await pool.getConnection();
    const run = async (sql: string) => {
      const [, modes] = /^BEGIN (ISOLATION .+)/.exec(sql) ?? [];
      if (modes !== undefined) await db.query(`SET TRANSACTION ${modes}`);
      const result = sql.startsWith("UPDATE")
        ? await db.execute(sql.replaceAll(/\d+/g, "?"), sql.match(/\d+/g)?.map(Number))
        : await db.query(modes === undefined ? sql.replace(/^BEGIN/, "START TRANSACTION") : "BEGIN");
      return Array.isArray(result) ? { rows: texts(result) } : { count: result.affectedRows };
    };
    return { run, release: () => void db.release() };
  });
}

export async function serve(
  service: Service,
  pool: Pick<Pool, "end">,
  borrow: () => Promise<Connection>,
): Promise<Puppet> {
  const handle = async (port: number): Promise<number> => {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    const connections = new Map<string, Connection>();
    const run = async (name: string, sql: string) => {
      const [, call, rest = ""] = /^(SEND|AFTER COMMIT|ON ABORT) (.*)/.exec(sql) ?? [];
      const later = () => borrow().then((db) => db.run(rest).finally(() => db.release()));
      if (call === "SEND") await service.send("events", Number(rest));
      if (call === "AFTER COMMIT") service.afterCommit(later);
      if (call === "ON ABORT") service.onAbort(later);
      if (call !== undefined) return {};
      return connections.get(name)!.run(sql);
    };
    try {
      for await (const line of createInterface(socket)) {
        if (line.startsWith("end ")) return Number(line.slice(4));
        const name = line[0]!;
        // This loop has to send a BEGIN without an await in between, as a handler does, or it would count as other work.
        if (!connections.has(name)) connections.set(name, await borrow());
        const answer = await run(name, line.slice(2)).catch((error) => ({
          error: String(error.sqlState ?? error.code),
        }));
        socket.write(`${JSON.stringify(answer)}\n`);
      }
      return 500;
    } finally {
      socket.destroy();
      for (const connection of connections.values()) connection.release();
    }
  };
  const server = createServer((request, response) =>
    service.middleware(request, response, async () =>
      response.writeHead(await handle(Number(request.url?.slice(1)))).end(),
    ),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const close = async () => {
    server.close().closeAllConnections();
    await pool.end();
  };
  return { origin: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, close };
}
