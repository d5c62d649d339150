/**
 * Each part in a shared session asks for the branch's settings, and nearly always gets the same answer. To save that
 * round trip, its first statement names an earlier answer, and runs only if the participant gets that answer again.
 */

import type { OperationResult } from "../values.ts";

/** At the end, since the coordinator knows other comments by their place at the start. */
const EXPECTATION = /\n\/\* nemcon expects ([0-9a-f]{32}) \*\/$/;
const VERDICT = "nemcon.expected";

export function withExpectation(statement: string, answerId: string): string {
  return `${statement}\n/* nemcon expects ${answerId} */`;
}

export function expectationIn(text: string): { readonly statement: string; readonly answerId: string } | null {
  const found = text.endsWith("*/") ? EXPECTATION.exec(text) : null;
  return found && { statement: text.slice(0, found.index), answerId: found[1] ?? "" };
}

/** Adds a second column to the result of a native statement. */
export function withVerdict(result: OperationResult, verdict: "met" | "unmet"): OperationResult {
  return { ...result, columns: [...result.columns, VERDICT], rows: result.rows.map((row) => [...row, verdict]) };
}

export function isExpectationMet({ columns, rows }: Pick<OperationResult, "columns" | "rows">): boolean {
  return columns[1] === VERDICT && rows[0]?.[1] === "met";
}
