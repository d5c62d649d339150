/** A service whose database is a SQLite participant. It has no pool, so nemcon's drivers borrow their loans here. */

import { sqlite } from "../../../../runtime/databases/sql/index.ts";
import type { Parameter, Value } from "../../../../runtime/base/values/index.ts";
import { propertyOf } from "../../properties.ts";
import { isLibsql, NO_LIBSQL } from "../../packages/libsql.ts";
import { branchOptions, type BranchOptions } from "../../routes/branch/session.ts";
import { carryOnTo } from "../../calls/services.ts";
import { currentContext } from "../../core/context.ts";
import type { Loan } from "../../core/ports.ts";
import { checkOptions, invalid } from "../../options.ts";
import { noteStatement } from "../../effects/plain-transactions.ts";
import { serviceOf, type Service } from "../service.ts";
import { isReadOnlyCall, refuseWrite } from "../../core/read-only-call.ts";
import { refusesWrites, STRAY_WRITE } from "../../core/strict.ts";
import { delayShutdown, holdShutdown } from "../../core/waiting-work.ts";
import { OwnWork } from "../../routes/sqlite/own-work.ts";
import { sqlitePool } from "../../routes/sqlite/pool.ts";
import { sqliteStatement, type SqliteResult } from "../../routes/sqlite/statement.ts";
import { objectsOf, withIntegers } from "./values.ts";

export interface SqliteOptions extends BranchOptions {
  /** Opens a new connection of better-sqlite3 to the participant's file, for requests without a ticket. */
  readonly open: () => object;
}

export interface SqliteService extends Service {
  /** For a service without an ORM: runs one statement in the transaction of the running request. @returns its rows */
  readonly query: (sql: string, parameters?: readonly Parameter[]) => Promise<Record<string, Value>[]>;
}

export interface SqliteConnection {
  /** @param values a number is REAL, and a bigint INTEGER */
  run(text: string, values?: readonly Parameter[]): Promise<SqliteResult>;
  /** @throws NemconError INVALID_REQUEST unless it is the service's own connection */
  stream(text: string, values: readonly Parameter[]): AsyncIterable<SqliteResult>;
  release(): void;
}

/** Lends a connection that belongs to the running request. */
export type SqliteLender = () => Promise<SqliteConnection>;

const NEEDS_OPEN =
  'enlistSqlite needs a function that opens the participant\'s file, for requests without a ticket: add open: () => new Database("shop.db").';
const LENDER = Symbol.for("nemcon.sqlite");

/**
 * As `enlist`, for a SQLite participant. Give the result to `kyselyDialect`, `drizzleDatabase` or `prismaAdapter`.
 *
 * @throws NemconError INVALID_REQUEST
 * @example
 * ```ts
 * const service = enlistSqlite({ client, participant: "stock", open: () => new Database("stock.db") });
 * app.use(service.middleware);
 * const rows = await service.query("SELECT free FROM stock WHERE item = ?", ["lamp"]);
 * ```
 */
export function enlistSqlite(given: SqliteOptions): SqliteService {
  if (isLibsql(given) || isLibsql(propertyOf(given, "client"))) throw invalid(NO_LIBSQL);
  const { open: openOwn, ...others } = { ...given };
  checkOptions(others);
  const options = branchOptions(others);
  if (typeof openOwn !== "function") throw invalid(NEEDS_OPEN);
  const own: OwnWork = new OwnWork(openOwn, (statement) => void delayShutdown(pool, statement));
  const pool = sqlitePool(options, () => own.checkServed(options.participant));
  carryOnTo(options);
  const lender: SqliteLender = async () => {
    const context = currentContext();
    const isRefused = refusesWrites(options, context);
    const joined = context?.kind === "scope" && !isRefused ? await context.borrow(pool) : null;
    const refuse = (): Error => (isReadOnlyCall(context) ? refuseWrite(context) : invalid(STRAY_WRITE));
    const ownLoan = joined === null ? own.borrow(isRefused ? refuse : null) : null;
    const loan = (joined ?? ownLoan) as Loan;
    const endHold = context?.kind === "scope" && joined === null ? holdShutdown(pool) : null;
    const open = context?.kind === "unjoined" ? context.openTransactions : undefined;
    return {
      run: async (text, values = []) => {
        noteStatement(open, loan, text, sqlite);
        return (await loan.run(sqliteStatement(text, values))) as SqliteResult;
      },
      stream: (text, values) => ownLoan?.stream(text, values) ?? noStream(),
      release: () => {
        open?.delete(loan);
        loan.release(false);
        endHold?.();
      },
    };
  };
  const query: SqliteService["query"] = async (sql, parameters = []) =>
    objectsOf(await runAlone(lender, sql, withIntegers(parameters)));
  return Object.assign(serviceOf(pool), { query, [LENDER]: lender });
}

function noStream(): never {
  throw invalid(
    "Kysely's stream() is refused, since nemcon returns all rows of a result at once. Read pages with LIMIT.",
  );
}

/** @throws NemconError INVALID_REQUEST */
export function lenderOf(service: Service): SqliteLender {
  const lender = (service as { readonly [LENDER]?: SqliteLender } | undefined)?.[LENDER];
  if (lender === undefined) throw invalid("This driver is for SQLite: pass what enlistSqlite has returned.");
  return lender;
}

/** Runs one statement on a connection of its own. */
export async function runAlone(
  lender: SqliteLender,
  text: string,
  values: readonly Parameter[],
): Promise<SqliteResult> {
  // The statements that follow would run on other connections, and no ROLLBACK would undo them.
  if (sqliteStatement(text, values).meaning.kind === "begin")
    throw invalid("BEGIN is refused here. Use the ORM's method for transactions.");
  const connection = await lender();
  return connection.run(text, values).finally(() => connection.release());
}
