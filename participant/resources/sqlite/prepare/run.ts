/** One statement, run on the work connection, and what it returns, within the limits. */

import type Database from "better-sqlite3";
import { assert } from "../../../../protocols/index.ts";
import {
  nativeResult,
  type OperationResult,
  type SqlOperation,
  type SqlValue,
} from "../../../../runtime/base/values/index.ts";
import { refused } from "../../../sql/refusal.ts";
import { countRow, type ResultBudget } from "../../../sql/results.ts";
import type { WorkConnection } from "./connection.ts";
import type { Bound } from "../statements/parameters.ts";
import { type Analysis, bindings, type ResultColumns } from "../statements/analysis.ts";

type Prepared = Database.Statement<unknown[], SqlValue[]>;

/** @throws Refusal, or SQLite's error; then the statement has left nothing behind but for OR FAIL, and the whole call is undone */
export function run(
  work: WorkConnection,
  text: string,
  analysis: Analysis,
  bound: Bound,
  budget: ResultBudget,
): OperationResult {
  assert(work.isInCall, "a statement runs only where its writes are taken back");
  const prepared = work.rows.prepare(text);
  const parameters = bindings(bound);
  if (!prepared.reader) {
    const { changes } = prepared.run(...parameters);
    stillInside(work);
    return { rowsAffected: changes, columns: [], rows: [] };
  }
  const columns = analysis.columns.map(({ name }) => name);
  const rows = collect(prepared, parameters, budget);
  stillInside(work);
  const rowsAffected = analysis.isReadonly
    ? rows.length
    : Number(work.rows.prepare("SELECT changes()").get()?.[0] ?? 0n);
  return { rowsAffected, columns, rows };
}

/** Whether the caller can learn a hidden rowid from the statement. better-sqlite3 reports that of an INSERT without rows. */
export function revealsRowids({ native }: SqlOperation, analysis: Analysis): boolean {
  return analysis.namesRowids || (native !== undefined && analysis.insertsHiddenRowid && analysis.columns.length === 0);
}

/** Adds what better-sqlite3 reports of a statement that has just run. @throws Refusal */
export function nativeResultOf(
  { native }: SqlOperation,
  { rows, rowsAffected: changes }: OperationResult,
  columns: ResultColumns,
  lastInsertRowid: bigint,
): OperationResult {
  if (native !== "query") throw refused(`Only MariaDB and MySQL take a native ${native}.`);
  return nativeResult({
    head: { database: "sqlite", columns, changes, lastInsertRowid: String(lastInsertRowid) },
    rows,
  });
}

/** @throws Refusal LIMIT_EXCEEDED, or STATEMENT_FAILED for text that is not UTF-8 */
function collect(prepared: Prepared, parameters: readonly unknown[], budget: ResultBudget): SqlValue[][] {
  const rows: SqlValue[][] = [];
  for (const row of prepared.iterate(...parameters)) {
    rows.push(row);
    countRow(row, rows.length, budget);
  }
  return rows;
}

/** A rollback inside a statement (RAISE(ROLLBACK) out of sight) ends the transaction under it. */
function stillInside(work: WorkConnection): void {
  if (!work.db.inTransaction)
    throw refused("The statement rolled the whole transaction back. Use ABORT instead of ROLLBACK.");
}
