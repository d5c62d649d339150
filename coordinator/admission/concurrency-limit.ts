/**
 * Limits how many transactions may wait for one participant. The limit adapts in rounds to the number that the
 * participant answers within a quarter of the callers' timeout (Little's law: response time = number under way / rate).
 * It grows only if it was reached.
 *
 * Where several callers use the participant, one that asks for less than its fair share of what the participant answers is
 * never refused. The others are refused earlier than a caller who is alone, so that the first one does not wait behind them.
 */

import type { NodeId } from "../../protocols/index.ts";
import { Shares } from "./shares.ts";

/** The share of a caller's timeout that an answer should take. */
const TARGET_SHARE = 1 / 4;
/** A shorter timeout, in milliseconds, says more of the caller than of the participant. */
const PATIENT_MS = 1_000;
/** A request is refused if its answer is expected to take more than this share of its timeout. */
const REJECT_ABOVE = 1 / 2;
/** The longest queue that one caller may make before others, in milliseconds. */
const SHARED_WAIT_MS = 250;
/** This many are always admitted, since the limit can only adapt to answers. */
const LEAST = 8;
/** A round ends after half as many answers as were under way in it, but not before this number. */
const SHORTEST_ROUND = 32;
const FIRST_LIMIT = 2_048;
/** The smallest and the largest factor by which the limit changes in a round. */
const [SHRINK, GROW] = [1 / 4, 5 / 4];
/** Weight of the newest answer in the moving averages. */
const NEWEST = 1 / 16;
/** How fast `shortestMs` rises. */
const OLDEST = 1 / 64;
/** Answers slower than this multiple of their target time are counted as this multiple. */
const WORST = 4;
const PERIOD_MS = 1_000;
const [SHORTEST_HINT_MS, LONGEST_HINT_MS] = [10, 1_000];

/** One transaction that waits for the participant. */
export interface Slot {
  readonly limit: ConcurrencyLimit;
  readonly caller: string;
  readonly round: number;
  /** How many transactions were under way when it entered, itself included. */
  readonly number: number;
}

export class ConcurrencyLimit {
  readonly participant: NodeId;
  private readonly most: number;
  mostUnderway: number;
  underway = 0;
  /** How many of them are each caller's. */
  private readonly places = new Shares();
  /** What each caller has asked for, and what was answered, in the current period and in the one before. */
  private asked = new Shares();
  private askedBefore = new Shares();
  private answered = 0;
  private answeredBefore = 0;
  private firstAnswers = 0;
  /** Moving averages: the response time, its minimum, and how many transactions were under way before each. */
  private answerMs = 0;
  private shortestMs = 0;
  private before = 1;
  private round = 0;
  private answers = 0;
  private strain = 0;
  private peak = 0;
  /** Refusals in the current period and in the one before. */
  private rejected = 0;
  private rejectedBefore = 0;
  private periodMs = Number.NEGATIVE_INFINITY;

  constructor(participant: NodeId, most: number) {
    this.participant = participant;
    this.most = most;
    this.mostUnderway = Math.min(FIRST_LIMIT, most);
  }

  get isFull(): boolean {
    return this.underway >= this.mostUnderway;
  }

  /** Why a caller's request with this timeout is refused; null: it is admitted. */
  refusal(nowMs: number, timeoutMs: number, caller: string): string | null {
    this.turnPeriod(nowMs);
    this.asked.add(caller, 1);
    if (this.underway < LEAST) return null;
    const isShared = this.asked.isShared(caller) || this.askedBefore.isShared(caller);
    const why = (isShared ? this.queueBefore(caller) : null) ?? this.slowness(timeoutMs);
    return why !== null && isShared && this.isModest(caller) ? null : why;
  }

  /** Whether the caller asks for less than its fair share of what is answered. */
  private isModest(caller: string): boolean {
    const asked = Math.max(this.asked.of(caller), this.askedBefore.of(caller));
    return asked < this.askedBefore.shareOf(caller, this.answeredBefore);
  }

  private queueBefore(caller: string): string | null {
    const { participant, underway, places } = this;
    const most = SHARED_WAIT_MS / this.placeMs;
    if (underway < most || places.isBelowShare(caller, most)) return null;
    return `${underway} transactions wait for ${participant}, and this caller has more than its share of them`;
  }

