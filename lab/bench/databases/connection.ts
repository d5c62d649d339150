/** One interface to the drivers of all databases, for the benchmark's own statements and for plain baselines. */

import Database from "better-sqlite3";

export type BenchDialect = "postgres" | "mysql" | "mariadb" | "sqlite";

export interface BenchStatement {
  readonly sql: string;
  readonly parameters?: (string | number)[];
}

export interface BenchDatabase {
  /** Its URL, or its file. */
  readonly address: string;
  rows(sql: string): Promise<unknown[][]>;
  /** Runs a local transaction. A statement with parameters is prepared once for each connection. */
  commit(statements: readonly BenchStatement[]): Promise<void>;
  countPrepared(): Promise<number>;
  close(): Promise<void>;
}

/** Writes each `?` as PostgreSQL's `$1`, `$2` and so on. */
export function numbered(sql: string): string {
  return sql.split("?").reduce((text, rest, number) => `${text}$${number}${rest}`);
}

/** The drivers of servers are loaded only here, since they are optional. */
export async function openDatabase(address: string, connections = 1): Promise<BenchDatabase> {
  if (address.startsWith("postgres://")) return openPostgres(address, connections);
  return address.includes("://") ? openMariadb(address, connections) : openSqlite(address);
}

async function openPostgres(address: string, max: number): Promise<BenchDatabase> {
  const { default: pg } = await import("pg");
  // A lost connection shows in its next query.
  const pool = new pg.Pool({ connectionString: address, max, idleTimeoutMillis: 0 }).on("error", () => undefined);
  pool.on("connect", (session) => session.on("error", () => undefined));
  const rows = async (text: string): Promise<unknown[][]> => (await pool.query({ text, rowMode: "array" })).rows;
  const names = new Map<string, string>();
  return {
    address,
    rows,
    commit: async (statements) => {
      const session = await pool.connect();
      try {
        await session.query("BEGIN");
        for (const { sql: text, parameters: values } of statements)
          await session.query(values ? { name: names.getOrInsert(text, `s${names.size}`), text, values } : { text });
        await session.query("COMMIT");
      } catch (error) {
        session.release(true);
        throw error;
      }
      session.release();
    },
    countPrepared: async () => (await rows("SELECT FROM pg_prepared_xacts WHERE database = current_database()")).length,
    close: () => pool.end(),
  };
}

async function openMariadb(address: string, connectionLimit: number): Promise<BenchDatabase> {
  const { createPool } = await import("mariadb");
  const { hostname: host, port, username: user, pathname } = new URL(address);
  const place = { host, port: Number(port), user, database: pathname.slice(1) };
  // A connection that is reset on its return would lose its prepared statements.
  const pool = createPool({ ...place, connectionLimit, rowsAsArray: true, noControlAfterUse: true });
  return {
    address,
    rows: (sql) => pool.query(sql),
    commit: async (statements) => {
      const session = await pool.getConnection();
      try {
        await session.query("BEGIN");
        for (const { sql, parameters } of statements) await session.execute(sql, parameters);
        await session.query("COMMIT");
      } catch (error) {
        session.destroy();
        throw error;
      }
      await session.release();
    },
    countPrepared: async () => (await pool.query<unknown[]>("XA RECOVER")).length,
    close: () => pool.end(),
  };
}

function openSqlite(address: string): BenchDatabase {
  const database = new Database(address).exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
  const prepared = new Map<string, Database.Statement>();
  const run = (statement: Database.Statement, parameters: readonly unknown[] = []): unknown[][] =>
    statement.reader ? (statement.raw().all(parameters) as unknown[][]) : (statement.run(parameters), []);
  const commit = database.transaction((statements: readonly BenchStatement[]) => {
    for (const { sql, parameters } of statements)
      run(
        parameters ? prepared.getOrInsertComputed(sql, () => database.prepare(sql)) : database.prepare(sql),
        parameters,
      );
  });
  return {
    address,
    rows: async (sql) => run(database.prepare(sql)),
    commit: async (statements) => commit.immediate(statements),
    countPrepared: async () => 0,
    close: async () => void database.close(),
  };
}
