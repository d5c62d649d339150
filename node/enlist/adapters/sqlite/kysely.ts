/** Kysely's dialect for a service from `enlistSqlite`. */

import { checkFunction } from "../../../../runtime/base/errors/index.ts";
import { factsOf, sqlite } from "../../../../runtime/databases/sql/index.ts";
import { invalid } from "../../options.ts";
import type { Service } from "../service.ts";
import { lenderOf, type SqliteConnection, type SqliteLender } from "./service.ts";
import type { SqliteResult } from "../../routes/sqlite/statement.ts";
import { objectsOf, withIntegers } from "./values.ts";

interface KyselyQuery {
  readonly sql: string;
  readonly parameters: readonly unknown[];
  readonly query: { readonly kind: string; readonly returning?: unknown };
}

interface KyselyResult<Row> {
  readonly rows: Row[];
  readonly numAffectedRows?: bigint;
  readonly insertId?: bigint;
}

interface KyselyConnection {
  executeQuery<Row>(query: KyselyQuery): Promise<KyselyResult<Row>>;
  streamQuery<Row>(query: KyselyQuery): AsyncIterableIterator<KyselyResult<Row>>;
}

interface KyselyDriver {
  init(): Promise<void>;
  acquireConnection(): Promise<KyselyConnection>;
  beginTransaction(connection?: object): Promise<void>;
  commitTransaction(connection?: object): Promise<void>;
  rollbackTransaction(connection?: object): Promise<void>;
  releaseConnection(connection?: object): Promise<void>;
  savepoint?(connection: object, name: string): Promise<void>;
  rollbackToSavepoint?(connection: object, name: string): Promise<void>;
  releaseSavepoint?(connection: object, name: string): Promise<void>;
  destroy(): Promise<void>;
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
 * @param service what `enlistSqlite` returns
 */
export function kyselyDialect<Adapter, Compiler, Introspector, Db>(
  service: Service,
  kysely: SqliteClasses<Adapter, Compiler, Introspector, Db>,
): KyselyDialect<Adapter, Compiler, Introspector, Db> {
  const driver = driverOf(lenderOf(service));
  checkFunction((kysely as Partial<typeof kysely> | undefined)?.SqliteAdapter, "SqliteAdapter, of the module kysely,");
  return {
    createDriver: () => driver,
    // Kysely lends one connection at a time for SQLite, so a request that waits for a lock would stop its holder.
    createAdapter: () =>
      Object.defineProperty(new kysely.SqliteAdapter(), "supportsMultipleConnections", { value: true }),
    createQueryCompiler: () => new kysely.SqliteQueryCompiler(),
    createIntrospector: (db) => new kysely.SqliteIntrospector(db),
  };
}

class LentConnection implements KyselyConnection {
  readonly lent: SqliteConnection;
  /** Whether raw SQL has begun a transaction, and not ended it. */
  private hasBegun = false;

  constructor(lent: SqliteConnection) {
    this.lent = lent;
  }

  async executeQuery<Row>({ sql, parameters }: KyselyQuery): Promise<KyselyResult<Row>> {
    const result = await this.lent.run(sql, withIntegers(parameters));
    const kind = factsOf(sql, sqlite).controls[0]?.kind;
    if (kind === "begin" || kind === "commit" || kind === "rollback") this.hasBegun = kind === "begin";
    return kyselyResultOf(result);
  }

  /** @throws NemconError INVALID_REQUEST, since the statements that follow would commit one by one */
  release(): void {
    this.lent.release();
    if (this.hasBegun) throw invalid("BEGIN is refused here. Use db.transaction(), or end it within db.connection().");
  }

  async *streamQuery<Row>({ sql, parameters }: KyselyQuery): AsyncIterableIterator<KyselyResult<Row>> {
    for await (const result of this.lent.stream(sql, withIntegers(parameters))) yield kyselyResultOf(result);
  }
}

function kyselyResultOf<Row>(result: SqliteResult): KyselyResult<Row> {
  const { columns, changes, lastInsertRowid } = result;
  if (columns.length === 0) return { rows: [], numAffectedRows: BigInt(changes), insertId: BigInt(lastInsertRowid) };
  return { rows: objectsOf(result) as Row[] };
}

function driverOf(lender: SqliteLender): KyselyDriver {
  const named = (verb: string) => (connection: object, name: string) =>
    send(connection, `${verb} "${name.replaceAll('"', '""')}"`);
  return {
    init: () => Promise.resolve(),
    acquireConnection: async () => new LentConnection(await lender()),
    beginTransaction: (connection, settings?: { readonly accessMode?: string }) =>
      send(connection, settings?.accessMode === "read only" ? "BEGIN DEFERRED" : "BEGIN"),
    commitTransaction: (connection) => send(connection, "COMMIT"),
    rollbackTransaction: (connection) => send(connection, "ROLLBACK"),
    savepoint: named("SAVEPOINT"),
    rollbackToSavepoint: named("ROLLBACK TO"),
    releaseSavepoint: named("RELEASE"),
    releaseConnection: async (connection) => (connection as LentConnection).release(),
    destroy: () => Promise.resolve(),
  };
}

async function send(connection: object | undefined, text: string): Promise<void> {
  await (connection as LentConnection).lent.run(text);
}
