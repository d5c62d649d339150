/** Kysely: on a service's own PostgreSQL, and through a SQLite participant. */

import { checkFunction } from "../../runtime/errors/index.ts";
import type { Parameters } from "../../runtime/values/index.ts";
import {
  checkBranch,
  noOwnTransaction,
  noStream,
  withBuffers,
  type KyselyConnection,
  type KyselyDriver,
  type KyselyQuery,
  type KyselyResult,
  type OrmBranch,
} from "../branch.ts";
import { type EndingGuard } from "../endings.ts";
import type { EnlistedService } from "../enlist/adapters/earlier-types.ts";
import { kyselyDriverOf } from "../enlist/adapters/sqlite/kysely.ts";
import { isService, lenderOf } from "../enlist/adapters/sqlite/service.ts";
import {
  joinThrough,
  type Orm,
  type OrmWork,
  type RowsResult,
  type TicketHeader,
  type WithTicketOptions,
} from "../join.ts";

interface KyselyTransaction {
  executeQuery(query: never): PromiseLike<RowsResult>;
}

interface TransactionBuilder<Db> {
  execute(body: (db: Db) => Promise<unknown>): PromiseLike<unknown>;
}

interface Kysely<Db, Level> {
  transaction(): TransactionBuilder<Db> & { setIsolationLevel(level: Level): TransactionBuilder<Db> };
}

interface KyselyOptions<Level> {
  readonly isolationLevel?: Level | undefined;
}

/**
 * Runs `work` in `kysely.transaction()`, as a part of the transaction that gave the ticket.
 *
 * @returns what `work` returns @throws what `work` or Kysely throws; NemconError TICKET_REFUSED
 */
export function joinKysely<Db extends KyselyTransaction, Level, T>(
  kysely: Kysely<Db, Level>,
  ticket: TicketHeader,
  work: OrmWork<Db, T>,
  options?: WithTicketOptions<KyselyOptions<Level>>,
): Promise<T> {
  const orm: Orm<Db, KyselyOptions<Level>> = {
    transaction: (body, { isolationLevel } = {}) => {
      const builder = kysely.transaction();
      return (isolationLevel === undefined ? builder : builder.setIsolationLevel(isolationLevel)).execute(body);
    },
    rows: async (db, sql, value) => (await db.executeQuery(raw(sql, [value]))).rows,
    execute: (db, sql) => db.executeQuery(raw(sql, [])),
    guarded,
  };
  return joinThrough(orm, ticket, work, options);
}

interface WithExecutor {
  getExecutor?(): { provideConnection(use: (connection: unknown) => Promise<void>): Promise<void> };
}

async function guarded<Db>(db: Db, guard: EndingGuard): Promise<Db> {
  await (db as WithExecutor)
    .getExecutor?.()
    .provideConnection((connection) => Promise.resolve(guard.watch(connection, "executeQuery")));
  return db;
}

/** What Kysely's `CompiledQuery.raw` returns. */
function raw(sql: string, parameters: readonly string[]): never {
  const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
  return { sql, parameters, query, queryId: { queryId: "nemcon" } } as never;
}

/** The module `kysely`, or these three of its exports. */
interface SqliteClasses<Adapter, Compiler, Introspector, Db> {
  readonly SqliteAdapter: new () => Adapter;
  readonly SqliteQueryCompiler: new () => Compiler;
  readonly SqliteIntrospector: new (db: Db) => Introspector;
}

interface KyselyDialect<Adapter, Compiler, Introspector, Db> {
  createDriver(): KyselyDriver;
  createAdapter(): Adapter;
  createQueryCompiler(): Compiler;
  createIntrospector(db: Db): Introspector;
}

/**
 * A dialect for a SQLite participant: `new Kysely({ dialect: kyselyDialect(service, kysely) })`. It refuses `stream`
 * with INVALID_REQUEST, except on a service's own connection.
 *
 * @param branch what `enlistSqlite` returns; or `tx.on(name)`, and then it refuses `transaction` too
 */
export function kyselyDialect<Adapter, Compiler, Introspector, Db>(
  branch: OrmBranch | EnlistedService,
  kysely: SqliteClasses<Adapter, Compiler, Introspector, Db>,
): KyselyDialect<Adapter, Compiler, Introspector, Db> {
  const driver = isService(branch) ? kyselyDriverOf(lenderOf(branch)) : driverOver(branch);
  checkFunction((kysely as Partial<typeof kysely> | undefined)?.SqliteAdapter, "SqliteAdapter, of the module kysely,");
  return {
    createDriver: () => driver,
    // Kysely lends one connection at a time for SQLite, so a request that waits for a lock would stop its holder.
    createAdapter: () =>
      Object.defineProperty(new kysely.SqliteAdapter(), "supportsMultipleConnections", { value: isService(branch) }),
    createQueryCompiler: () => new kysely.SqliteQueryCompiler(),
    createIntrospector: (db) => new kysely.SqliteIntrospector(db),
  };
}

function driverOver(branch: OrmBranch): KyselyDriver {
  checkBranch(branch);
  const nothing = (): Promise<void> => Promise.resolve();
  const refuse = (): Promise<void> => Promise.reject(noOwnTransaction("Kysely's transaction()"));
  const connection: KyselyConnection = {
    executeQuery: (query) => execute(branch, query),
    streamQuery: noStream,
  };
  return {
    init: nothing,
    acquireConnection: () => Promise.resolve(connection),
    beginTransaction: refuse,
    commitTransaction: refuse,
    rollbackTransaction: refuse,
    releaseConnection: nothing,
    destroy: nothing,
  };
}

async function execute<Row>(branch: OrmBranch, { sql, parameters, query }: KyselyQuery): Promise<KyselyResult<Row>> {
  const needsId = query.kind === "InsertQueryNode" && query.returning === undefined;
  // A branch keeps the order of calls, so no other statement comes between these two.
  const [{ columns, rows, rowsAffected }, id] = await Promise.all([
    branch.sql(sql, parameters as Parameters),
    needsId ? branch.sql("SELECT last_insert_rowid()") : null,
  ]);
  const objects = rows.map((row) => Object.fromEntries(withBuffers(row).map((value, at) => [columns[at], value])));
  return {
    rows: objects as Row[],
    ...(columns.length === 0 && { numAffectedRows: BigInt(rowsAffected) }),
    ...(id !== null && { insertId: BigInt(id.rows[0]?.[0] as number | bigint) }),
  };
}
