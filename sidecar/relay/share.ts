/**
 * Bounds how much a group of keys may take from messages that wait. The bound is on time, since one request that fails
 * slowly or carries a large body costs as much as many ordinary ones.
 */

const SHARE_OF_TIME = 0.1;

export class Share {
  private readonly atOnce: number;
  private underWay = 0;
  /** The time at which the share will have paid for the requests that have ended. */
  private paidMs = Number.NEGATIVE_INFINITY;

  constructor(atOnce: number) {
    this.atOnce = atOnce;
  }

  /** A request's cost is known only at its end, so requests that hang are limited by their number. */
  hasRoom(nowMs: number): boolean {
    return this.underWay < this.atOnce / 2 && nowMs >= this.paidMs;
  }

  noteBegun(): void {
    this.underWay += 1;
  }

  noteEnded(): void {
    this.underWay -= 1;
  }

  charge(begunMs: number, endedMs: number): void {
    this.paidMs = Math.max(this.paidMs, begunMs) + (endedMs - begunMs) / (SHARE_OF_TIME * this.atOnce);
  }
}
