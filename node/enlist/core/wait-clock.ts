/** Measures how long a scope waits for databases and services, for which a consumer does not blame its handler. */

export class WaitClock {
  private underWay = 0;
  private sinceMs = 0;
  private earlierMs = 0;

  /** The longest time for which something was under way, and nothing finished. */
  get longestMs(): number {
    return Math.max(this.earlierMs, this.underWay > 0 ? performance.now() - this.sinceMs : 0);
  }

  time(work: Promise<unknown>): void {
    if (this.underWay === 0) this.sinceMs = performance.now();
    this.underWay += 1;
    work.then(this.finish, this.finish);
  }

  private readonly finish = (): void => {
    this.earlierMs = this.longestMs;
    this.sinceMs = performance.now();
    this.underWay -= 1;
  };
}
