/** Operations that the owner of an embedded participant writes as functions (docs/reference/applications.md). */

import { isPromise } from "node:util/types";
import {
  Result,
  resultFrom,
  toSqlOperation,
  toSqlValue,
  type OperationResult,
  type PlainParameter,
  type SqlOperation,
  type SqlStatement,
  type Value,
} from "../../runtime/base/values/index.ts";

/** What an argument of each type is in a function. An integer is a number where that is exact, otherwise a bigint. */
interface ArgumentValues {
  readonly integer: number | bigint;
  readonly number: number;
  readonly text: string;
  readonly blob: Uint8Array;
}

export type ArgumentTypes = Readonly<Record<string, keyof ArgumentValues>>;

export type ArgumentsOf<Types extends ArgumentTypes> = {
  readonly [Name in keyof Types]: ArgumentValues[Types[Name]];
};

/** The branch of the transaction that calls the operation. */
export interface OperationBranch {
  /**
   * Runs a statement in the transaction, like `sql` of a client. After a statement that failed no other one runs, and the
   * operation fails, whatever the function does with the error.
   */
  readonly sql: (
    statement: string,
    parameters?: readonly PlainParameter[] | Row,
    options?: Pick<SqlStatement, "expect" | "forUpdate">,
  ) => Result;
}

type Row = Readonly<Record<string, PlainParameter>>;

export interface OperationFunction<Types extends ArgumentTypes = ArgumentTypes> {
  /** The type of each argument. Default: there is none. */
  readonly arguments?: Types;
  /**
   * Runs in the caller's transaction, and again from its start after a conflict: it should do nothing that a rollback does
   * not undo. It is never run again once the branch is prepared. An error that it throws fails the operation.
   *
   * @returns what the caller gets: the result of a statement, a row of at least one column, or several; nothing: a result
   *   without rows
   */
  run(branch: OperationBranch, given: ArgumentsOf<Types>): Result | Row | readonly Row[] | void;
}

/** Gives the arguments of `run` their types. */
export function defineOperation<const Types extends ArgumentTypes = Readonly<Record<string, never>>>(
  operation: OperationFunction<Types>,
): OperationFunction<Types> {
  return operation;
}

/** @throws what the function throws, and TypeError where it returns what is no result */
export function runFunction(
  operation: OperationFunction,
  given: Readonly<Record<string, Value>>,
  execute: (statement: SqlOperation) => OperationResult,
): OperationResult {
  const known = new Map<unknown, OperationResult>();
  const branch: OperationBranch = {
    sql: (sql, parameters = [], options = {}) => {
      const returned = execute(toSqlOperation({ sql, parameters, ...options }));
      const { rowsAffected, columns, rows } = resultFrom(returned, false);
      // Lists of its own: if the function changed those of `returned`, the caller could not read the branch's results.
      const result = new Result(rowsAffected, [...columns], [...rows]);
      known.set(result, returned);
      return result;
    },
  };
  const returned: unknown = operation.run(branch, given as ArgumentsOf<ArgumentTypes>);
  return known.get(returned) ?? resultOf(returned);
}

/** Whether the error is one that programs throw by mistake, and hardly ever on purpose. */
export function isMistake(error: unknown): error is Error {
  return error instanceof TypeError || error instanceof ReferenceError || error instanceof RangeError;
}

const NOTHING: OperationResult = { rowsAffected: 0, columns: [], rows: [] };

function resultOf(returned: unknown): OperationResult {
  if (returned === undefined) return NOTHING;
  if (isPromise(returned)) {
    // Nobody waits for it, and a rejection that nobody handles would end the process.
    returned.catch(() => undefined);
    throw new TypeError(
      "The function returned a promise. It has to be synchronous: the transaction does not wait for it.",
    );
  }
  const rows: readonly unknown[] =
    returned instanceof Result ? returned.objects() : Array.isArray(returned) ? Array.from(returned) : [returned];
  if (!rows.every(isRow))
    throw new TypeError(
      "The function has to return the result of a statement, an object as a row, a list of them, or nothing.",
    );
  // Such as {} or a Map. The encoding of results has no such rows.
  if (rows.some((row) => Object.keys(row).length === 0))
    throw new TypeError(
      "The function returned a row without columns. A row is an object with a property for each column; for no rows, return nothing.",
    );
  const columns = [...new Set(rows.flatMap((row) => Object.keys(row)))];
  const values = rows.map((row) => columns.map((column) => toSqlValue(row[column] ?? null, column, "the result")));
  return { rowsAffected: rows.length, columns, rows: values };
}

function isRow(value: unknown): value is Row {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);
}
