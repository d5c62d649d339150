/** An operation that the owner wrote as a function: its statements run in the branch like any others. */

import { isError } from "../../../../runtime/base/errors/index.ts";
import { limits, type OperationResult, type SqlOperation } from "../../../../runtime/base/values/index.ts";
import type { FunctionOperation } from "../../../tables/index.ts";
import { type Failure, failureOf } from "../statements/failure.ts";
import { Refusal } from "../../../sql/refusal.ts";
import { countRow, type ResultBudget } from "../../../sql/results.ts";

/** The first statement of a function that failed. */
interface FailedStatement {
  /** What the function was thrown. It may have changed it since. */
  readonly error: unknown;
  /** Why the statement failed. @throws what is a fault of this program */
  readonly failure: () => Failure;
}

/**
 * After a statement that failed no other runs, and the operation fails even if the function catches the error: only the
 * whole call can be undone, and SQLite may have ended the transaction, without which a statement writes into the file.
 *
 * @param operate runs a statement in the branch @throws Refusal
 */
export function callFunction(
  { name, run }: FunctionOperation,
  operate: (statement: SqlOperation) => OperationResult,
  budget: ResultBudget,
): OperationResult {
  const results = new Set<OperationResult>();
  const state: { failed: FailedStatement | null; isOver: boolean } = { failed: null, isOver: false };
  const execute = (statement: SqlOperation): OperationResult => {
    if (state.isOver) throw new Error(`${name} is over: it can run no more statements.`);
    if (state.failed !== null) throw state.failed.error;
    try {
      if (results.size >= limits.operationsPerBranch)
        throw new Refusal("LIMIT_EXCEEDED", `An operation runs at most ${limits.operationsPerBranch} statements.`);
      const result = operate(statement);
      results.add(result);
      return result;
    } catch (error) {
      state.failed = { error, failure: settled(() => failureOf(error)) };
      throw error;
    }
  };
  let returned: OperationResult;
  try {
    returned = run(execute);
  } catch (error) {
    throw refusalOf(name, error, state.failed);
  } finally {
    state.isOver = true;
  }
  if (state.failed !== null) throw refusalOf(name, state.failed.error, state.failed);
  // Rows of statements are counted.
  if (!results.has(returned)) for (const [at, row] of returned.rows.entries()) countRow(row, at + 1, budget);
  return returned;
}

/** The reason is that of the statement, if one failed; the words are those of the error that the function threw. */
function refusalOf(name: string, thrown: unknown, failed: FailedStatement | null): Refusal {
  if (failed === null) return new Refusal("OPERATION_REFUSED", `${name}: ${textOf(thrown)}`);
  const { reason, detail, code } = failed.failure();
  return new Refusal(reason, `${name}: ${thrown === failed.error ? detail : textOf(thrown)}`, code);
}

/** What a function threw, as text. It may be any value, and looking at it may throw again. */
function textOf(thrown: unknown): string {
  try {
    return String(isError(thrown) ? thrown.message : thrown);
  } catch {
    return "it threw a value that can't be converted to text";
  }
}

/** Runs a function now, and gives or throws later what came of it. */
function settled<T>(run: () => T): () => T {
  try {
    const value = run();
    return () => value;
  } catch (error) {
    return () => {
      throw error;
    };
  }
}
