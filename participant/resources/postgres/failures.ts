/** What PostgreSQL's errors mean for a transaction. A consumer parks a message only for a reason that is not retryable. */

import type { AbortReason } from "../../../protocols/index.ts";

/** By SQLSTATE, or by its class. Any other error is about the statement. */
const reasons: Readonly<Record<string, AbortReason>> = {
  23: "CONSTRAINT",
  25006: "RESOURCE_FAILED", // read-only, as during a switchover
  40: "CONFLICT",
  53: "RESOURCE_FAILED", // out of memory, connections or prepared transactions
  53100: "DISK_FULL",
  54: "LIMIT_EXCEEDED",
  55006: "CONFLICT", // the object is in use
  "55P03": "CONFLICT", // lock timeout
  57014: "TIMEOUT",
  58: "RESOURCE_FAILED", // the operating system
  72: "CONFLICT", // the snapshot is too old
  XX: "RESOURCE_FAILED", // a defect, or damaged data
};

export function reasonOf(sqlState: string): AbortReason {
  return reasons[sqlState] ?? reasons[sqlState.slice(0, 2)] ?? "STATEMENT_FAILED";
}
