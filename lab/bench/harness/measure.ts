/** The warm-up of a way, and one round of a case: its ways take turns, and then the data of each is checked. */

import { latencyOf, Samples, type Latency } from "../../index.ts";
import { cpuMsOf } from "../processes/usage.ts";
import { familyOf, loadOf, TURN_MS, type BenchCase, type RunningWay, type Way } from "./case.ts";
import type { Stage } from "./stage.ts";
import { sumOf, type TurnTally } from "./tally.ts";

export interface BenchMeasurement extends Omit<TurnTally, "latenciesMs"> {
  readonly case: string;
  /** The case's name without its family. */
  readonly situation: string;
  readonly way: string;
  readonly round: number;
  readonly perSecond: number;
  readonly latencyMs: Latency;
  /** By process. Only Linux reports it. */
  readonly cpuMsPerCommit: Readonly<Record<string, number>>;
  /** How many answers were compared with the databases, and the contradictions. */
  readonly compared: number;
  readonly violations: readonly string[];
}

const LONGEST_WARM_UP_MS = 60_000;

export const running = (stage: Stage, way: Way): Promise<RunningWay> => stage.once(way, () => way.start(stage));

/** The rows are random, since nothing collapses there. @throws Error if nothing commits, or the data is wrong */
export async function warmUp(stage: Stage, way: Way, seconds: number): Promise<void> {
  if (way.warmUp === undefined) return;
  const { turn, check } = await running(stage, way);
  const load = loadOf(way.warmUp.inFlight);
  const tallies: TurnTally[] = [];
  const endMs = performance.now() + LONGEST_WARM_UP_MS;
  for (let left = way.warmUp.commits(seconds); left > 0 && performance.now() < endMs;) {
    const tally = await turn({ ...load, durationMs: TURN_MS });
    if (tally.committed === 0) throw new Error(`${way.name} commits nothing: ${JSON.stringify(tally.reasons)}`);
    tallies.push(tally);
    left -= tally.committed;
  }
  const violations = await check(sumOf(tallies), load);
  if (violations.length > 0) throw new Error(`the warm-up of ${way.name} left wrong data: ${violations.join("; ")}`);
}

/** The speed of a shared machine changes within seconds. With short turns, a slow second affects both ways. */
export async function measure(
  stage: Stage,
  measured: BenchCase,
  ways: readonly Way[],
  round: number,
  seconds: number,
): Promise<BenchMeasurement[]> {
  const { name, load, turnMs = TURN_MS } = measured;
  const sides = [];
  for (const way of ways)
    sides.push({
      way,
      ...(await running(stage, way)),
      tallies: new Array<TurnTally>(),
      cpuMs: new Map<string, number>(),
    });
  const turns = Math.max(1, Math.round((seconds * 1_000) / turnMs));
  for (let at = 0; at < turns; at += 1)
    // The order alternates, or one way would always inherit the background work of the other.
    for (const { turn, processes, tallies, cpuMs } of (round + at) % 2 === 0 ? sides.toReversed() : sides) {
      const watched = [...processes, ...stage.servers];
      const before = cpuMsOf(watched);
      tallies.push(await turn({ ...load, durationMs: (seconds * 1_000) / turns }));
      for (const [process, ms] of cpuMsOf(watched))
        cpuMs.set(process, (cpuMs.get(process) ?? 0) + ms - (before.get(process) ?? 0));
    }

  const measurements: BenchMeasurement[] = [];
  for (const { way, check, tallies, cpuMs } of sides) {
    const told = sumOf(tallies);
    const { latenciesMs, ...counts } = told;
    const samples = new Samples();
    for (const latencyMs of latenciesMs) samples.add(latencyMs);
    measurements.push({
      case: name,
      situation: name.slice(familyOf(measured).length + 1),
      way: way.name,
      round,
      perSecond: (1_000 * latenciesMs.length) / told.windowMs,
      latencyMs: latencyOf(samples),
      ...counts,
      cpuMsPerCommit: Object.fromEntries(cpuMs.entries().map(([process, ms]) => [process, ms / told.committed])),
      compared: told.committed + told.aborted,
      violations: await check(told, load),
    });
  }
  return measurements;
}
