/** The puppets for services on SQLite. `open` is the driver that Kysely, Drizzle and Prisma share. */

import Database from "better-sqlite3";
import { lenderOf, type SqliteOptions } from "../../../node/enlist/adapters/sqlite/service.ts";
import { enlist, enlistSqlite } from "../../../node/enlist/index.ts";
import type { Untyped } from "../../support/enlist/servers.ts";
import { serve, texts } from "./node.ts";

type Need = (name: string) => Untyped;
const timeout = 200_000;

/** Knex's dialect over nemcon's copy of the driver: two builds of SQLite must not share a file in one process. */
export function knexSqlite(need: Need): Untyped {
  return class extends need("knex/lib/dialects/better-sqlite3/index.js") {
    _driver() {
      return Database;
    }
  };
}

export const sqlitePuppets: Record<
  string,
  (file: string, options: Omit<SqliteOptions, "open">, need: Need) => ReturnType<typeof serve>
> = {
  typeorm: async (database, options, need) => {
    const source = new (need("typeorm").DataSource)({ type: "better-sqlite3", driver: Database, database, timeout });
    return serve(enlist(await source.initialize(), options), { end: () => source.destroy() }, async () => {
      const runner = source.createQueryRunner();
      const run = async (sql: string) => {
        const { records, affected } = await runner.query(sql, [], true);
        return { rows: texts(records.map(Object.values)), count: affected };
      };
      return { run, release: () => runner.release() };
    });
  },
  knex: (filename, options, need) => {
    // A puppet keeps its connections for the whole request.
    const pool = {
      max: 10,
      afterCreate: (db: Database.Database, done: () => void) => {
        db.pragma(`busy_timeout = ${timeout}`);
        done();
      },
    };
    const knex = need("knex")({ client: knexSqlite(need), connection: { filename }, pool, useNullAsDefault: true });
    return serve(enlist(knex, options), { end: () => knex.destroy() }, async () => {
      const connection = await knex.client.acquireConnection();
      const run = async (sql: string) => {
        const result = await knex.raw(sql).connection(connection);
        return Array.isArray(result) ? { rows: texts(result.map(Object.values)) } : { count: result.changes };
      };
      return { run, release: () => knex.client.releaseConnection(connection) };
    });
  },
  open: (file, options) => {
    const service = enlistSqlite({ ...options, open: () => new Database(file, { timeout }) });
    return serve(service, { end: service.drain }, async () => {
      const connection = await lenderOf(service)();
      const run = async (sql: string) => {
        const { rows, changes } = await connection.run(sql);
        return { rows: rows.map((row) => row.map(String)), count: changes };
      };
      return { run, release: () => connection.release() };
    });
  },
};
