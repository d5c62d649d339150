/** Limits and expectations for what statements return, alike in every kind of database. */

import { limits, type SqlValue } from "../../runtime/base/values/index.ts";
import type { DefinedStatement } from "../tables/index.ts";
import { Refusal } from "./refusal.ts";

export interface ResultLimits {
  /** Rows of one statement. */
  readonly rows: number;
  /** Bytes of all statements together. */
  readonly bytes: number;
}

/** Bytes returned so far by the operations of one call. */
export interface ResultBudget {
  bytes: number;
}

export const BRANCH_LIMITS: ResultLimits = { rows: limits.rowsPerResult, bytes: limits.resultBytesPerBranch };

/** @param number the row's in its result, from 1 @throws Refusal LIMIT_EXCEEDED */
export function countRow(row: readonly SqlValue[], number: number, budget: ResultBudget, most = BRANCH_LIMITS): void {
  if (number > most.rows)
    throw new Refusal(
      "LIMIT_EXCEEDED",
      `The statement returns more than ${most.rows} rows. Ask for fewer, with LIMIT or a narrower WHERE.`,
    );
  for (const value of row) budget.bytes += sizeOf(value);
  if (budget.bytes > most.bytes) throw resultsTooLarge(most.bytes);
}

export function resultsTooLarge(mostBytes: number): Refusal {
  return new Refusal(
    "LIMIT_EXCEEDED",
    `The results are larger than ${mostBytes} bytes. Ask for fewer rows or columns.`,
  );
}

/** Bytes that a value takes in a result, about. */
export function sizeOf(value: SqlValue): number {
  if (typeof value === "string") return 3 + Buffer.byteLength(value);
  return value instanceof Uint8Array ? 3 + value.length : 9;
}

/** What is wrong with the number of rows, in words; null: nothing. */
export function unmetBy(
  verb: string,
  rowsAffected: number,
  { expectRows: expected, otherwise }: DefinedStatement,
): string | null {
  if (expected === null || rowsAffected === expected) return null;
  if (otherwise !== undefined) return otherwise;
  return `The statement ${verb === "select" ? "returned" : "changed"} ${rowsAffected} row(s) where ${expected} were expected.`;
}
