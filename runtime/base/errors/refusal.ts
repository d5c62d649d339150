/** The error for a request that failed because a transaction which nemcon ran on its behalf has aborted. */

import { aborts } from "./aborts.ts";
import type { Reason } from "./reasons.ts";

/** The participant, or its database, is down or silent. */
const OUTAGES: ReadonlySet<string> = new Set(["PARTICIPANT_UNREACHABLE", "RESOURCE_FAILED", "BRANCH_LOST", "TIMEOUT"]);

/** The reason is retryable exactly if the abort is. @param otherwise for an abort that a retry does not mend */
export function reasonForAbort(abortReason: string, otherwise: Reason): Reason {
  if (abortReason === "OPERATION_FORBIDDEN") return "CALLER_REFUSED";
  if (aborts[abortReason]?.retryable !== true) return otherwise;
  if (OUTAGES.has(abortReason)) return "PARTICIPANT_UNREACHABLE";
  return abortReason === "DISK_FULL" ? "DISK_FULL" : "OVERLOADED";
}
