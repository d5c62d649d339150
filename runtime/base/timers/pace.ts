/** Pauses between retries. */

import { backoffMs, type Backoff } from "./backoff.ts";

export const betweenTries: Backoff = { firstMs: 50, capMs: 2_000 };

/**
 * The pause before the next try, in milliseconds: random (full jitter), added to the time that the server asked for.
 *
 * @param failures in a row, at least 1
 * @param retryAfterMs the time that the server asked for; null: none
 */
export function pauseMs(failures: number, retryAfterMs: number | null = null, random: number = Math.random()): number {
  return (retryAfterMs ?? 0) + backoffMs(betweenTries, failures, random);
}
