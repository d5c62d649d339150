/** Runs seeds one after another, until one breaks a rule, and adds up the results. */

import { hash } from "node:crypto";
import { runTakeovers, type TakeoverOptions, type TakeoverResult } from "./run.ts";

export interface TakeoverBatch extends TakeoverOptions {
  /** The first one. */
  readonly seed: number;
  readonly schedules: number;
  readonly signal?: AbortSignal;
  readonly progress?: (schedules: number) => void;
}

export interface TakeoverTally extends Pick<TakeoverResult, "events" | "counts" | "hash"> {
  readonly schedules: number;
  readonly broken: (TakeoverResult & { readonly seed: number }) | null;
}

export async function runTakeoverBatch(batch: TakeoverBatch): Promise<TakeoverTally> {
  const counts: Record<string, number> = {};
  const tally = { schedules: 0, events: 0, counts, hash: "", broken: null };
  while (tally.schedules < batch.schedules && batch.signal?.aborted !== true) {
    const seed = batch.seed + tally.schedules;
    const result = await runTakeovers(seed, batch);
    tally.schedules += 1;
    tally.events += result.events;
    tally.hash = hash("sha256", tally.hash + result.hash).slice(0, 16);
    for (const [what, count] of Object.entries(result.counts)) counts[what] = (counts[what] ?? 0) + count;
    if (result.violations.length > 0) return { ...tally, broken: { ...result, seed } };
    batch.progress?.(tally.schedules);
  }
  return tally;
}
