/**
 * Lets commits with tickets begin together, so that they share frames, forced writes and the participants' queries
 * (docs/use/tickets.md#speed). To the protocols, a request that waits here is only slow.
 */

import type { Clock, Scheduler } from "../../runtime/engine/index.ts";
import type { Session } from "./sessions.ts";

/** A commit waits for at most this share of the time that its caller has spent, and of the time that it has left. */
const WAIT_SHARE = 0.1;
const LONGEST_MS = 30;
/** It waits only if so many others are expected meanwhile. That takes about 15 transactions in flight. */
const EXPECTED = 1.5;
/** A pause counts as no longer than this, so that the rate is known again soon after it. In milliseconds. */
const LONGEST_GAP_MS = 100;
/** A commit that waits keeps its rows locked, so none does after two reports of lock waits within this time. */
const CONTENDED_MS = 1_000;

interface CommitGroup {
  readonly begun: PromiseWithResolvers<void>;
  readonly atMs: number;
  readonly timer: { cancel(): void };
}

export class GroupCommit {
  private readonly clock: Clock;
  private readonly scheduler: Pick<Scheduler, "after">;
  /** What is known of the recent commits and lock waits. */
  private readonly traffic = {
    gapMs: LONGEST_GAP_MS,
    commitMs: Number.NEGATIVE_INFINITY,
    lockWaitMs: Number.NEGATIVE_INFINITY,
    contendedUntilMs: Number.NEGATIVE_INFINITY,
  };
  private group: CommitGroup | null = null;

  constructor(clock: Clock, scheduler: Pick<Scheduler, "after">) {
    this.clock = clock;
    this.scheduler = scheduler;
  }

  noteLockWait(): void {
    this.traffic.contendedUntilMs = this.traffic.lockWaitMs + CONTENDED_MS;
    this.traffic.lockWaitMs = this.clock.nowMs();
    this.release();
  }

  /** @param timeoutMs of the commit; 0: it names none @returns null: the commit begins at once */
  join(
    session: Pick<Session, "isSpare" | "sinceMs" | "timeoutMs" | "leftMs">,
    timeoutMs: number,
  ): Promise<void> | null {
    const { traffic, clock, group } = this;
    const nowMs = clock.nowMs();
    traffic.gapMs += (Math.min(nowMs - traffic.commitMs, LONGEST_GAP_MS) - traffic.gapMs) / 16;
    traffic.commitMs = nowMs;
    // A spare was begun before its use, with its caller's whole timeout.
    const spentMs = session.isSpare ? session.timeoutMs - timeoutMs : clock.calendarMs() - session.sinceMs;
    const leftMs = Math.min(timeoutMs || Number.POSITIVE_INFINITY, session.leftMs?.() ?? Number.POSITIVE_INFINITY);
    const waitMs = Math.min(LONGEST_MS, Math.min(spentMs, leftMs) * WAIT_SHARE);
    if (group !== null && group.atMs <= nowMs + waitMs) return group.begun.promise;
    if (nowMs < traffic.contendedUntilMs || waitMs < traffic.gapMs * EXPECTED) return null;
    group?.timer.cancel();
    const begun = group?.begun ?? Promise.withResolvers<void>();
    this.group = { begun, atMs: nowMs + waitMs, timer: this.scheduler.after(waitMs, () => this.release()) };
    return begun.promise;
  }

  private release(): void {
    this.group?.timer.cancel();
    this.group?.begun.resolve();
    this.group = null;
  }

  /** Like all commits in flight, those that wait get no answer from a coordinator that has closed. */
  close(): void {
    this.group?.timer.cancel();
    this.group = null;
  }
}
