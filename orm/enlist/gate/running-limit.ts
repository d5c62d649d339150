/**
 * Limits the transactions that a service has under way, with or without a connection. There is no limit until one fails
 * for load, so that a service with many slow transactions and enough room runs them all.
 */

const LEAST = 64;
const SHRINKS_TO = 0.9;
/** How long the limit outlasts the last failure, and the last time that it was reached, in milliseconds. */
const KEPT_MS = 10_000;

export class RunningLimit {
  running = 0;
  private limit = Number.POSITIVE_INFINITY;
  private neededMs = 0;

  get hasRoom(): boolean {
    return this.running + 1 <= this.limit;
  }

  noteBegin(nowMs: number): void {
    if (nowMs - this.neededMs > KEPT_MS) this.limit = Number.POSITIVE_INFINITY;
    this.running += 1;
  }

  noteEnd(nowMs: number, hasFailedForLoad: boolean): void {
    if (hasFailedForLoad || !this.hasRoom) this.neededMs = nowMs;
    // A timeout among few transactions has another cause than their number.
    if (hasFailedForLoad && this.running > LEAST)
      this.limit = Math.max(LEAST, Math.min(this.limit, this.running) * SHRINKS_TO);
    else if (!hasFailedForLoad && !this.hasRoom) this.limit += 1 / LEAST;
    this.running -= 1;
  }
}
