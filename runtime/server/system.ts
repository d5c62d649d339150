/** The real clock, event loop and random numbers for the engine. */

import type { Clock, Random, Scheduler } from "../engine/index.ts";
import { LONGEST_TIMER_MS } from "../base/timers/index.ts";

export const systemClock: Clock = {
  nowMs: () => performance.now(),
  // A clock that is set to before 1970 counts as 1970, since the journal can't store negative times.
  calendarMs: () => Math.max(0, Date.now()),
};

export const systemScheduler: Scheduler = {
  // Runs after the poll phase, so that all input that has arrived by then is in the same turn.
  soon: (turn) => {
    setImmediate(turn);
  },
  after: (delayMs, fire) => {
    // Node.js fires a longer timer at once. If this one fires too early, the engine sets the rest.
    const timer = setTimeout(fire, Math.min(delayMs, LONGEST_TIMER_MS));
    return { cancel: () => clearTimeout(timer) };
  },
};

/**
 * A scheduler that runs nothing once it is closed. A replica's process outlives its nodes, and what one of them has left
 * waiting would find its journal closed.
 */
export function schedulerUntilClosed(inner: Scheduler = systemScheduler): Scheduler & { close(): void } {
  let isOpen = true;
  return {
    soon: (turn) => inner.soon(() => isOpen && turn()),
    after: (delayMs, fire) => inner.after(delayMs, () => isOpen && fire()),
    close: () => void (isOpen = false),
  };
}

export const systemRandom: Random = { next: Math.random };
