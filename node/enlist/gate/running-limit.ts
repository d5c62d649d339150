/**
 * Limits the transactions that a service has under way, with or without a connection. There is no limit until they fail
 * for load or pile up, so that a service with many slow transactions and enough room runs them all.
 */

const LEAST = 64;
const SHRINKS_TO = 0.9;
/** How long the limit outlasts the last failure, and the last time that it was reached, in milliseconds. */
const KEPT_MS = 10_000;

export class RunningLimit {
  running = 0;
  private limit = Number.POSITIVE_INFINITY;
  /** The limit for work that takes its connection late. It keeps the wait for that connection short. */
  private window = Number.POSITIVE_INFINITY;
  private neededMs = 0;

  get hasRoom(): boolean {
    return this.running + 1 <= Math.min(this.limit, this.window);
  }

  /** Whether the window decides alone when a transaction begins. Waiting for a place too would begin them in waves. */
  get isPacing(): boolean {
    return Number.isFinite(this.window);
  }

  noteBegin(nowMs: number): void {
    if (nowMs - this.neededMs > KEPT_MS) {
      this.limit = Number.POSITIVE_INFINITY;
      this.window = Number.POSITIVE_INFINITY;
    }
    this.running += 1;
  }

  /** @param backlog the queue of begun work that needs its connection */
  noteEnd(nowMs: number, hasFailedForLoad: boolean, backlog: "none" | "short" | "long"): void {
    if (backlog === "long") this.window = Math.max(1, Math.min(this.window, this.running - 1));
    else if (backlog === "none" && this.running >= this.window) this.window += 1;
    if (hasFailedForLoad || !this.hasRoom) this.neededMs = nowMs;
    // A timeout among few transactions has another cause than their number.
    if (hasFailedForLoad && this.running > LEAST)
      this.limit = Math.max(LEAST, Math.min(this.limit, this.running) * SHRINKS_TO);
    else if (!hasFailedForLoad && !this.hasRoom) this.limit += 1 / LEAST;
    this.running -= 1;
  }
}
