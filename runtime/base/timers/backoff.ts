/** The waiting times of a node that tries to connect again. */

export interface Backoff {
  /** The longest first wait, in milliseconds. */
  readonly firstMs: number;
  /** The longest wait ever, in milliseconds. */
  readonly capMs: number;
}

export const defaultBackoff: Backoff = { firstMs: 50, capMs: 1_000 };

/**
 * A random wait from zero to a limit that doubles with each failure (capped exponential back-off with full jitter), in
 * milliseconds. It keeps the peers of a restarted node from connecting all at once.
 *
 * @param failures in a row, at least 1
 * @param random in [0, 1)
 */
export function backoffMs({ firstMs, capMs }: Backoff, failures: number, random: number): number {
  return Math.round(random * doubledMs(firstMs, failures - 1, capMs));
}

/** A pause that has doubled so many times, up to its limit. */
export function doubledMs(firstMs: number, times: number, longestMs: number): number {
  return Math.min(firstMs * 2 ** times, longestMs);
}
