/** Runs any of the benchmarks: measures, profiles, judges the figures, and removes all files. */

import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readProfiles } from "../processes/profile.ts";
import { thisMachine } from "../report/machine.ts";
import type { BenchReport, Reporter } from "../report/report.ts";
import { EarlyEnd } from "./early-end.ts";
import type { BenchOptions, BenchRun } from "./stage.ts";

export interface Benchmark<Results> extends Reporter<Results> {
  /** What each part measures, by the name that `--only` takes. */
  readonly parts: ReadonlyMap<string, string>;
  /** Chooses the part for `--profile`, given those that were measured. */
  profiledPart(only: ReadonlySet<string>): string;
  /** In the profiled run it makes one measurement on one cluster. */
  measure(run: BenchRun): Promise<Results>;
}

/** How much longer the profiled measurement is than others, so that little of it runs code that is not compiled yet. */
const PROFILED_TIMES = 4;

/** @throws before the first measurement: the signal's reason; NemconError if a process can't be started or ends too early */
export async function runBenchmark<Results>(
  benchmark: Benchmark<Results>,
  options: BenchOptions,
): Promise<BenchReport<Results>> {
  const { seconds, workload } = options;
  const [startedAt, beganMs] = [new Date().toISOString(), performance.now()];
  const parentDirectory = options.directory ?? tmpdir();
  mkdirSync(parentDirectory, { recursive: true });
  const directory = mkdtempSync(join(parentDirectory, "nemcon-bench-"));
  try {
    const earlyEnd = new EarlyEnd(options.signal);
    const run = { ...options, directory, parentDirectory, profiles: null, earlyEnd };
    const results = await benchmark.measure(run);
    const profiled = options.profile ? await earlyEnd.attempt(() => profile(benchmark, run)) : null;
    const checks = [...benchmark.checks(results), ...(profiled === null ? [] : [profiled.check])];
    const elapsedSeconds = (performance.now() - beganMs) / 1_000;
    const rounds = earlyEnd.why === null ? options.rounds : earlyEnd.rounds;
    const facts = { startedAt, elapsedSeconds, machine: thisMachine(directory), rounds, seconds, workload };
    return {
      verdict: checks.every(({ violations }) => violations.length === 0) ? "valid" : "invalid",
      cutShort: earlyEnd.why,
      ...facts,
      figures: benchmark.figures(results, facts),
      ...results,
      profiled: profiled?.check ?? null,
      profiles: profiled?.profiles ?? [],
    };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Measures in new processes, since profiling costs time. They write their profiles when they end. */
async function profile<Results>(benchmark: Benchmark<Results>, run: BenchRun) {
  const [name, directory] = [benchmark.profiledPart(run.only), join(run.directory, "profiled")];
  const results = await benchmark.measure({
    ...run,
    directory,
    profiles: directory,
    earlyEnd: new EarlyEnd(run.signal),
    only: new Set([name]),
    rounds: 1,
    seconds: run.seconds * PROFILED_TIMES,
    warmUpSeconds: 0,
    progress: (what) => run.progress(`profile: ${what}`),
  });
  const checks = benchmark.checks(results);
  const compared = checks.reduce((sum, each) => sum + each.compared, 0);
  const check = { name, compared, violations: checks.flatMap(({ violations }) => violations) };
  return { check, profiles: readProfiles(directory) };
}
