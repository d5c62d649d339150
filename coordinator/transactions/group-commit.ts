/** The coordinator's groups of commits with tickets, which end when participants report a queue for a row. */

import type { TransactionId } from "../../protocols/index.ts";
import type { Clock, Scheduler } from "../../runtime/engine/index.ts";
import { CommitGroups } from "../../runtime/timers/index.ts";
import type { Session } from "./sessions.ts";

/** Random rows collide now and then. So many transactions that wait within a second are taken for a queue. */
const QUEUE_LENGTH = 10;

export class GroupCommit {
  private readonly clock: Clock;
  private readonly groups: CommitGroups;
  /** The latest transactions that were reported to wait, oldest first. */
  private waiters: { readonly id: TransactionId; readonly atMs: number }[] = [];

  constructor(clock: Clock, scheduler: Pick<Scheduler, "after">) {
    this.clock = clock;
    this.groups = new CommitGroups({ nowMs: () => clock.nowMs(), after: (ms, fire) => scheduler.after(ms, fire) });
  }

  get isContended(): boolean {
    return this.groups.isSuspended;
  }

  /** The current group begins in any case, since the row's holder may be in it. */
  noteLockWait(id: TransactionId): void {
    const others = this.waiters.filter((waiter) => waiter.id !== id);
    this.waiters = [...others, { id, atMs: this.clock.nowMs() }].slice(-QUEUE_LENGTH);
    this.groups.suspend(this.waiters.at(-QUEUE_LENGTH)?.atMs ?? Number.NEGATIVE_INFINITY);
  }

  /** @param timeoutMs of the commit; 0: it names none @returns null: the commit begins at once */
  join(session: Pick<Session, "sinceMs" | "leftMs">, timeoutMs: number): Promise<void> | null {
    const spentMs = this.clock.calendarMs() - session.sinceMs;
    const leftMs = Math.min(timeoutMs || Number.POSITIVE_INFINITY, session.leftMs?.() ?? Number.POSITIVE_INFINITY);
    return this.groups.join(spentMs, leftMs);
  }

  /** Like all commits in flight, those that wait get no answer from a coordinator that has closed. */
  close(): void {
    this.groups.close();
  }
}
