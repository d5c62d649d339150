/** Measures how long an action typically takes. */

import { percentile, Samples } from "../../../index.ts";

/**
 * Repeats `act` for `forMs`. @returns the median time in milliseconds. @param act is given how often it was called
 * before
 */
export function typicalMs(forMs: number, act: (turn: number) => void): number {
  const samples = new Samples();
  const endMs = performance.now() + forMs;
  for (let beganMs = performance.now(), turn = 0; beganMs < endMs; turn += 1) {
    act(turn);
    const nowMs = performance.now();
    samples.add(nowMs - beganMs);
    beganMs = nowMs;
  }
  return percentile(samples.sorted(), 0.5);
}
