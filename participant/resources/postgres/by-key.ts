/** Statements on nemcon's own tables that read no more than the rows that they name, whatever the statistics say. */

import type { ParameterValue } from "../../../runtime/base/values/index.ts";
import type { ServerStatement } from "../sql-common/server.ts";

/**
 * Comes before each lookup, and lasts for its round trip. A table is nearly empty when it is analyzed, and behind an old
 * snapshot it is full of dead rows soon after, so the planner must not choose by its statistics. PostgreSQL 11 has no
 * plan_cache_mode.
 */
export const BY_KEY: ServerStatement = {
  text: `SELECT set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true),
    CASE WHEN current_setting('plan_cache_mode', true) <> '' THEN set_config('plan_cache_mode', 'force_generic_plan', true) END`,
  values: [],
  isReused: true,
};
/** OFFSET keeps the planner from reading all rows of the owner, and filtering those. */
const DELETE_MARKS = `DELETE FROM nemcon.marks WHERE ctid = ANY (ARRAY(SELECT own.ctid FROM unnest($2::text[]) wanted
  CROSS JOIN LATERAL (SELECT ctid FROM nemcon.marks WHERE owner = $1 AND id = wanted OFFSET 0) own))`;

const INSERT_MARKS = "INSERT INTO nemcon.marks SELECT $1, unnest($2::text[])";

export function insertMarks(owner: string, ids: readonly string[]): ServerStatement {
  return { text: INSERT_MARKS, values: [owner, listOf(ids)], isReused: true };
}

export function deleteMarks(owner: string, ids: readonly string[]): ServerStatement[] {
  return [BY_KEY, { text: DELETE_MARKS, values: [owner, listOf(ids)], isReused: true }];
}

export function listOf(items: readonly string[]): ParameterValue {
  return { type: "array", items };
}
