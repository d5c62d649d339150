/** Operations and their results in the JSON that the application reads and writes. */

import { z } from "zod";
import {
  parameterToJson,
  toSqlValue,
  type CallOperation,
  type Json,
  type OperationResult,
} from "../../../runtime/values/index.ts";

const row = z.record(z.string(), z.union([z.null(), z.boolean(), z.number(), z.string()])).nullable();

export const voteAnswer = z.object({
  vote: z.enum(["yes", "no", "read-only"]),
  detail: z.string().nullish(),
  /** By operation. */
  results: z.array(row).nullish(),
});

/** Any answer confirms a commit or an abort, unless it names the other outcome. */
export const endAnswer = z
  .object({ outcome: z.enum(["committed", "aborted"]) })
  .nullable()
  .catch(null);

export const branchesAnswer = z.array(z.object({ transaction: z.string(), branch: z.string() }));

export function callToJson({ name, arguments: given }: CallOperation): Json {
  return {
    call: name,
    arguments: Object.fromEntries(Object.entries(given).map(([each, value]) => [each, parameterToJson(value)])),
  };
}

export function resultOf(answered: z.infer<typeof row> = null): OperationResult {
  const values = Object.entries(answered ?? {}).map(([column, value]) => toSqlValue(value, column, "the result"));
  const rows = values.length === 0 ? [] : [values];
  return { rowsAffected: rows.length, columns: Object.keys(answered ?? {}), rows };
}
