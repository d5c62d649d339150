/**
 * A load at a fixed rate, whatever the servers do. Latency counts from the moment at which a transaction was due. Clients
 * that wait for an answer before they begin the next transaction would hardly notice an outage: they stand still in it, and
 * measure nothing (coordinated omission).
 */

import type { Client } from "../../node/client/index.ts";
import { answerTo, askAgain, type Answered, type Workload } from "../index.ts";
import type { LoadJudge } from "./loads/load.ts";

export interface TimedAnswer {
  readonly answered: Answered;
  /** When the transaction was due, in calendar milliseconds. */
  readonly dueMs: number;
  /** From then until its client knew the outcome, or gave up. */
  readonly tookMs: number;
}

export interface FixedRateOptions {
  readonly client: Client;
  readonly workload: Pick<Workload, "next">;
  readonly judge: LoadJudge;
  readonly perSecond: number;
  readonly timeoutMs: number;
}

/** How often transactions that are due are begun, in milliseconds. */
const TICK_MS = 5;
/**
 * How many transactions one tick begins at most. If they became due faster than this process can begin them, each tick would
 * otherwise take several times as long as the one before, while no other timer and no signal is handled.
 */
const MOST_PER_TICK = 100;

export class FixedRateLoad {
  readonly answers: TimedAnswer[] = [];
  /** How late transactions were begun at worst, in milliseconds: this process was busy. */
  latestMs = 0;
  /** How late the oldest transaction was that the last tick left to the next, in milliseconds; 0: it left none. */
  backlogMs = 0;
  private readonly options: FixedRateOptions;
  private readonly underway = new Set<Promise<void>>();
  private readonly beganMs: number;
  private begun = 0;
  /** The first error of a transaction. `stop` throws it, since it would end the process if nobody awaited it. */
  private failure: { readonly thrown: unknown } | null = null;
  private timer: NodeJS.Timeout | null;

  /** Begins at once. */
  constructor(options: FixedRateOptions) {
    this.options = options;
    this.beganMs = Date.now();
    this.timer = setInterval(() => this.beginDue(), TICK_MS);
  }

  /** Whether more transactions are overdue or under way than become due in a second: they take longer than that. */
  get isBehind(): boolean {
    const { perSecond } = this.options;
    return (this.backlogMs * perSecond) / 1_000 + this.underway.size > perSecond;
  }

  /** Begins no more transactions, and waits for those under way. Only the judge learns the outcomes that clients did not. */
  async stop(): Promise<void> {
    this.close();
    await Promise.all(this.underway);
    if (this.failure !== null) throw this.failure.thrown;
    const { client, judge } = this.options;
    const answers = this.answers.map(({ answered }) => answered);
    for (const learned of await askAgain(answers, client)) judge.hear(learned);
  }

  /** Begins no more transactions. */
  close(): void {
    if (this.timer !== null) clearInterval(this.timer);
    this.timer = null;
  }

  private get nextDueMs(): number {
    return this.beganMs + (this.begun * 1_000) / this.options.perSecond;
  }

  private beginDue(): void {
    const nowMs = Date.now();
    for (let count = 0; count < MOST_PER_TICK && this.nextDueMs <= nowMs; count += 1) {
      const dueMs = this.nextDueMs;
      this.latestMs = Math.max(this.latestMs, nowMs - dueMs);
      this.begun += 1;
      const running = this.run(dueMs)
        .catch((thrown: unknown) => {
          this.failure ??= { thrown };
        })
        .finally(() => this.underway.delete(running));
      this.underway.add(running);
    }
    this.backlogMs = Math.max(0, nowMs - this.nextDueMs);
  }

  private async run(dueMs: number): Promise<void> {
    const { client, workload, judge, timeoutMs } = this.options;
    const answered = await answerTo(workload.next(), client, timeoutMs);
    judge.hear(answered);
    this.answers.push({ answered, dueMs, tookMs: Date.now() - dueMs });
  }
}
