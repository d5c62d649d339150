/**
 * Decides when a relay with several requests at once sends a message again, and whether a failure is the message's fault.
 *
 * A retry follows a later success if the receiver has accepted another message that was sent after this one had failed. Messages
 * without a later success take turns as probes, so an outage costs the receiver few requests. A retry uses up an attempt only if
 * that other message was delivered for the first time: an inbox accepts repeats even while the handler behind it is broken.
 *
 * Keys that keep up go first, then keys that catch up after failures, then retries. So that neither of the last two groups
 * starves, each goes ahead of waiting messages for a small share of the time.
 */

import { doubledMs } from "../../runtime/base/timers/index.ts";
import { Share } from "./share.ts";
import type { Answer } from "./target.ts";
import { WINDOW_WEIGHT, type Pending } from "./window.ts";

export type Trouble = Extract<Answer, { readonly kind: "refused" | "unavailable" }>;

/** One request. */
export interface Attempt {
  readonly pending: Pending;
  /** Requests are numbered in the order in which they are sent. */
  readonly number: number;
  readonly begunMs: number;
  /** null: its key keeps up, or it is a probe. */
  readonly share: Share | null;
  /** Whether it went only because no message of an earlier group was waiting. Such a request costs its share nothing. */
  readonly isSpare: boolean;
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
  /** How often its pause has doubled, which it does with each retry that follows a later success. */
  doublings: number;
  /** The attempts that the message has used up. */
  countedFailures: number;
  /** A later success needs a higher request number. */
  successAfter: number;
}

interface Due {
  readonly pending: Pending;
  readonly dueMs: number;
}

/** The next message of each group; null: the group has none that may be sent. */
interface Candidates {
  keepingUp: Pending | null;
  catchingUp: Pending | null;
  afterSuccess: Due | null;
  probe: Due | null;
}

const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 30_000;
const LONGEST_PROBE_PAUSE_MS = 1_000;
/** A message that has not recovered after this time counts as failing. */
const FAILING_MS = 1_000;

export class Attempts {
  /** An earlier relay may have delivered the messages up to this position. */
  repeatsThrough = 0;
  /** Since when the receiver has only failed, in ways that no single message explains; null: it seems to work. */
  downSinceMs: number | null = null;
  private readonly catchUpShare: Share;
  private readonly retryShare: Share;
  private readonly attempts: number;
  private readonly failures = new WeakMap<Pending, Failures>();
  private sent = 0;
  /** The highest numbers among the accepted requests, and among those of them that were first deliveries. */
  private lastAccepted = 0;
  private lastHandled = 0;
  /** The probes since the last accepted message. */
  private probes = 0;
  private lastProbeMs = Number.NEGATIVE_INFINITY;
  private lastNewMs = Number.NEGATIVE_INFINITY;
  private pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor({ atOnce, attempts }: { readonly atOnce: number; readonly attempts: number }) {
    this.catchUpShare = new Share(atOnce);
    this.retryShare = new Share(atOnce);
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
    const { catchUpShare, retryShare } = this;
    const { keepingUp, catchingUp, afterSuccess, probe } = this.candidates(heads, nowMs);
    const hasOnlyRetries = keepingUp === null && catchingUp === null;
    if (afterSuccess !== null && (hasOnlyRetries || retryShare.hasRoom(nowMs)))
      return this.attempt(afterSuccess.pending, nowMs, retryShare, hasOnlyRetries);
    if (catchingUp !== null && (keepingUp === null || catchUpShare.hasRoom(nowMs)))
      return this.attempt(catchingUp, nowMs, catchUpShare, keepingUp === null);
    if (keepingUp !== null) return this.attempt(keepingUp, nowMs, null, false);
    if (probe === null || nowMs < this.lastProbeMs + Math.min(pauseMs(this.probes), LONGEST_PROBE_PAUSE_MS))
      return null;
    this.probes += 1;
    this.lastProbeMs = nowMs;
    return this.attempt(probe.pending, nowMs, null, true);
  }

