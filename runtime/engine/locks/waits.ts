/**
 * Resource requests that wait for locks of other transactions (runtime/engine/locks/order.ts). All are tried again when a lock may be
 * free. A request is dropped when its transaction ends, and fails when it has waited for too long.
 */

import { assert, type ResourceRequest, type TransactionId } from "../../../protocols/index.ts";
import { Durations } from "../../base/telemetry/metrics/index.ts";
import type { WheelTimer, TimerWheel } from "../../base/timers/index.ts";
import { beganBefore } from "./start-order.ts";
import type { Instance } from "../instance.ts";
import type { Blocked, Clock, ResourceCall } from "../ports.ts";

/** A resource request without a result yet. */
export interface PendingRequest extends ResourceCall {
  readonly instance: Instance;
  /** When the request stops waiting, in monotonic milliseconds; null: it has not waited yet. */
  readonly untilMs: number | null;
  /** When a brief wait ends: the holder may itself wait for this request. null: the last wait was not brief. */
  readonly briefUntilMs: number | null;
}

interface Parked {
  readonly pending: PendingRequest;
  /** The transactions that hold the locks. */
  readonly by: readonly TransactionId[];
  readonly expiry: WheelTimer;
  expired: boolean;
}

/** The most requests that may wait. All are tried again when a lock is released, which takes time of the turn. */
const MOST = 256;
/** How long a request waits for a transaction that may itself wait for it, in milliseconds. A commit takes less. */
export const BRIEF_MS = 250;

export interface LockWaitOptions {
  readonly clock: Clock;
  readonly wheel: TimerWheel;
  /** How long a request may wait in total, in milliseconds; 0: not at all. */
  readonly waitMs: number;
  /** Called when a wait has timed out, to schedule a turn. */
  readonly due: () => void;
}

export class LockWaits {
  private readonly options: LockWaitOptions;
  private parked: Parked[] = [];
  /** How long requests waited until they were carried out, refused or dropped. */
  readonly durations = new Durations();
  /** true: a lock may be free or a wait has timed out, and the next turn tries all requests again. */
  isDue = false;

  constructor(options: LockWaitOptions) {
    this.options = options;
  }

  request(instance: Instance, request: ResourceRequest): PendingRequest {
    const { id: transaction, began } = instance;
    const mayWait = this.options.waitMs > 0;
    return { instance, transaction, began, request, mayWait, untilMs: null, briefUntilMs: null };
  }

  /**
   * @returns null: it waits. Otherwise too many wait already, and the returned request must be tried without waiting.
   */
  park(pending: PendingRequest, { isBrief, by }: Blocked): PendingRequest | null {
    assert(!pending.instance.ended, "only a live transaction waits for a lock");
    if (this.parked.length >= MOST) return { ...pending, mayWait: false };
    const { clock, wheel, waitMs, due } = this.options;
    const nowMs = clock.nowMs();
    const untilMs = pending.untilMs ?? nowMs + waitMs;
    const briefUntilMs = isBrief ? (pending.briefUntilMs ?? nowMs + BRIEF_MS) : null;
    const parked: Parked = {
      pending: { ...pending, untilMs, briefUntilMs },
      by,
      expired: false,
      expiry: wheel.set(Math.max(0, Math.min(untilMs, briefUntilMs ?? untilMs) - nowMs), () => {
        parked.expired = true;
        this.isDue = true;
        due();
      }),
    };
    this.parked.push(parked);
    return null;
  }

  waitsFor(id: TransactionId): readonly TransactionId[] {
    return [...new Set(this.parked.flatMap(({ pending, by }) => (pending.transaction === id ? by : [])))];
  }

  get count(): number {
    return this.parked.length;
  }

  /** To be called when a request that has waited got its answer. @param untilMs when it would have stopped waiting */
  over(untilMs: number): void {
    const { clock, waitMs } = this.options;
    this.durations.add(clock.nowMs() + waitMs - untilMs);
  }

  /** To be called after locks were released. */
  freed(): void {
    if (this.parked.length > 0) this.isDue = true;
  }

  /** Drops the requests of a transaction that ended. */
  leave(instance: Instance): void {
    if (this.parked.length === 0) return;
    this.parked = this.parked.filter(({ pending }) => {
      if (pending.instance !== instance) return true;
      if (pending.untilMs !== null) this.over(pending.untilMs);
      return false;
    });
  }

  /** Returns all requests if it is time to try again; the oldest first, since the others would give way to it. */
  retry(): PendingRequest[] {
    if (!this.isDue) return [];
    this.isDue = false;
    const waiting = this.parked.toSorted((a, b) => (beganBefore(a.pending, b.pending) ? -1 : 1));
    this.parked = [];
    return waiting.map(({ pending, expired, expiry }) => {
      this.options.wheel.cancel(expiry);
      return { ...pending, mayWait: !expired };
    });
  }
}
