/**
 * better-sqlite3 below Knex and TypeORM. Its methods are synchronous, so no stand-in could have them. Each borrowed
 * connection gets an asynchronous `query` instead, which knex.ts and typeorm.ts call in place of those methods.
 */

import { sqlite } from "../../../../runtime/databases/sql/index.ts";
import type { Parameter, SqlValue } from "../../../../runtime/base/values/index.ts";
import type { PreparedStatement, SqliteHeader } from "../../packages/better-sqlite3.ts";
import type { BranchOptions } from "../branch/session.ts";
import { currentScope } from "../../core/context.ts";
import { invalid } from "../../options.ts";
import type { Lender, Loan, PoolDriver } from "../../core/ports.ts";
import type { EnlistedPool } from "../../core/scope-ports.ts";
import { STRAY_WRITE } from "../../core/strict.ts";
import type { OwnCall, OwnConnection } from "./own-connection.ts";
import { sqlitePool } from "./pool.ts";
import type { OwnDatabase } from "./pragmas.ts";
import { sqliteStatement, type SqliteResult } from "./statement.ts";

/** What the driver's `all` or `run` returns. */
export type DriverResult = unknown[] | SqliteHeader;

export const OWN_CONNECTION = Symbol.for("nemcon.sqlite.own");

export interface QueryConnection {
  /** null: it is a stand-in. */
  readonly [OWN_CONNECTION]: OwnConnection | null;
  /** @param safeIntegers absent: as the connection has it */
  query(text: string, values: readonly unknown[], safeIntegers?: boolean): Promise<DriverResult>;
}

export const NO_CHANGE: SqliteHeader = { changes: 0, lastInsertRowid: 0 };

export const SYNCHRONOUS =
  "Synchronous calls of a SQLite driver can't join a transaction, whose statements run at the participant. Use Knex or TypeORM over better-sqlite3, or enlistSqlite with Kysely, Drizzle, Prisma or service.query (docs/use/orms.md#on-sqlite).";

/** @param lender lends connections that are a `QueryConnection` */
export function sqliteRoutes(lender: Lender, options: BranchOptions): [PoolDriver, EnlistedPool] {
  let hasSafeIntegers = false;
  const checkFile = async (): Promise<OwnDatabase> => {
    const connection = await lender.take();
    try {
      const own = (connection as QueryConnection)[OWN_CONNECTION];
      own?.checkServed(options.participant);
      hasSafeIntegers = own?.hasSafeIntegers === true;
      return own?.database;
    } finally {
      lender.give(connection, false);
    }
  };
  const driver: PoolDriver = {
    dialect: sqlite,
    standIn: (loan) => standIn(loan, hasSafeIntegers),
    // Under PRAGMA query_only no transaction could take its turn, so the stand-in refuses writes itself.
    setReadOnly: () => Promise.resolve(),
    isRefusedWrite: () => false,
    writingFunctions: () => Promise.resolve([]),
  };
  return [driver, sqlitePool(options, checkFile)];
}

/** @param values the arguments of the driver's `all` or `run` */
export function ownCall(
  borrower: object,
  text: string,
  values: readonly unknown[],
  safeIntegers: boolean,
): OwnCall<DriverResult> {
  const execute = (prepared: PreparedStatement): DriverResult =>
    prepared.safeIntegers(safeIntegers).reader ? prepared.all(...values) : prepared.run(...values);
  return { borrower, text, execute, begun: NO_CHANGE };
}

function standIn(loan: Loan, hasSafeIntegers: boolean): QueryConnection {
  const query: QueryConnection["query"] = async (text, values, safeIntegers) => {
    const statement = sqliteStatement(text, values.flat().map(parameterOf));
    if (loan.connection === null)
      return driverResultOf((await loan.run(statement)) as SqliteResult, safeIntegers ?? hasSafeIntegers);
    if (statement.meaning.kind === "write") throw invalid(STRAY_WRITE);
    return (loan.connection as QueryConnection).query(text, values, safeIntegers);
  };
  const synchronous = { prepare: refuse, exec: refuse, pragma: refuse, transaction: refuse };
  return { ...synchronous, [OWN_CONNECTION]: null, query };
}

function refuse(): never {
  throw currentScope()?.refuse(SYNCHRONOUS) ?? invalid(SYNCHRONOUS);
}

/** Takes the values that the driver takes, and no others. */
function parameterOf(value: unknown): Parameter {
  if (value === null || value === undefined || Number.isNaN(value)) return null;
  if (typeof value === "string" || typeof value === "number" || typeof value === "bigint") return value;
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  throw new TypeError("SQLite3 can only bind numbers, strings, bigints, buffers, and null");
}

function driverResultOf({ columns, rows, changes, lastInsertRowid }: SqliteResult, isSafe: boolean): DriverResult {
  if (columns.length === 0) return { changes, lastInsertRowid: (isSafe ? BigInt : Number)(lastInsertRowid) };
  const valueOf = (value: SqlValue | undefined): unknown => {
    if (value instanceof Uint8Array) return Buffer.from(value);
    return typeof value === "bigint" && !isSafe ? Number(value) : value;
  };
  return rows.map((row) => Object.fromEntries(columns.map(({ name }, at) => [name, valueOf(row[at])])));
}
