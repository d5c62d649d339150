/** A service whose database is a SQLite participant. It has no pool, so nemcon's drivers borrow their loans here. */

import type { Parameter, Value } from "../../../runtime/values/index.ts";
import { propertyOf } from "../../endings.ts";
import { BranchRoute } from "../branch/route.ts";
import { branchOptions, BranchSession, type BranchOptions, type BranchPool } from "../branch/session.ts";
import { carryOnTo } from "../calls/services.ts";
import { currentContext } from "../context.ts";
import { checkOptions, invalid } from "../options.ts";
import { noteStatement } from "../plain-transactions.ts";
import type { PartRoute } from "../ports.ts";
import type { TransactionScope } from "../scope-ports.ts";
import { Gate } from "../gate/gate.ts";
import { serviceOf, type EnlistedService, type GrpcService } from "../service.ts";
import { refusesWrites } from "../strict.ts";
import { holdShutdown } from "../waiting-work.ts";
import { sqliteStatement, type SqliteResult } from "./statement.ts";
import { UnjoinedWork } from "./unjoined.ts";
import { rowsOf, withIntegers } from "./values.ts";

export interface SqliteService extends GrpcService {
  /** For a service without an ORM: runs one statement in the transaction of the running request. @returns its rows */
  readonly query: (sql: string, parameters?: readonly Parameter[]) => Promise<Record<string, Value>[]>;
}

export interface SqliteConnection {
  /** @param values a number is REAL, and a bigint INTEGER */
  run(text: string, values?: readonly Parameter[]): Promise<SqliteResult>;
  release(): void;
}

/** Lends a connection that belongs to the running request. */
export type SqliteLender = () => Promise<SqliteConnection>;

const LENDER = Symbol.for("nemcon.sqlite");

/**
 * As `enlist`, for a SQLite participant. Give the result to `kyselyDialect`, `drizzleDatabase` or `prismaAdapter`.
 *
 * @throws NemconError INVALID_REQUEST
 */
export function enlistSqlite(given: BranchOptions): SqliteService {
  checkOptions({ ...given });
  const options = branchOptions({ ...given });
  const pool: BranchPool = { options, gate: new Gate(options), openRoute: (scope) => openRoute(scope, pool) };
  carryOnTo(options);
  const unjoined = new UnjoinedWork(options);
  const lender: SqliteLender = async () => {
    const context = currentContext();
    const isRefused = refusesWrites(options, context);
    const joined = context?.kind === "scope" && !isRefused ? await context.borrow(pool) : null;
    const loan = joined ?? unjoined.borrow(isRefused);
    const endHold = context?.kind === "scope" && joined === null ? holdShutdown(pool) : null;
    const open = context?.kind === "unjoined" ? context.openTransactions : undefined;
    return {
      run: async (text, values = []) => {
        noteStatement(open, loan, text);
        return (await loan.run(sqliteStatement(text, values))) as SqliteResult;
      },
      release: () => {
        open?.delete(loan);
        loan.release(false);
        endHold?.();
      },
    };
  };
  const query: SqliteService["query"] = async (sql, parameters = []) => {
    const result = await runAlone(lender, sql, withIntegers(parameters));
    return rowsOf(result).map((row) =>
      Object.fromEntries(result.columns.map(({ name }, at) => [name, row[at] ?? null])),
    );
  };
  return Object.assign(serviceOf(pool), { query, [LENDER]: lender });
}

async function openRoute(scope: TransactionScope, pool: BranchPool): Promise<PartRoute> {
  const session = await BranchSession.open(scope, pool.options, await scope.ticketFor(pool));
  // Another database, or an earlier release, would run the service's first write before its answer showed that.
  try {
    await sqliteStatement("SELECT 1", []).runOn(session);
  } catch (thrown) {
    await session.leave().catch(() => undefined);
    throw thrown;
  }
  return new BranchRoute({ session, isolation: "serializable", connection: null, target: session });
}

export function isService(value: unknown): value is EnlistedService {
  return propertyOf(value, "middleware") !== undefined;
}

/** @throws NemconError INVALID_REQUEST */
export function lenderOf(service: EnlistedService): SqliteLender {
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