  noteAccepted(attempt: Attempt, nowMs: number): void {
    const { pending, number } = attempt;
    settleShare(attempt, nowMs);
    const mayBeRepeat =
      pending.message.position <= this.repeatsThrough || pending.origin === "retry" || this.failures.has(pending);
    if (!mayBeRepeat) this.lastHandled = Math.max(this.lastHandled, number);
    this.lastAccepted = Math.max(this.lastAccepted, number);
    this.probes = 0;
    this.downSinceMs = null;
  }

  /** @returns whether the message is to be parked. An operator's retry has one attempt, which needs no later success. */
  noteFailed(attempt: Attempt, trouble: Trouble, nowMs: number): boolean {
    const { pending, followsOtherSuccess, countsTowardParking } = attempt;
    settleShare(attempt, nowMs);
    const first = {
      firstMs: nowMs,
      lastMs: nowMs,
      notBeforeMs: nowMs,
      why: "",
      count: 0,
      doublings: 0,
      countedFailures: 0,
      successAfter: this.sent,
    };
    const failures = this.failures.get(pending) ?? first;
    this.failures.set(pending, failures);
    failures.count += 1;
    failures.lastMs = nowMs;
    failures.why = trouble.why;
    if (trouble.kind === "refused" || trouble.isRateLimit === true) this.downSinceMs = null;
    // A message that breaks its handler fails on a quiet topic too, so only its first failure speaks of the receiver.
    else if (trouble.mayBeMessage !== true || (failures.count === 1 && attempt.number > this.lastAccepted))
      this.downSinceMs ??= nowMs;
    if (followsOtherSuccess) {
      failures.doublings += 1;
      failures.successAfter = this.sent;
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

  private candidates(heads: readonly Pending[], nowMs: number): Candidates {
    const next: Candidates = { keepingUp: null, catchingUp: null, afterSuccess: null, probe: null };
    let failedWeight = 0;
    for (const pending of heads) {
      const failures = this.failures.get(pending);
      if (failures === undefined) {
        if (pending.isCatchingUp === true) next.catchingUp = earlier(next.catchingUp, pending);
        else next.keepingUp = earlier(next.keepingUp, pending);
        continue;
      }
      failedWeight += pending.weight;
      const dueMs = Math.max(failures.notBeforeMs, failures.lastMs + pauseMs(failures.doublings));
      if (nowMs < dueMs) continue;
      if (this.lastAccepted > failures.successAfter)
        next.afterSuccess = longerDue(next.afterSuccess, { pending, dueMs });
      else next.probe = longerDue(next.probe, { pending, dueMs: failures.lastMs + pauseMs(failures.count) });
    }
    // A window full of failed messages would have no later successes, so its second half is used slowly.
    const mayTryNew = failedWeight < WINDOW_WEIGHT / 2 || nowMs >= this.lastNewMs + LONGEST_PROBE_PAUSE_MS;
    return mayTryNew ? next : { ...next, keepingUp: null, catchingUp: null };
  }

  private attempt(pending: Pending, begunMs: number, share: Share | null, isSpare: boolean): Attempt {
    this.sent += 1;
    share?.noteBegun();
    if (!this.failures.has(pending)) this.lastNewMs = begunMs;
    const followsOtherSuccess = share === this.retryShare;
    const countsTowardParking = this.lastHandled > (this.failures.get(pending)?.successAfter ?? this.sent);
    return { pending, number: this.sent, begunMs, share, isSpare, followsOtherSuccess, countsTowardParking };
  }
}

function settleShare({ share, isSpare, begunMs }: Attempt, nowMs: number): void {
  share?.noteEnded();
  if (!isSpare) share?.charge(begunMs, nowMs);
}

function pauseMs(failures: number): number {
  return doubledMs(FIRST_PAUSE_MS, failures, LONGEST_PAUSE_MS);
}

function longerDue(one: Due | null, other: Due): Due {
  if (one === null) return other;
  if (one.dueMs === other.dueMs) return earlier(one.pending, other.pending) === one.pending ? one : other;
  return one.dueMs < other.dueMs ? one : other;
}

function earlier(one: Pending | null, other: Pending): Pending {
  return one === null || other.message.position < one.message.position ? other : one;
}
