/**
 * A cheap stand-in for a row's old image, by which each call asserts that its statements have met the committed row or its
 * own branch's. It has only a few numeric columns, since a statement's captured writes stay in memory.
 */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { isNumeric, type Table } from "../statements/schema.ts";

const MOST_COLUMNS = 8;

/** The columns from which the fingerprints of a table's rows are made. */
export function fingerprintColumnsOf({ stored, columns, rowidColumn }: Table): number[] {
  return stored.filter((at) => at !== rowidColumn && isNumeric(columns[at])).slice(0, MOST_COLUMNS);
}

/** @param values those of `fingerprintColumnsOf` */
export function fingerprintOf(values: readonly (SqlValue | undefined)[]): number {
  let fingerprint = 0;
  for (const value of values)
    fingerprint = 3 * fingerprint + (typeof value === "bigint" || typeof value === "number" ? Number(value) : 0.5);
  return fingerprint;
}
