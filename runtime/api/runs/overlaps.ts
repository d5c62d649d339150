/** Which packages may report a run while they prepare its part (protocols §A.23-12). */

import { FailedCall, printable, reportsConflict } from "../../base/values/index.ts";
import { aborted, type TransactionOutcome } from "../outcome.ts";
import type { RunReport } from "./requests.ts";

/** A process whose data has failed a PREPARE awaits them for so long, so that the coordinator hears each cause. */
const AWAITED_MS = 600_000;

export class RunOverlaps {
  /** When each process has last reported such a failure, the oldest first. */
  private readonly failedMs = new Map<string, number>();
  private readonly time: { nowMs(): number };

  constructor(time: RunOverlaps["time"]) {
    this.time = time;
  }

  allows(process: string): boolean {
    for (const [oldest, atMs] of this.failedMs) {
      if (this.time.nowMs() - atMs < AWAITED_MS) break;
      this.failedMs.delete(oldest);
    }
    return !this.failedMs.has(process);
  }

  /** The coordinator has only seen that the part is not prepared. A package's second report says why. */
  explained(outcome: TransactionOutcome | null, { run, isClosing, failure }: RunReport): TransactionOutcome | null {
    if (isClosing !== true || failure === "" || outcome?.kind !== "aborted") return outcome;
    if (outcome.reason !== "NOT_JOINED" || outcome.participant !== run.participant) return outcome;
    if (!FailedCall.reported(failure).isUnavailable) {
      this.failedMs.delete(run.process);
      this.failedMs.set(run.process, this.time.nowMs());
    }
    const detail = `${run.participant}: Its PREPARE has failed: ${printable(failure)}`;
    return reportsConflict(failure)
      ? aborted(run.transaction, "CONFLICT", detail, run.participant)
      : { ...outcome, detail };
  }
}
