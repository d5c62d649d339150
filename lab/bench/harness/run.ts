/** Runs cases, one family after the other, and removes all their processes and files. */

import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { roughTime } from "../../index.ts";
import { readProfiles, type Profile } from "../processes/profile.ts";
import { familyOf, TURN_MS, type BenchCase, type Way } from "./case.ts";
import { figuresOf, worstFirst, type Figure } from "./figures.ts";
import { isInMemory, thisMachine, type MachineFacts } from "./machine.ts";
import { measure, running, warmUp, type BenchMeasurement } from "./measure.ts";
import { Stage, type StagePlan } from "./stage.ts";

export interface BenchOptions extends Pick<StagePlan, "workload" | "progress"> {
  readonly rounds: number;
  /** How long each way is measured in a round; null: for two turns of its case. */
  readonly seconds: number | null;
  readonly warmsUp: boolean;
  /** A new directory for the data is created here; null: in the system's temporary directory. */
  readonly directory: string | null;
  /** Whether the first case's subject runs once more at the end, with a CPU profile of each Node process. */
  readonly profile: boolean;
  /** Ends the run early. It then reports the measurements that are complete. */
  readonly signal: AbortSignal;
}

export interface BenchReport extends Pick<BenchOptions, "rounds" | "seconds" | "workload"> {
  /** `invalid`: an answer contradicts the databases. */
  readonly verdict: "valid" | "invalid";
  /** Why some measurements are missing; null: the run is complete. */
  readonly cutShort: string | null;
  readonly startedAt: string;
  readonly elapsedSeconds: number;
  readonly machine: MachineFacts;
  readonly figures: readonly Figure[];
  readonly skipped: readonly { readonly name: string; readonly install: string }[];
  readonly measurements: readonly BenchMeasurement[];
  readonly profiles: readonly Profile[];
}

/** How much longer the profiled measurement is than others, so that little of it runs code that is not compiled yet. */
const PROFILED_TIMES = 4;

const waysOf = ({ baseline, subject }: BenchCase): Way[] => [baseline, subject];

/** An error ends only its family. @throws the first error or the signal's reason, if nothing was measured */
export async function runCases(chosen: readonly BenchCase[], options: BenchOptions): Promise<BenchReport> {
  const { rounds, workload, signal, progress } = options;
  const [startedAt, beganMs] = [new Date().toISOString(), performance.now()];
  const skipped = skippedOf(chosen);
  const cases = chosen.filter(({ name }) => !skipped.some((each) => each.name === name));
  const secondsOf = ({ turnMs = TURN_MS }: BenchCase): number => options.seconds ?? (2 * turnMs) / 1_000;
  const parentDirectory = options.directory ?? tmpdir();
  mkdirSync(parentDirectory, { recursive: true });
  const directory = mkdtempSync(join(parentDirectory, "nemcon-bench-"));
  const profiles = join(directory, "profiles");
  const measurements: BenchMeasurement[] = [];
  const failures = new Map<string, unknown>();

  const onStage = async (name: string, work: (stage: Stage) => Promise<void>): Promise<void> => {
    const plan = { directory: join(directory, name), parentDirectory, workload, progress };
    await using stage = new Stage({ ...plan, profiles: name === "profile" ? profiles : null });
    const ended = new AbortController();
    try {
      signal.throwIfAborted();
      const stopped = once(signal, "abort", { signal: ended.signal }).then(() => signal.throwIfAborted());
      await Promise.race([work(stage), stage.processes.lost, stopped]);
    } catch (thrown) {
      failures.set(name, thrown);
    } finally {
      ended.abort();
    }
  };

  let done = 0;
  const runFamily = async (stage: Stage, name: string, family: readonly BenchCase[]): Promise<void> => {
    const ways = new Map(family.flatMap((each) => waysOf(each).map((way) => [way, secondsOf(each)] as const)));
    for (const [way, seconds] of ways) {
      progress(`${name}: starting ${way.name}`);
      await running(stage, way);
      if (!options.warmsUp) continue;
      progress(`${name}: warming up ${way.name}`);
      await warmUp(stage, way, seconds);
    }
    const [doneBefore, sinceMs] = [done, performance.now()];
    for (let round = 1; round <= rounds; round += 1)
      for (const each of family) {
        const leftMs = ((performance.now() - sinceMs) / (done - doneBefore)) * (rounds * cases.length - done);
        const left = done === doneBefore ? "" : `; ${roughTime(leftMs)} of measuring left`;
        progress(`${(done += 1)} of ${rounds * cases.length}  round ${round} of ${rounds}: ${each.name}${left}`);
        const measured = await measure(stage, each, waysOf(each), round, secondsOf(each));
        // Work that has lost its race goes on for a moment, against processes that are being stopped.
        if (failures.has(name)) return;
        measurements.push(...measured);
      }
  };

  try {
    for (const [name, family] of Map.groupBy(cases, familyOf))
      await onStage(name, (stage) => runFamily(stage, name, family));
    const [first] = cases;
    if (options.profile && first !== undefined)
      await onStage("profile", async (stage) => {
        progress(`profiling ${first.name}`);
        const [profiled] = await measure(stage, first, [first.subject], 1, PROFILED_TIMES * secondsOf(first));
        if (profiled?.violations[0] !== undefined) throw new Error(profiled.violations[0]);
      });
    if (measurements.length === 0 && failures.size > 0) throw failures.values().next().value;
    const machine = thisMachine(directory);
    const errors = Array.from(failures, ([name, thrown]) => `${name}: ${String(thrown)}`).join("; ");
    const why = signal.aborted ? "Stopped before the end" : `Cut short by an error (${errors})`;
    const [seconds = null, otherSeconds] = new Set(cases.map(secondsOf));
    return {
      verdict: measurements.every(({ violations }) => violations.length === 0) ? "valid" : "invalid",
      cutShort: failures.size === 0 ? null : `${why}: the report has only the measurements that were complete.`,
      startedAt,
      elapsedSeconds: (performance.now() - beganMs) / 1_000,
      machine,
      rounds,
      seconds: otherSeconds === undefined ? seconds : null,
      workload,
      figures: worstFirst(figuresOf(cases, measurements, isInMemory(machine))),
      skipped,
      measurements,
      profiles: readProfiles(profiles),
    };
  } finally {
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** Each need is asked once, since it may start a program. */
function skippedOf(cases: readonly BenchCase[]): BenchReport["skipped"] {
  const answers = new Map<unknown, string | null>();
  return cases.flatMap((each) => {
    const needs = new Set(waysOf(each).flatMap((way) => way.needs));
    const missing = [...needs].flatMap((need) => answers.getOrInsertComputed(need, need) ?? []);
    return missing.length === 0 ? [] : { name: each.name, install: missing.join("; ") };
  });
}
