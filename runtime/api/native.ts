/** Native statements (runtime/base/values/drivers/native.ts) in requests and answers. */

import { NemconError } from "../base/errors/index.ts";
import {
  nativeCommands,
  nativeReplyIn,
  valueToJson,
  type BranchOperation,
  type OperationResult,
  type SqlOperation,
} from "../base/values/index.ts";

/** An error is a result of a native statement, so nothing may follow it unasked. @throws NemconError INVALID_REQUEST */
export function asNative(work: readonly BranchOperation[], command: string, isLast: boolean): SqlOperation {
  const [[first], native] = [work, nativeCommands.find((each) => each === command)];
  if (native !== undefined && work.length === 1 && first?.kind === "sql" && first.expectRows === null && !isLast)
    return { ...first, native };
  throw new NemconError(
    "INVALID_REQUEST",
    `native is one of ${nativeCommands.join(", ")}. It takes one statement without expect, which is not the last work.`,
  );
}

/** @throws NemconError INVALID_REQUEST */
export function nativeReplyToJson([result]: readonly OperationResult[]): object {
  const reply = result === undefined ? null : nativeReplyIn(result);
  if (reply === null) throw new NemconError("INVALID_REQUEST", "The participant has not answered as a database does.");
  return { head: reply.head, rows: reply.rows.map((row) => row.map(valueToJson)) };
}
