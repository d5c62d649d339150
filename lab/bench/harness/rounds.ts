/** The round loop of all benchmarks, and the turns that compared measurements take within a round. */

import { roughTime } from "../../index.ts";
import type { Loop } from "../load/drive.ts";
import type { TurnTaker } from "../load/turns.ts";
import type { StartedWorker } from "../processes/processes.ts";
import type { Stage } from "./stage.ts";

export interface RoundStep<Result> {
  readonly title: string;
  /** @param round from 1; 0 is the warm-up */
  run(round: number): Promise<readonly Result[]>;
}

/** Runs the warm-up once, if the run has one, and then the steps in each round. @returns the results of the rounds */
export async function runRounds<Result>(
  stage: Pick<Stage, "rounds" | "warmUpSeconds" | "progress" | "earlyEnd" | "interrupted">,
  steps: readonly RoundStep<Result>[],
  warmUp: readonly RoundStep<unknown>[] = [],
): Promise<Result[]> {
  const { rounds, warmUpSeconds, progress, earlyEnd, interrupted } = stage;
  const first = warmUpSeconds > 0 ? warmUp : [];
  let begun = 0;
  const announce = (what: string): void =>
    progress(`${(begun += 1)} of ${first.length + rounds * steps.length}  ${what}`);
  for (const step of first) {
    announce(`warm-up: ${step.title}`);
    await step.run(0);
  }
  const results: Result[] = [];
  const beganMs = performance.now();
  for (let round = 1; round <= rounds; round += 1) {
    const roundMs = (performance.now() - beganMs) / (round - 1);
    for (const [at, step] of steps.entries()) {
      const left = round === 1 ? "" : `; ${roughTime(roundMs * (rounds - round + 1 - at / steps.length))} left`;
      announce(`round ${round} of ${rounds}: ${step.title}${left}`);
      const measured = await earlyEnd.attempt(() => Promise.race([step.run(round), interrupted]));
      if (measured === null) return results;
      results.push(...measured);
      if (measured.length > 0) earlyEnd.rounds = Math.max(earlyEnd.rounds, round);
    }
  }
  return results;
}

export interface TurnPlan extends Pick<Loop, "concurrency" | "first"> {
  readonly round: number;
  /** How long each subject is measured, over all its turns. */
  readonly seconds: number;
  /** About how long one turn is measured. A subject that is alone has a single turn. */
  readonly turnMs: number;
  /** The unmeasured time before a subject's first turn, and before each later one. */
  warmUpMs(measureMs: number): readonly [first: number, later: number];
}

/** The speed of a shared machine changes within seconds. With turns this short, a slow second affects all subjects. */
export const SHORT_TURN_MS = 400;

/** Measures subjects in turns. @returns their results, in the order of the subjects */
export async function inTurns<Subject, Result>(
  subjects: readonly Subject[],
  begin: (subject: Subject) => Promise<TurnTaker<Result>>,
  plan: TurnPlan,
): Promise<Result[]> {
  const { round, seconds, turnMs, concurrency, first } = plan;
  const takers: TurnTaker<Result>[] = [];
  for (const subject of subjects) takers.push(await begin(subject));
  const turns = takers.length === 1 ? 1 : Math.max(1, Math.round((seconds * 1_000) / turnMs));
  const measureMs = (seconds * 1_000) / turns;
  for (let turn = 0; turn < turns; turn += 1) {
    const loop = { concurrency, first, measureMs, warmUpMs: plan.warmUpMs(measureMs)[turn === 0 ? 0 : 1] };
    // The order alternates, or one subject would always inherit the background work of another.
    for (const taker of (round + turn) % 2 === 0 ? takers.toReversed() : takers) await taker.takeTurn(loop);
  }
  const results: Result[] = [];
  for (const taker of takers) results.push(await taker.finish());
  return results;
}

/** Begins a measurement in a client process, whose methods are those of `loadMethods`. */
export async function beginIn<Result>(load: StartedWorker, request: object): Promise<TurnTaker<Result>> {
  const id = await load.call<number>("begin", request);
  return { takeTurn: (loop) => load.call("takeTurn", { id, loop }), finish: () => load.call("finish", id) };
}

/** Runs a measurement until `count` transactions are answered, however long that takes. */
export async function runCount<Result>(taker: TurnTaker<Result>, concurrency: number, count: number): Promise<Result> {
  await taker.takeTurn({ concurrency, first: Math.ceil(count), warmUpMs: 0, measureMs: 0 });
  return taker.finish();
}
