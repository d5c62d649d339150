/** An open loop: requests arrive at random times, whether or not earlier ones were answered. */

import { setTimeout as pause } from "node:timers/promises";
import type { SeededRandom } from "../../index.ts";

/** The times of a Poisson process, in milliseconds from its start. */
export function* arrivalTimes(perSecond: number, durationMs: number, random: SeededRandom): Generator<number> {
  const gapMs = (): number => (-1_000 * Math.log(1 - random.next())) / perSecond;
  for (let atMs = gapMs(); atMs < durationMs; atMs += gapMs()) yield atMs;
}

/**
 * Sends a request at each of the times, and resolves when all are answered.
 *
 * @param send must not reject. Latency counts from `dueMs`, so that a busy sender hides no delay.
 */
export async function sendAt(timesMs: Iterable<number>, send: (dueMs: number) => Promise<void>): Promise<void> {
  const startMs = performance.now();
  const open = new Set<Promise<void>>();
  for (const atMs of timesMs) {
    const waitMs = startMs + atMs - performance.now();
    if (waitMs > 0) await pause(Math.ceil(waitMs));
    const answered: Promise<void> = send(startMs + atMs).finally(() => open.delete(answered));
    open.add(answered);
  }
  await Promise.all(open);
}
