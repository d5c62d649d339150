/**
 * Decides when a relay with several requests at once sends a message again, and whether a failure is the message's fault.
 *
 * A retry is witnessed if the receiver has accepted another message that was sent after this one had failed. Messages
 * without a witness take turns as probes, so an outage costs the receiver few requests. A retry uses up an attempt only if
 * its witness was delivered for the first time: an inbox accepts repeats even while the handler behind it is broken.
 */

import type { Answer } from "./target.ts";
import { WINDOW_WEIGHT, type Pending } from "./window.ts";

export type Trouble = Extract<Answer, { readonly kind: "refused" | "unavailable" }>;

/** One request. */
export interface Attempt {
  readonly pending: Pending;
  /** Requests are numbered in the order in which they are sent. */
  readonly number: number;
  readonly followsOtherSuccess: boolean;
  /** Whether its failure would show that the message is at fault. */
  readonly countsTowardParking: boolean;
}

interface Failures {
  readonly firstMs: number;
  lastMs: number;
  /** The end of the pause that the receiver has asked for. */
  notBeforeMs: number;
  why: string;
  count: number;
  /** How often its pause has doubled, which it does with each witnessed retry. */
  doublings: number;
  /** The attempts that the message has used up. */
  countedFailures: number;
  /** A witness needs a higher request number. */
  witnessAfter: number;
}

const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 30_000;
const LONGEST_PROBE_PAUSE_MS = 1_000;
/** A message that has not recovered after this time counts as failing. */
const FAILING_MS = 1_000;

export class Attempts {
  /** An earlier relay may have delivered the messages up to this position. */
  repeatsThrough = 0;
  private readonly atOnce: number;
  private readonly attempts: number;
  private readonly failures = new WeakMap<Pending, Failures>();
  private sent = 0;
  /** The highest numbers among the accepted requests, and among those of them that were first deliveries. */
  private lastAccepted = 0;
  private lastHandled = 0;
  private witnessedUnderWay = 0;
  /** The probes since the last accepted message. */
  private probes = 0;
  private lastProbeMs = Number.NEGATIVE_INFINITY;
  private lastNewMs = Number.NEGATIVE_INFINITY;
  private pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor({ atOnce, attempts }: { readonly atOnce: number; readonly attempts: number }) {
    this.atOnce = atOnce;
    this.attempts = attempts;
  }

  /** @returns null: the message is not failing */
  failing(pending: Pending, nowMs: number): Pick<Failures, "count" | "why"> | null {
    const failures = this.failures.get(pending);
    return failures !== undefined && nowMs - failures.firstMs >= FAILING_MS ? failures : null;
  }

  /** Chooses the next request. @param heads the messages that their keys allow @returns null: none is due */
  begin(heads: readonly Pending[], nowMs: number): Attempt | null {
    if (nowMs < this.pausedUntilMs) return null;
    let fresh: Pending | null = null;
    let witnessed: Pending | null = null;
    let probe: { readonly pending: Pending; readonly dueMs: number } | null = null;
    let failedWeight = 0;
    for (const pending of heads) {
      const failures = this.failures.get(pending);
      if (failures === undefined) {
        fresh = earlier(fresh, pending);
        continue;
      }
      failedWeight += pending.weight;
      if (nowMs < Math.max(failures.notBeforeMs, failures.lastMs + pauseMs(failures.doublings))) continue;
      const dueMs = failures.lastMs + pauseMs(failures.count);
      if (this.lastAccepted > failures.witnessAfter) witnessed = earlier(witnessed, pending);
      else if (probe === null || dueMs < probe.dueMs) probe = { pending, dueMs };
    }
    // Messages whose handlers hang leave half of the requests to the others.
    if (witnessed !== null && (fresh === null || this.witnessedUnderWay < this.atOnce / 2))
      return this.attempt(witnessed, true);
    // A window full of failed messages would have no witnesses left, so its second half is used slowly.
    if (fresh !== null && (failedWeight < WINDOW_WEIGHT / 2 || nowMs >= this.lastNewMs + LONGEST_PROBE_PAUSE_MS)) {
      this.lastNewMs = nowMs;
      return this.attempt(fresh, false);
    }
    if (probe === null || nowMs < this.lastProbeMs + Math.min(pauseMs(this.probes), LONGEST_PROBE_PAUSE_MS))
      return null;
    this.probes += 1;
    this.lastProbeMs = nowMs;
    return this.attempt(probe.pending, false);
  }

  noteAccepted({ pending, number, followsOtherSuccess }: Attempt): void {
    const mayBeRepeat =
      pending.message.position <= this.repeatsThrough || pending.origin === "retry" || this.failures.has(pending);
    if (!mayBeRepeat) this.lastHandled = Math.max(this.lastHandled, number);
    if (followsOtherSuccess) this.witnessedUnderWay -= 1;
    this.lastAccepted = Math.max(this.lastAccepted, number);
    this.probes = 0;
  }

  /** @returns whether the message is to be parked. An operator's retry has one attempt, which needs no witness. */
  noteFailed({ pending, followsOtherSuccess, countsTowardParking }: Attempt, trouble: Trouble, nowMs: number): boolean {
    const first = {
      firstMs: nowMs,
      lastMs: nowMs,
      notBeforeMs: nowMs,
      why: "",
      count: 0,
      doublings: 0,
      countedFailures: 0,
      witnessAfter: this.sent,
    };
    const failures = this.failures.get(pending) ?? first;
    this.failures.set(pending, failures);
    failures.count += 1;
    failures.lastMs = nowMs;
    failures.why = trouble.why;
    if (followsOtherSuccess) {
      this.witnessedUnderWay -= 1;
      failures.doublings += 1;
      failures.witnessAfter = this.sent;
    }
    if (trouble.kind === "unavailable") {
      failures.notBeforeMs = nowMs + (trouble.retryAfterMs ?? 0);
      if (trouble.holdsOnlyKey !== true) this.pausedUntilMs = Math.max(this.pausedUntilMs, failures.notBeforeMs);
      if (trouble.mayBeMessage !== true) return false;
    }
    if (countsTowardParking) {
      failures.countedFailures += 1;
      // Reset the backoff, which redeliveries after a restart have inflated.
      failures.doublings = failures.countedFailures;
    }
    return pending.origin === "retry" || (countsTowardParking && failures.countedFailures >= this.attempts);
  }

  private attempt(pending: Pending, followsOtherSuccess: boolean): Attempt {
    this.sent += 1;
    if (followsOtherSuccess) this.witnessedUnderWay += 1;
    const countsTowardParking = this.lastHandled > (this.failures.get(pending)?.witnessAfter ?? this.sent);
    return { pending, number: this.sent, followsOtherSuccess, countsTowardParking };
  }
}

function pauseMs(failures: number): number {
  return Math.min(FIRST_PAUSE_MS * 2 ** failures, LONGEST_PAUSE_MS);
}

function earlier(one: Pending | null, other: Pending): Pending {
  return one === null || other.message.position < one.message.position ? other : one;
}