  private slowness(timeoutMs: number): string | null {
    const { participant, underway } = this;
    if (this.isFull)
      return `${underway} transactions wait for ${participant}, which can't answer more requests in time`;
    const expectedMs = this.shortestMs + this.placeMs * underway;
    if (expectedMs <= timeoutMs * REJECT_ABOVE) return null;
    return `${participant} needs about ${Math.round(expectedMs)} ms now, and the request's timeout is ${timeoutMs} ms`;
  }

  /** The retry delay after a refusal: enough to answer all that were refused recently, one after the other. */
  retryAfterMs(nowMs: number): number {
    this.turnPeriod(nowMs);
    this.rejected += 1;
    const waitMs = (this.rejected + this.rejectedBefore) * this.placeMs;
    return Math.round(Math.min(LONGEST_HINT_MS, Math.max(SHORTEST_HINT_MS, waitMs)));
  }

  /** How much each transaction under way adds to the response time, in milliseconds. */
  private get placeMs(): number {
    return (this.answerMs - this.shortestMs) / this.before;
  }

  enter(caller: string): Slot {
    this.underway += 1;
    this.places.add(caller, 1);
    this.peak = Math.max(this.peak, this.underway);
    return { limit: this, caller, round: this.round, number: this.underway };
  }

  /**
   * @param tookMs null: the transaction ended before this participant could answer, so it is not measured
   * @param mayHaveWaited for another transaction: then a long time says nothing of the participant, but a short one does
   */
  leave({ caller, round, number }: Slot, tookMs: number | null, timeoutMs: number, mayHaveWaited = false): void {
    this.underway -= 1;
    this.places.add(caller, -1);
    if (tookMs !== null) this.answered += 1;
    if (tookMs === null || (mayHaveWaited && tookMs > this.answerMs)) return;
    // The very first answer has waited for connections and for the compiler. That would count as the cost of each place.
    if (this.firstAnswers === 0 || (this.firstAnswers === 1 && tookMs < this.shortestMs))
      this.answerMs = this.shortestMs = tookMs;
    this.firstAnswers = Math.min(2, this.firstAnswers + 1);
    this.answerMs += (tookMs - this.answerMs) * NEWEST;
    this.before += (number - this.before) * NEWEST;
    // It adapts to a participant that becomes slower. Behind many others an answer takes long in any case.
    const isSlower = number <= LEAST && tookMs > this.shortestMs;
    this.shortestMs = isSlower
      ? this.shortestMs + (tookMs - this.shortestMs) * OLDEST
      : Math.min(tookMs, this.shortestMs);
    // A transaction that entered before the last change says nothing about the present limit.
    if (round !== this.round) return;
    this.answers += 1;
    this.strain += Math.min(WORST, tookMs / (Math.max(timeoutMs, PATIENT_MS) * TARGET_SHARE));
    if (this.answers >= Math.max(SHORTEST_ROUND, this.peak / 2)) this.endRound();
  }

  private endRound(): void {
    const strain = this.strain / this.answers;
    const wasReached = this.peak >= this.mostUnderway;
    if (strain > 1 || wasReached) {
      const factor = Math.min(GROW, Math.max(SHRINK, 1 / strain));
      const moved = Math.min(this.peak, this.mostUnderway) * factor;
      this.mostUnderway = Math.min(this.most, Math.max(LEAST, factor > 1 ? Math.ceil(moved) : Math.floor(moved)));
    }
    this.round += 1;
    this.answers = 0;
    this.strain = 0;
    this.peak = this.underway;
  }

  private turnPeriod(nowMs: number): void {
    const passedMs = nowMs - this.periodMs;
    if (passedMs < PERIOD_MS) return;
    const isNext = passedMs < 2 * PERIOD_MS;
    this.rejectedBefore = isNext ? this.rejected : 0;
    this.rejected = 0;
    this.askedBefore = isNext ? this.asked : new Shares();
    this.asked = new Shares();
    this.answeredBefore = isNext ? this.answered : 0;
    this.answered = 0;
    this.periodMs = nowMs;
  }
}
