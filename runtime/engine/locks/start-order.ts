/**
 * The order in which transactions began, over all coordinators. When two want the same lock, it decides which one waits
 * and which one gives way. A transaction that is run again keeps its first start time, so that it becomes the oldest at some
 * time and succeeds.
 *
 * A begin is a time in microseconds on a hybrid logical clock (Kulkarni and others, 2014): the calendar time, but
 * always later than the latest start time that this node has heard of. Each frame between two nodes carries that one.
 */

import type { TransactionId } from "../../../protocols/index.ts";
import type { Clock } from "../ports.ts";

export interface BeginRecord {
  readonly transaction: TransactionId;
  readonly began: number;
}

/** In the year 2096. Frames can't carry a start time past 2^52, and there has to be room to count on from one that was heard. */
const LATEST_HEARD = 4e15;

export class BeginClock {
  private readonly clock: Clock;
  private latest = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns a start time that is later than every one heard of so far. */
  next(): number {
    this.latest = Math.max(this.latest + 1, Math.floor(this.clock.calendarMs() * 1_000));
    return this.latest;
  }

  heard(began: number): void {
    if (began > this.latest && began <= LATEST_HEARD && Number.isSafeInteger(began)) this.latest = began;
  }

  get latestHeard(): number {
    return this.latest;
  }
}

/** Compares by begin, then by id, since two coordinators may give the same begin. */
export function beganBefore(a: BeginRecord, b: BeginRecord): boolean {
  return a.began === b.began ? a.transaction < b.transaction : a.began < b.began;
}
