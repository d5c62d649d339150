/**
 * A timer wheel for all timers of an engine or a client: a bucket for each tick, and one system timer for the next
 * bucket that is due.
 */

interface Clock {
  /** Monotonic, milliseconds. */
  nowMs(): number;
}

interface Scheduler {
  /** Runs `fire` after `delayMs`. A wheel has at most one such timer at a time. */
  after(delayMs: number, fire: () => void): { cancel(): void };
}

const TICK_MS = 8;
/** 24 days. Node fires a longer timer at once, with a warning. */
export const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** A timer. Owners extend this class, so that setting a timer allocates nothing more. It is in one wheel at most. */
export abstract class WheelTimer {
  /** The neighbours in its bucket's ring; the timer itself if it is not set. */
  next: WheelTimer = this;
  previous: WheelTimer = this;
  abstract fire(): void;
}

/** The start and end of a bucket's ring of timers. */
class Bucket extends WheelTimer {
  fire(): void {
    throw new Error("a bucket was fired");
  }
}

class Calling extends WheelTimer {
  private readonly call: () => void;

  constructor(call: () => void) {
    super();
    this.call = call;
  }

  fire(): void {
    this.call();
  }
}

export class TimerWheel {
  private readonly buckets = new Map<number, Bucket>();
  /** A binary heap of all ticks that have a bucket. */
  private readonly ticks: number[] = [];
  private alarm: { cancel(): void } | null = null;
  private armedCount = 0;
  private alarmTick = Number.POSITIVE_INFINITY;
  private readonly clock: Clock;
  private readonly scheduler: Scheduler;

  constructor(clock: Clock, scheduler: Scheduler) {
    this.clock = clock;
    this.scheduler = scheduler;
  }

  /** Fires once, after `delayMs` or up to a tick later, or after the turn that runs at that time. */
  set(delayMs: number, fire: () => void): WheelTimer {
    const armed = new Calling(fire);
    this.arm(armed, delayMs);
    return armed;
  }

  /** Sets a timer that the owner has created, with the same precision as `set`. */
  arm(armed: WheelTimer, delayMs: number): void {
    this.armAt(armed, this.clock.nowMs() + delayMs);
  }

  /** @param atMs on the wheel's clock */
  armAt(armed: WheelTimer, atMs: number): void {
    const tick = Math.ceil(atMs / TICK_MS);
    let bucket = this.buckets.get(tick);
    if (bucket === undefined) {
      bucket = new Bucket();
      this.buckets.set(tick, bucket);
      push(this.ticks, tick);
      if (tick < this.alarmTick) this.rearm();
    }
    this.armedCount += 1;
    armed.previous = bucket.previous;
    armed.next = bucket;
    bucket.previous.next = armed;
    bucket.previous = armed;
  }

  /** Does nothing if the timer has fired or was cancelled. Without any timer left the system timer is cancelled too. */
  cancel(armed: WheelTimer): void {
    if (armed.next === armed) return;
    this.unlink(armed);
    if (this.armedCount === 0) this.close();
  }

  private unlink(armed: WheelTimer): void {
    this.armedCount -= 1;
    armed.previous.next = armed.next;
    armed.next.previous = armed.previous;
    armed.next = armed;
    armed.previous = armed;
  }

  /** Cancels all timers. */
  close(): void {
    this.alarm?.cancel();
    this.alarm = null;
    this.alarmTick = Number.POSITIVE_INFINITY;
    // The buckets are not needed any more. Timers in them can still be cancelled, which only changes their ring.
    this.buckets.clear();
    this.ticks.length = 0;
  }

  private rearm(): void {
    this.alarm?.cancel();
    const next = this.ticks[0];
    if (next === undefined) {
      this.alarm = null;
      this.alarmTick = Number.POSITIVE_INFINITY;
      return;
    }
    this.alarmTick = next;
    const delayMs = Math.max(0, next * TICK_MS - this.clock.nowMs());
    this.alarm = this.scheduler.after(Math.min(delayMs, LONGEST_TIMER_MS), () => this.expire());
  }

  private expire(): void {
    this.alarm = null;
    const now = this.clock.nowMs();
    for (let tick = this.ticks[0]; tick !== undefined && tick * TICK_MS <= now; tick = this.ticks[0]) {
      pop(this.ticks);
      const bucket = this.buckets.get(tick);
      this.buckets.delete(tick);
      // Timers are removed one by one, since one that fires may cancel another of the same tick.
      let armed = bucket?.next;
      while (armed !== undefined && armed !== bucket) {
        this.unlink(armed);
        armed.fire();
        armed = bucket?.next;
      }
    }
    if (this.armedCount === 0) this.close();
    else this.rearm();
  }
}

function push(heap: number[], value: number): void {
  let at = heap.length;
  heap.push(value);
  while (at > 0) {
    const parent = (at - 1) >> 1;
    const above = heap[parent] ?? 0;
    if (above <= value) break;
    heap[at] = above;
    at = parent;
  }
  heap[at] = value;
}

function pop(heap: number[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  let at = 0;
  for (;;) {
    let child = at * 2 + 1;
    if (child >= heap.length) break;
    if (child + 1 < heap.length && (heap[child + 1] ?? 0) < (heap[child] ?? 0)) child += 1;
    const below = heap[child] ?? 0;
    if (below >= last) break;
    heap[at] = below;
    at = child;
  }
  heap[at] = last;
}
