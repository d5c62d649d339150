/** A closed loop: a fixed number of transactions is running at any time, and each answer starts the next one. */

import { latencyOf, Samples, type Latency, type OneShot } from "../../index.ts";
import type { Way, WayAnswer } from "../ways/way.ts";

export interface Loop {
  readonly concurrency: number;
  /** How long the loop runs before the measurement, in milliseconds; longer until there were `concurrency` answers. */
  readonly warmUpMs: number;
  /** How long the measurement takes, in milliseconds; longer until there were `concurrency` answers. */
  readonly measureMs: number;
  /** Measures so many answers from the very first one, whatever the two times are. Default: the times decide. */
  readonly first?: number | undefined;
}

export interface LoopEvents<Job = OneShot> {
  next(): Job;
  /** Called for each answer, in order, also during the warm-up and after the measurement. */
  hear(job: Job, told: WayAnswer, why: string): void;
  /** Called when the measurement begins, and when it ends. */
  edge(): void;
}

export interface Driven {
  /** The duration of the measurement, in milliseconds. */
  readonly windowMs: number;
  /** How many transactions were answered during the measurement, by outcome. */
  readonly committed: number;
  readonly aborted: number;
  readonly unknown: number;
  /** Only of committed transactions. */
  readonly latencyMs: Latency;
}

const BOUND_MS = 60_000;

/**
 * @param samples the latencies of earlier turns of the same measurement
 * @throws Error if answers are missing for too long
 */
export function drive<Job>(
  way: Way<Job>,
  { concurrency, warmUpMs, measureMs, first }: Loop,
  events: LoopEvents<Job>,
  samples = new Samples(),
): Promise<Driven> {
  const counts: Record<WayAnswer, number> = { committed: 0, aborted: 0, unknown: 0 };
  let state: "warming" | "measuring" | "draining" = "warming";
  let open = 0;
  let answers = 0;
  /** When the current phase ends: at this time, but not before so many answers have arrived. */
  let due = { atMs: performance.now() + warmUpMs, answers: concurrency };
  let beganMs = 0;
  let windowMs = 0;

  return new Promise((resolve, reject) => {
    const bound = setTimeout(
      () => reject(new Error(`${open} of ${concurrency} transactions were not answered within ${BOUND_MS} ms more`)),
      warmUpMs + measureMs + BOUND_MS,
    );
    // A phase ends only at an answer: answers arrive in bursts, and the measurement must contain whole bursts.
    const edge = (nowMs: number): void => {
      if (state === "measuring") {
        state = "draining";
        windowMs = nowMs - beganMs;
        due = { atMs: Infinity, answers: Infinity };
      } else {
        state = "measuring";
        beganMs = nowMs;
        due =
          first === undefined
            ? { atMs: nowMs + measureMs, answers: answers + concurrency }
            : { atMs: 0, answers: first };
      }
      events.edge();
    };
    const startOne = (): void => {
      const job = events.next();
      const startedMs = performance.now();
      open += 1;
      way.submit(job, (told, why) => {
        const endedMs = performance.now();
        open -= 1;
        answers += 1;
        if (first !== undefined) bound.refresh();
        events.hear(job, told, why);
        if (state === "measuring") {
          counts[told] += 1;
          if (told === "committed") samples.add(endedMs - startedMs);
        }
        if (endedMs >= due.atMs && answers >= due.answers) edge(endedMs);
        if (state !== "draining") startOne();
        else if (open === 0) {
          clearTimeout(bound);
          resolve({ windowMs, ...counts, latencyMs: latencyOf(samples) });
        }
      });
    };
    if (first !== undefined) edge(performance.now());
    for (let index = 0; index < concurrency; index += 1) startOne();
  });
}
