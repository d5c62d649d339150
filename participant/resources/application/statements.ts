/** Operations and their results in the JSON that the application reads and writes. */

import { z } from "zod";
import {
  LongNumber,
  parameterToJson,
  toSqlValue,
  type CallOperation,
  type Json,
  type OperationResult,
  type SqlValue,
} from "../../../runtime/base/values/index.ts";

const row = z
  .record(z.string(), z.union([z.null(), z.boolean(), z.number(), z.instanceof(LongNumber), z.string()]))
  .nullable();

export const voteAnswer = z.object({
  vote: z.enum(["yes", "no", "read-only"]),
  detail: z.string().nullish(),
  /** By operation. */
  results: z.array(row).nullish(),
});

/** Over HTTP any answer confirms a commit or an abort, unless it names the other outcome. */
export const endAnswer = z
  .object({ outcome: z.enum(["committed", "aborted"]) })
  .nullable()
  .catch(null);

export const branchesAnswer = z.array(z.object({ transaction: z.string(), branch: z.string() }));

/** An operation as the journal stores it, whichever transport sends it. */
export type JsonCall = Readonly<{ call: string; arguments: Json }>;

export function callToJson({ name, arguments: given }: CallOperation): JsonCall {
  return {
    call: name,
    arguments: Object.fromEntries(Object.entries(given).map(([each, value]) => [each, parameterToJson(value)])),
  };
}

export function resultOf(answered: z.infer<typeof row> = null): OperationResult {
  const values = Object.entries(answered ?? {}).map(([column, value]) =>
    value instanceof LongNumber ? valueOfLong(value) : toSqlValue(value, column, "the result"),
  );
  const rows = values.length === 0 ? [] : [values];
  return { rowsAffected: rows.length, columns: Object.keys(answered ?? {}), rows };
}

/** What neither an integer nor a double holds is the text of its digits, as a database's decimals are. */
function valueOfLong(long: LongNumber): SqlValue {
  const digits = String(long);
  const integer = long.isInteger && digits.length <= MOST_INTEGER_DIGITS ? BigInt(digits) : null;
  if (integer !== null && BigInt.asIntN(64, integer) === integer) return integer;
  return long.isDouble && Number.isFinite(Number(digits)) ? Number(digits) : digits;
}

/** Of 64 bits, with the sign. */
const MOST_INTEGER_DIGITS = 20;
