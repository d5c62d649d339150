/**
 * Limits the time that an overloaded coordinator spends on refusing requests. A refusal costs part of what a
 * transaction costs, so too many would slow down the accepted ones. If the budget is used up, the coordinator stops
 * reading the streams that bring them for a moment, and flow control makes their clients wait.
 */

/** Refusals that each accepted transaction adds to the budget. */
const FOR_EACH_TAKEN = 1;
/** Refusals added to the budget in each millisecond; RESERVE is the largest budget. */
const FREE_PER_MS = 2;
const RESERVE = 500;
const [SHORTEST_PAUSE_MS, LONGEST_PAUSE_MS] = [5, 50];

export class RefusalPace {
  private readonly nowMs: () => number;
  private readonly isBusy: () => boolean;
  private budget = RESERVE;
  private lastMs: number;

  /**
   * @param nowMs monotonic clock, in milliseconds
   * @param isBusy whether this process is short of CPU time
   */
  constructor(nowMs: () => number, isBusy: () => boolean) {
    this.nowMs = nowMs;
    this.isBusy = isBusy;
    this.lastMs = nowMs();
  }

  taken(): void {
    this.budget = Math.min(RESERVE, this.budget + FOR_EACH_TAKEN);
  }

  refused(): void {
    this.budget = Math.max(-LONGEST_PAUSE_MS * FREE_PER_MS, this.budget - 1);
  }

  /** How long to stop reading a stream whose request was refused, in milliseconds; 0: go on. */
  pauseMs(): number {
    const nowMs = this.nowMs();
    this.budget = Math.min(RESERVE, this.budget + (nowMs - this.lastMs) * FREE_PER_MS);
    this.lastMs = nowMs;
    if (this.budget >= 0 || !this.isBusy()) return 0;
    return Math.max(SHORTEST_PAUSE_MS, -this.budget / FREE_PER_MS);
  }
}
