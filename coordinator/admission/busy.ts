/** Tells whether this process is short of CPU time. */

import { performance } from "node:perf_hooks";

/** The process is busy if its event loop has used more than this share of the time. A wait for a processor counts. */
const BUSY = 0.8;

/** @param momentMs how long an answer is kept, and so the shortest time that it covers */
export function eventLoopIsBusy(momentMs: number): () => boolean {
  let last = performance.eventLoopUtilization();
  let lastMs = performance.now();
  let busy = false;
  return () => {
    const nowMs = performance.now();
    if (nowMs - lastMs >= momentMs) {
      const now = performance.eventLoopUtilization();
      busy = performance.eventLoopUtilization(now, last).utilization > BUSY;
      last = now;
      lastMs = nowMs;
    }
    return busy;
  };
}
