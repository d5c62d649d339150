/** The clock, timers and random numbers of a client: those of the system, or of a simulated cluster. */

import { TimerWheel } from "../../runtime/base/timers/index.ts";

export interface TimeSource {
  /** Monotonic clock, in milliseconds. */
  nowMs(): number;
  after(delayMs: number, fire: () => void): { cancel(): void };
  /** Runs a function after everything that arrived in this turn of the event loop was handled. */
  soon(run: () => void): void;
  /** A random number from 0 up to, but not including, 1. */
  random(): number;
}

export class Time {
  readonly source: TimeSource;
  /** Timers for the deadlines of calls. They keep the process alive only while a call is open. */
  readonly wheel: TimerWheel;

  constructor(source: TimeSource) {
    this.source = source;
    this.wheel = new TimerWheel(source, source);
  }

  nowMs(): number {
    return this.source.nowMs();
  }

  after(delayMs: number, fire: () => void): { cancel(): void } {
    return this.source.after(delayMs, fire);
  }

  soon(run: () => void): void {
    this.source.soon(run);
  }

  random(): number {
    return this.source.random();
  }
}

/** Shared by all clients of the process. */
export const systemTime = new Time({
  nowMs: () => performance.now(),
  after: (delayMs, fire) => {
    const timer = setTimeout(fire, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (run) => void setImmediate(run),
  random: Math.random,
});
