/** A database of PostgreSQL with its participant, and enlisted pools that end with the test. */

import { Socket } from "node:net";
import { Client, Pool, type PoolClient, type PoolConfig } from "pg";
import { onTestFinished } from "vitest";
import { enlist, type EnlistOptions } from "../../../node/enlist/index.ts";
import { shared } from "../shared.ts";
import type { DatabaseServer, ServerKind } from "../database-servers.ts";
import { ExternalCluster, until } from "../databases/cluster.ts";
import { carelessCaller, lent, sharedCoordinator, sharedServer, type Ending } from "./servers.ts";

/** No wait of a test ends by itself, unless the test is about that. */
const PATIENT = { waitMs: 60_000 };
const FLAGS = { "times.lockWaitMs": "20000" };
const ITEM = "CREATE TABLE item (id text PRIMARY KEY, n int NOT NULL DEFAULT 0)";
const ACCOUNT = "CREATE TABLE account AS SELECT id, 100::bigint AS balance FROM generate_series(1, 2) id";
const OTHERS = [
  "CREATE FUNCTION add_item(id text) RETURNS void LANGUAGE sql AS 'INSERT INTO item VALUES (id)'",
  "CREATE TYPE mood AS ENUM ('fine')",
  "CREATE POLICY own ON item USING (id = current_setting('app.owner'))",
];

/** Takes the rows out, once nothing is prepared. */
async function takeItems(sql: (text: string) => Promise<string[][]>): Promise<string> {
  const prepared = "SELECT 1 FROM pg_prepared_xacts WHERE database = current_database()";
  await until("nothing is prepared", async () => (await sql(prepared)).length === 0);
  return (await sql("DELETE FROM item RETURNING id || coalesce('=' || nullif(n, 0), '')")).flat().toSorted().join();
}

/**
 * Ends a pool with the test, which hangs if a connection was not given back. After a failure its sockets are cut.
 *
 * @returns the option `stream` of its driver
 */
export function endingWithTest(end: () => Promise<unknown>): () => Socket {
  const sockets: Socket[] = [];
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  onTestFinished(async ({ task }) => {
    const ending = end().catch(String);
    if (task.result?.state !== "fail") await ending;
  });
  return () => sockets[sockets.push(new Socket()) - 1]!;
}

function enlisting(url: string, calling: ReturnType<typeof carelessCaller>) {
  return (options: EnlistOptions = {}, config: PoolConfig = {}) => {
    const pool: Pool = new Pool({ connectionString: url, stream: endingWithTest(() => pool.end()), ...config });
    const service = enlist(pool, { ...PATIENT, plain: true, ...options });
    const put = async (id: string, db: Pool | PoolClient = pool) =>
      void (await db.query("INSERT INTO item VALUES ($1)", [id]));
    const value = async (query: string, db: Pool | PoolClient = pool): Promise<unknown> =>
      (await db.query({ text: query, rowMode: "array" })).rows[0]?.[0];
    const borrowing = async <T>(work: (db: PoolClient) => Promise<T>): Promise<T> => {
      const db = await pool.connect();
      return work(db).finally(() => db.release());
    };
    /** A transaction of the service's own. @returns the command of its COMMIT */
    const local = (work: (db: PoolClient) => Promise<unknown>, begin = "BEGIN") =>
      borrowing(async (db) => {
        try {
          await db.query(begin);
          await work(db);
          return (await db.query("COMMIT")).command;
        } catch (error) {
          await db.query("ROLLBACK");
          throw error;
        }
      });
    const joined = (end: Ending, ...works: (() => unknown)[]) =>
      calling(end, ...works.map((work) => (ticket: string) => service.join(ticket, work)));
    return { pool, service, put, value, borrowing, local, joined };
  };
}

/** With a cluster that ends with the test. */
export async function enlistedShop(
  server: DatabaseServer,
  schema: readonly string[] = [],
  name = "shop",
  given?: ExternalCluster,
) {
  const cluster = given ?? (await ExternalCluster.start());
  const { url, sql } = await cluster.bank(server, name, FLAGS);
  await sql(ITEM, ...schema);
  return {
    cluster,
    url,
    sql,
    items: () => takeItems(sql),
    enlisted: enlisting(url, carelessCaller(cluster.client, name)),
  };
}

/** For shops that the tests of a file share. Each is a function that lends it to the running test. */
export function sharedShops(kind: ServerKind = "postgres") {
  const [server, coordinator] = [sharedServer(kind), sharedCoordinator()];
  return (name: string, schema: readonly string[] = [], flags = {}) => {
    const shop = shared(name, async () => {
      await server().create(name, ITEM, ACCOUNT, ...OTHERS, ...schema);
      const url = server().urlOf(name);
      const participant = await coordinator().serve(name, { database: url, ...FLAGS, ...flags });
      const judge = new Client(url);
      await judge.connect();
      const sql = async (text: string) =>
        (await judge.query({ text, rowMode: "array" })).rows.map((row) => row.map(String));
      return { url, sql, participant, close: () => Promise.all([judge.end(), participant.close()]) };
    });
    return () => {
      const { url, sql, participant } = shop();
      const own = lent(participant, () => takeItems(sql));
      return { ...own, url, sql, coordinatorUrl: participant.url, enlisted: enlisting(url, own.calling) };
    };
  };
}

export type Enlisted = ReturnType<ReturnType<typeof enlisting>>;
