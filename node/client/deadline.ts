/** The deadline of a call, and the signal that can end it earlier. */

import { invalidArgument, NemconError } from "../../runtime/base/errors/index.ts";
import { LONGEST_TIMER_MS, WheelTimer } from "../../runtime/base/timers/index.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import type { Caller } from "../../runtime/api/index.ts";
import { systemTime, type Time } from "./time.ts";

export interface Endings {
  /** The deadline has passed. */
  passed(): void;
  /** The caller's signal has aborted. */
  cancelled(reason: unknown): void;
}

class Passing extends WheelTimer {
  private readonly endings: Endings;

  constructor(endings: Endings) {
    super();
    this.endings = endings;
  }

  fire(): void {
    this.endings.passed();
  }
}

export class Deadline implements Caller {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | null;
  readonly time: Time;
  /** The trace context of what has to end by then; undefined: none. */
  readonly traceContext: TraceContext | undefined;
  private readonly atMs: number;

  /** @throws NemconError INVALID_REQUEST if the timeout is out of range; the signal's reason if it has aborted */
  constructor(
    timeoutMs: number,
    signal: AbortSignal | null = null,
    time: Time = systemTime,
    traceContext?: TraceContext,
  ) {
    if (typeof timeoutMs !== "number")
      throw invalidArgument("The option timeoutMs", "a number of milliseconds", timeoutMs);
    if (!(timeoutMs > 0) || timeoutMs > LONGEST_TIMER_MS) {
      throw new NemconError(
        "INVALID_REQUEST",
        `A timeout (timeoutMs) must be 1 to ${LONGEST_TIMER_MS} milliseconds, not ${timeoutMs}.`,
      );
    }
    if (signal !== null && typeof signal.throwIfAborted !== "function")
      throw new NemconError("INVALID_REQUEST", "The option signal must be an AbortSignal, such as controller.signal.");
    signal?.throwIfAborted();
    this.timeoutMs = timeoutMs;
    this.signal = signal;
    this.time = time;
    this.traceContext = traceContext;
    this.atMs = time.nowMs() + timeoutMs;
  }

  /** The time left, in milliseconds; 0 after the deadline. */
  get leftMs(): number {
    return Math.max(0, this.atMs - this.time.nowMs());
  }

  /** A deadline for one call within this one: the earlier of both, with both signals. */
  within(timeoutMs: number | undefined, signal: AbortSignal | null): Deadline {
    const leftMs = Math.max(1, this.leftMs);
    const both =
      this.signal === null || signal === null ? (this.signal ?? signal) : AbortSignal.any([this.signal, signal]);
    const ownMs = timeoutMs === undefined ? leftMs : Math.min(timeoutMs, leftMs);
    return new Deadline(ownMs, both, this.time, this.traceContext);
  }

  /** The same deadline, without the signal. */
  withoutSignal(): Deadline {
    return this.signal === null ? this : new Deadline(Math.max(1, this.leftMs), null, this.time, this.traceContext);
  }

  /** Calls one of `endings`, once. @returns a function that stops this */
  watch(endings: Endings): () => void {
    return this.arm(new Passing(endings), (reason) => endings.cancelled(reason));
  }

  /** Arms a timer for the deadline, and calls `cancelled` if the signal aborts first. @returns how to stop both */
  arm(timer: WheelTimer, cancelled: (reason: unknown) => void): () => void {
    const { signal } = this;
    const { wheel } = this.time;
    wheel.armAt(timer, this.atMs);
    if (signal === null) return () => wheel.cancel(timer);
    let stopped = false;
    const onAbort = (): void => {
      if (!stopped) cancelled(signal.reason);
    };
    // An aborted signal sends no event. Called later, since the caller does not have the stop function yet.
    if (signal.aborted) queueMicrotask(onAbort);
    else signal.addEventListener("abort", onAbort, { once: true });
    return () => {
      stopped = true;
      wheel.cancel(timer);
      signal.removeEventListener("abort", onAbort);
    };
  }

  /**
   * Waits for a promise until the deadline.
   *
   * @throws NemconError DEADLINE_EXCEEDED; the signal's reason; what the promise throws
   */
  race<T>(promise: Promise<T>, waitedFor: string): Promise<T> {
    return new Promise((resolve, reject) => {
      const stop = this.watch({
        passed: () => reject(this.exceeded(waitedFor)),
        cancelled: (reason) => reject(reason),
      });
      void promise.then(resolve, reject).finally(stop);
    });
  }

  /** Waits. Returns false at once if the deadline is earlier. @throws the signal's reason */
  async sleep(ms: number): Promise<boolean> {
    this.signal?.throwIfAborted();
    if (ms >= this.leftMs) return false;
    await new Promise<void>((resolve, reject) => {
      const timer = this.time.after(ms, () => {
        this.signal?.removeEventListener("abort", onAbort);
        resolve();
      });
      const onAbort = (): void => {
        timer.cancel();
        reject(this.signal?.reason as Error);
      };
      this.signal?.addEventListener("abort", onAbort, { once: true });
    });
    return true;
  }

  /** Waits before a retry. Returns false also if the signal aborts, since the last answer is then the result. */
  pause(ms: number): Promise<boolean> {
    return this.sleep(ms).catch(() => false);
  }

  exceeded(waitedFor: string): NemconError {
    return new NemconError("DEADLINE_EXCEEDED", `${waitedFor} did not answer within ${Math.round(this.timeoutMs)} ms.`);
  }
}
