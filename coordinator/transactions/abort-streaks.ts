/** Counts the aborts at each participant since its last commit, so that the console can show one that commits nothing. */

import type { AbortReason, BranchPlan, Cause, NodeId } from "../../protocols/index.ts";
import type { Clock } from "../../runtime/engine/index.ts";

export interface AbortStreak {
  readonly participant: NodeId;
  readonly count: number;
  /** The cause of the latest abort. */
  readonly cause: Cause;
  /** The times of the first and the latest abort, by `Clock.nowMs`. */
  readonly firstMs: number;
  readonly latestMs: number;
}

type Branches = readonly Pick<BranchPlan, "participant">[];

/** These aborts are a working participant's answer to the request, or the client's own wish. Any other reason counts. */
const ANSWERS: ReadonlySet<AbortReason> = new Set<AbortReason>([
  "CANCELLED",
  "CONSTRAINT",
  "CURSOR_MOVED",
  "EXPECTATION_FAILED",
  "KEY_IN_PROGRESS",
  "KEY_REUSED",
  "KEY_USED",
  "LOCK_HELD",
  "LOCK_LOST",
  "OPERATION_REFUSED",
  "VOTED_NO",
]);

export class AbortStreaks {
  private readonly clock: Pick<Clock, "nowMs">;
  private readonly streaks = new Map<NodeId, AbortStreak>();

  constructor(clock: Pick<Clock, "nowMs">) {
    this.clock = clock;
  }

  committed(branches: Branches): void {
    if (this.streaks.size > 0) for (const { participant } of branches) this.streaks.delete(participant);
  }

  /** An abort counts at the participant that has caused it. If the cause names none, it counts at all of them. */
  aborted(branches: Branches, cause: Cause): void {
    if (ANSWERS.has(cause.reason)) return;
    const latestMs = this.clock.nowMs();
    const blamed = cause.participant === null ? branches.map((branch) => branch.participant) : [cause.participant];
    for (const participant of blamed) {
      const { count = 0, firstMs = latestMs } = this.streaks.get(participant) ?? {};
      this.streaks.set(participant, { participant, count: count + 1, cause, firstMs, latestMs });
    }
  }

  /** The streaks whose latest abort is at most so old. */
  within(ageMs: number): AbortStreak[] {
    const nowMs = this.clock.nowMs();
    return [...this.streaks.values()].filter(({ latestMs }) => nowMs - latestMs <= ageMs);
  }
}
