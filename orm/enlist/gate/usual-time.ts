/** How much of its time work usually needs once it is admitted, and so how long the next can wait. */

/** Work begins only with this share of its time left, beside the time that it usually needs. */
export const SPARE_SHARE = 0.1;
const MOST_SHARE = 7 / 8;
const MARGIN = 1.25;
const WEIGHT = 1 / 16;

/** Both times are averaged, and not their ratio, so that one caller's short deadlines do not shorten everyone's wait. */
export class UsualTime {
  private usedMs = 0;
  private leftMs = 0;

  note(usedMs: number, leftMs: number): void {
    if (!Number.isFinite(leftMs)) return;
    this.usedMs += (Math.min(usedMs, leftMs) - this.usedMs) * WEIGHT;
    this.leftMs += (leftMs - this.leftMs) * WEIGHT;
  }

  patienceMs(leftMs: number): number {
    return leftMs * (1 - Math.min(MOST_SHARE, SPARE_SHARE + (MARGIN * this.usedMs) / (this.leftMs + 1)));
  }
}
