/** The private members of TypeORM. */

import { isSqliteDatabase, type SqliteDatabase } from "./better-sqlite3.ts";
import { checkMembers, memberAt } from "./members.ts";

export interface TypeOrmDriver {
  /** The pool for PostgreSQL. All pools are absent until `initialize`. */
  readonly master?: object;
  /** The pool for MySQL. */
  readonly pool?: object;
  /** The pools for MySQL with the option `replication`. */
  readonly poolCluster?: object;
  obtainMasterConnection(): unknown;
  obtainSlaveConnection(): unknown;
  disconnect(): unknown;
  createQueryRunner(mode: unknown): TypeOrmRunner;
}

export interface TypeOrmRunner {
  readonly broadcaster: { broadcast(event: string, ...more: unknown[]): Promise<void> };
  readonly isTransactionActive: boolean;
  isReleased: boolean;
  /** Subscribers keep their state here. `save` replaces it for the time of its work. */
  data: unknown;
  databaseConnection: unknown;
  databaseConnectionPromise: unknown;
  release(): Promise<void>;
}

/** @throws NemconError INVALID_REQUEST */
export function checkRunner(runner: TypeOrmRunner): void {
  checkMembers("typeorm", runner, { "broadcaster.broadcast": "function" });
}

export function hasCommitSubscriber(dataSource: object): boolean {
  const subscribers = memberAt(dataSource, "subscribers") as readonly object[];
  return subscribers.some((each) => "afterTransactionCommit" in each);
}

/** Lets a released query runner borrow a connection again, for the time of `work`. */
export async function reopened(runner: TypeOrmRunner, work: () => Promise<void>): Promise<void> {
  if (!runner.isReleased) return work();
  runner.isReleased = false;
  runner.databaseConnection = undefined;
  runner.databaseConnectionPromise = undefined;
  try {
    await work();
  } finally {
    // A query that nobody has awaited may still be borrowing, and its connection would never be released.
    await Promise.allSettled([Promise.resolve(runner.databaseConnectionPromise)]);
    await runner.release();
  }
}

/** The name of the primary in `poolCluster`. */
export const PRIMARY_NODE = "MASTER";

/** @returns null: it is no DataSource @throws NemconError INVALID_REQUEST */
export function typeOrmDriverOf(target: unknown): TypeOrmDriver | null {
  if (memberAt(target, "driver.createQueryRunner") === undefined) return null;
  const driver = memberAt(target, "driver");
  checkMembers("typeorm", driver, {
    obtainMasterConnection: "function",
    obtainSlaveConnection: "function",
    disconnect: "function",
  });
  return driver as TypeOrmDriver;
}

export interface TypeOrmSqliteDriver extends TypeOrmDriver {
  readonly databaseConnection: SqliteDatabase;
  createQueryRunner(): TypeOrmSqliteRunner;
}

export interface TypeOrmSqliteRunner extends TypeOrmRunner {
  query: (this: unknown, text: string, values?: unknown[], ...more: unknown[]) => Promise<unknown>;
  startTransaction(level: unknown): Promise<void>;
}

export function isSqliteDriver(driver: TypeOrmDriver): driver is TypeOrmSqliteDriver {
  return isSqliteDatabase(memberAt(driver, "databaseConnection"));
}

export function newSqliteRunner(driver: TypeOrmSqliteDriver, like: TypeOrmSqliteRunner): TypeOrmSqliteRunner {
  return Reflect.construct(like.constructor, [driver]) as TypeOrmSqliteRunner;
}

/**
 * The runner's `query`, with its logs, events and errors, over `send`. That method awaits only the preparing of a
 * statement, so the statement runs then, and the prepared statement hands out its result.
 *
 * @throws NemconError INVALID_REQUEST
 */
export function queryWith(
  runner: TypeOrmSqliteRunner,
  send: (text: string, values: readonly unknown[]) => Promise<unknown>,
): TypeOrmSqliteRunner["query"] {
  checkMembers("typeorm", runner, { getStmt: "function" });
  const { query } = runner;
  return (text, values, ...more) => {
    const getStmt = async (): Promise<object> => {
      try {
        const bound = (values ?? []).map((value) => (typeof value === "boolean" ? Number(value) : value));
        const result = await send(text, bound);
        return { reader: Array.isArray(result), all: () => result, run: () => result };
      } catch (thrown) {
        const run = (): never => {
          throw thrown;
        };
        return { reader: false, run };
      }
    };
    return query.call(Object.assign(Object.create(runner), { getStmt }), text, values, ...more);
  };
}
