/**
 * The retry budget of a client: a token bucket. Each request adds part of a token and each retry takes one, so an
 * overloaded cluster gets at most that share of additional requests. A small reserve refills with time, for clients
 * that send little.
 */

export interface BudgetOptions {
  /** Retries for each request; 0.1 is 10 %. */
  readonly ratio: number;
  /** Tokens at the start. The bucket refills up to this number, by one each second. */
  readonly reserve: number;
}

export const defaultBudget: BudgetOptions = { ratio: 0.1, reserve: 10 };

/** The bucket keeps the tokens of at most this many requests. */
const KEPT_REQUESTS = 1_000;

export class RetryBudget {
  private readonly options: BudgetOptions;
  private readonly nowMs: () => number;
  private tokens: number;
  private lastMs: number;

  /** @param nowMs a monotonic clock, in milliseconds */
  constructor(options: BudgetOptions = defaultBudget, nowMs: () => number = () => performance.now()) {
    this.options = options;
    this.nowMs = nowMs;
    this.tokens = options.reserve;
    this.lastMs = nowMs();
  }

  /** Adds the tokens of a request that is not a retry. */
  deposit(): void {
    const { ratio, reserve } = this.options;
    this.tokens = Math.min(this.tokens + ratio, Math.max(reserve, ratio * KEPT_REQUESTS));
  }

  /** Takes one token. @returns whether a retry is allowed now */
  withdraw(): boolean {
    const nowMs = this.nowMs();
    const { reserve } = this.options;
    if (this.tokens < reserve) this.tokens = Math.min(reserve, this.tokens + (nowMs - this.lastMs) / 1_000);
    this.lastMs = nowMs;
    // Sums of 0.1 are slightly less than a whole token.
    if (this.tokens < 1 - 1e-9) return false;
    this.tokens -= 1;
    return true;
  }
}
