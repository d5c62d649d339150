/** How much of its time work usually needs once it is admitted, and so how long the next can wait. */

/** Work begins only with this share of its time left, beside the time that it usually needs. */
export const SPARE_SHARE = 0.1;
const MOST_SHARE = 7 / 8;
const MARGIN = 1.25;
const WEIGHT = 1 / 16;
/** If no work ends during this share of a waiter's time, that alone shows that too little is left. */
const UNMEASURED_WAIT_SHARE = (1 - SPARE_SHARE) / (1 + MARGIN);

/** Both times are averaged, and not their ratio, so that one caller's short deadlines do not shorten everyone's wait. */
export class UsualTime {
  private usedMs = 0;
  private leftMs = 0;
  private isOutdated = false;

  /** Whatever has slowed earlier work may be over, so the next work that ends begins a new average. */
  noteIdle(): void {
    this.isOutdated = true;
  }

  note(usedMs: number, leftMs: number): void {
    if (!Number.isFinite(leftMs)) return;
    if (this.isOutdated) {
      this.usedMs = 0;
      this.leftMs = 0;
      this.isOutdated = false;
    }
    this.usedMs += (Math.min(usedMs, leftMs) - this.usedMs) * WEIGHT;
    this.leftMs += (leftMs - this.leftMs) * WEIGHT;
  }

  patienceMs(leftMs: number): number {
    const share = 1 - Math.min(MOST_SHARE, SPARE_SHARE + (MARGIN * this.usedMs) / (this.leftMs + 1));
    return leftMs * (this.isOutdated ? Math.max(share, UNMEASURED_WAIT_SHARE) : share);
  }
}
