/**
 * A write that waits while another program has the journal's file locked. Its turn stays half done: no input is stepped,
 * and nothing leaves the node. The other nodes of the process go on.
 */

import type { Clock, Scheduler } from "../ports.ts";

/** How long a node that stops waits for the lock. Then it leaves its last writes out, as a crash would. */
export const CLOSING_WAIT_MS = 1_000;

/** The pause before the next try of a file's lock. Most writers keep it only for a moment. */
export function lockRetryMs(waitedMs: number): number {
  return Math.min(1 + Math.floor(waitedMs / 20), 20);
}

export class PostponedWrite {
  private readonly clock: Clock;
  private readonly scheduler: Scheduler;
  private readonly retry: () => void;
  private sinceMs: number | null = null;
  private timer: { cancel(): void } | undefined;

  constructor(clock: Clock, scheduler: Scheduler, retry: () => void) {
    this.clock = clock;
    this.scheduler = scheduler;
    this.retry = retry;
  }

  get isWaiting(): boolean {
    return this.sinceMs !== null;
  }

  retryLater(): void {
    const nowMs = this.clock.nowMs();
    this.sinceMs ??= nowMs;
    this.timer = this.scheduler.after(lockRetryMs(nowMs - this.sinceMs), this.retry);
  }

  end(): void {
    this.timer?.cancel();
    this.sinceMs = null;
  }
}
