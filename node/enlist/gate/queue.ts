/** The work that waits at a gate with the same step: who goes next, and whether a newcomer would wait in vain. */

export interface Queued {
  readonly sinceMs: number;
  /** How long it can wait and still finish in time. */
  patienceMs: number;
}

/** A shorter queue says too little about the rate at which it moves. */
const SHORT_QUEUE = 16;

export class GateQueue<Waiter extends Queued> {
  /** The oldest comes first, each with the value that `admitted` had at its arrival. */
  private readonly entries: { readonly waiter: Waiter; readonly admittedBefore: number }[] = [];
  private admitted = 0;

  get length(): number {
    return this.entries.length;
  }

  add(waiter: Waiter): void {
    this.entries.push({ waiter, admittedBefore: this.admitted });
  }

  remove(waiter: Waiter, isAdmitted: boolean): void {
    const at = this.entries.findIndex((entry) => entry.waiter === waiter);
    this.entries.splice(at, 1);
    if (isAdmitted) this.admitted += 1;
  }

  /** Behind a standing queue the newest goes first. Otherwise each would begin with too little time to finish. */
  next(nowMs: number): Waiter | undefined {
    const oldest = this.entries[0]?.waiter;
    const isStanding = oldest !== undefined && nowMs - oldest.sinceMs > (oldest.patienceMs * 3) / 4;
    return isStanding ? this.entries.at(-1)?.waiter : oldest;
  }

  /** The rate is measured over the oldest waiter's wait, so a burst that arrives at once is never refused on a guess. */
  isTooLongFor({ sinceMs: nowMs, patienceMs }: Queued): boolean {
    const [oldest] = this.entries;
    if (oldest === undefined || this.length < SHORT_QUEUE) return false;
    const waitedMs = nowMs - oldest.waiter.sinceMs;
    const expectedMs = (this.length * waitedMs) / (this.admitted - oldest.admittedBefore);
    return waitedMs > patienceMs / 4 && expectedMs > patienceMs / 2;
  }
}
