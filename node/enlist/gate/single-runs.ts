/**
 * Lets transactions whose work runs only once take turns, since a conflict between them would fail one.
 *
 * Correctness never depends on this queue, so it refuses nobody. When waiting does not help, twice as many requests may
 * run, until one has a conflict or all have ended. So a request that awaits a queued request does not deadlock, and slow
 * handlers without conflicts keep their throughput.
 */

export interface SingleRun {
  /** The scope of its statements; null: its handler has not begun. */
  readonly scope: object | null;
}

const DEFAULT_TIMEOUT_MS = 10_000;
/** The queue widens when no running request has used the database for this share of a timeout. */
const IDLE_SHARE = 0.1;

export class SingleRunQueue {
  private readonly running = new Set<SingleRun>();
  /** What admits each waiting request, the oldest first. */
  private readonly waiting = new Set<() => void>();
  private width = 1;
  private statementsInFlight = 0;
  private idleMs = 0;
  private idleTimer: NodeJS.Timeout | undefined;

  get isFull(): boolean {
    return this.running.size >= this.width;
  }

  /** Resolves when the request may begin, after `timeoutMs` at the latest. It then has to `leave`. */
  enter(run: SingleRun, timeoutMs = DEFAULT_TIMEOUT_MS): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const admit = (): void => {
      clearTimeout(overdue);
      this.waiting.delete(admit);
      this.running.add(run);
      this.idleMs = timeoutMs * IDLE_SHARE;
      resolve();
    };
    const overdue = setTimeout(() => {
      while (this.waiting.has(admit)) this.widen();
    }, timeoutMs);
    this.waiting.add(admit);
    // Further arrivals must not restart the idle timer.
    if (this.waiting.size === 1) this.advance();
    return promise;
  }

  leave(run: SingleRun, hadConflict: boolean): void {
    this.running.delete(run);
    if (hadConflict || this.running.size === 0) this.width = 1;
    this.advance();
  }

  /** Notes that a scope uses the database until `statement` settles. */
  watch<Result>(scope: object, statement: Promise<Result>): Promise<Result> {
    if (!this.running.values().some((run) => run.scope === scope)) return statement;
    this.statementsInFlight += 1;
    clearTimeout(this.idleTimer);
    return statement.finally(() => {
      this.statementsInFlight -= 1;
      this.advance();
    });
  }

  private widen(): void {
    this.width = 2 * this.running.size;
    this.advance();
  }

  private advance(): void {
    for (const admit of this.waiting) {
      if (this.isFull) break;
      admit();
    }
    clearTimeout(this.idleTimer);
    if (this.waiting.size > 0 && this.statementsInFlight === 0)
      this.idleTimer = setTimeout(() => this.widen(), this.idleMs);
  }
}
