/**
 * Stryker's test runner. Stryker's own runner for Vitest loads all modules anew for each mutant and test file; this one
 * keeps a worker, and tries first the files that are short and have killed mutants of the same source. A mutant may damage
 * what the worker keeps, so a failure counts only if the same test then passes without the mutant, or if it also fails in
 * a new worker.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { relative, resolve } from "node:path";
import { nearestTo, runningArea } from "./areas.ts";
import { OUTSIDE_TESTS, type Hits, type Job, type JobResult } from "./jobs.ts";
import { WorkerProcess } from "./worker-process.ts";

/** The parts of Stryker's `MutantRunOptions` that are used here. */
interface MutantRun {
  readonly activeMutant: { readonly id: string; readonly fileName: string };
  readonly mutantActivation: "runtime" | "static";
  readonly testFilter?: readonly string[];
  readonly hitLimit?: number;
}

/** In milliseconds, by test file and position, as measured in Stryker's first run. */
type Times = Record<string, Record<number, number>>;

const TIMES_FILE = "mutation-times.json";
const FIRST_RUN_MS = 1_800_000;
/** A job has hung after so many times its usual time, and this margin; or the larger one if it loads modules. */
const HUNG = { factor: 4, marginMs: 2_000, loadingMs: 20_000 };
/** The same for one test, where the worker ends it. A hang counts only if it recurs under twice that limit. */
const HUNG_TEST = { factor: 2, marginMs: 100 };
/** Neighbouring mutants mostly fail the same test, so a source's latest killers go first. */
const LATEST_KILLERS = 3;
const isReloading = runningArea?.reloaded !== undefined;
/** Each import of a test file stays in memory. */
const MOST_HEAP_BYTES = 2 ** 30;
/** Stryker's `TestStatus.Success`. */
const PASSED = 0;

class Runner {
  private worker: WorkerProcess | null = null;
  private times: Times | null = null;
  /** By source and test file. */
  private readonly kills = new Map<string, number>();
  /** The ids of tests by source, with the latest first. */
  private readonly killers = new Map<string, Set<string>>();

  capabilities(): object {
    return { reloadEnvironment: true };
  }

  async dryRun(): Promise<object> {
    const tests: object[] = [];
    const mutantCoverage = { static: {} as Hits, perTest: {} as Record<string, Hits> };
    const times: Times = {};
    for (const file of process.env["MUTATION_TESTS"]?.split(",") ?? []) {
      this.worker ??= await WorkerProcess.start();
      const result = await this.worker.run({ file, tests: null, mutant: null, wantsCoverage: true }, FIRST_RUN_MS);
      if (result?.failure !== null)
        return {
          status: "error",
          errorMessage: `${file} fails without a mutant: ${result?.failure.message ?? "it hangs"}`,
        };
      const tookMs = Math.max(0, result.tookMs - result.tests.reduce((sum, test) => sum + test.tookMs, 0));
      const outside = { position: OUTSIDE_TESTS, name: "outside its tests", tookMs, hits: result.outsideHits };
      Object.assign(mutantCoverage.static, result.staticHits);
      for (const { position, name, tookMs: timeSpentMs, hits } of [outside, ...result.tests]) {
        const id = `${file}#${position}`;
        tests.push({ id, name, fileName: resolve(file), status: PASSED, timeSpentMs });
        mutantCoverage.perTest[id] = hits;
        (times[file] ??= {})[position] = timeSpentMs;
      }
    }
    writeFileSync(TIMES_FILE, JSON.stringify(times));
    return { status: "complete", tests, mutantCoverage };
  }

  async mutantRun(run: MutantRun): Promise<object> {
    const { activeMutant, mutantActivation, hitLimit = Number.MAX_SAFE_INTEGER } = run;
    const mutant = { id: activeMutant.id, hitLimit, isStatic: mutantActivation === "static" };
    // Code that runs while modules load needs a worker that has loaded none, and spoils it.
    const isSpoiling = mutant.isStatic && !isReloading;
    if (isSpoiling) await this.dispose();
    try {
      for (const { file, tests } of this.filesFor(run)) {
        const job = { file, tests, mutant, wantsCoverage: false };
        const result = await (isSpoiling ? this.run(job) : isReloading ? this.repeated(job) : this.confirmed(job));
        if (result?.failure === null) continue;
        const name = `${activeMutant.fileName} ${file}`;
        this.kills.set(name, (this.kills.get(name) ?? 0) + 1);
        if (result === null) return { status: "timeout", reason: `${file} has hung.` };
        const { position, message } = result.failure;
        const earlier = this.killers.get(activeMutant.fileName) ?? [];
        this.killers.set(activeMutant.fileName, new Set([`${file}#${position}`, ...earlier]));
        return { status: "killed", killedBy: [`${file}#${position}`], failureMessage: message, nrOfTests: 1 };
      }
      return { status: "survived", nrOfTests: run.testFilter?.length ?? 0 };
    } finally {
      if (isSpoiling) await this.dispose();
    }
  }

  async dispose(): Promise<void> {
    await this.worker?.end();
    this.worker = null;
  }

  /** The tests that reach the mutant, with the most promising file first. */
  private filesFor({ activeMutant, testFilter }: MutantRun): Pick<Job, "file" | "tests">[] {
    const source = relative(".", activeMutant.fileName);
    const nearest = nearestTo(source, runningArea);
    const reaching = testFilter ?? Object.keys(this.usualTimes()).map((file) => `${file}#${OUTSIDE_TESTS}`);
    const ids = reaching.filter((id) => nearest?.includes(fileOf(id)) !== false);
    const files = Array.from(Map.groupBy(ids, fileOf), ([file, own]) => {
      const positions = own.map(positionOf);
      const selection = { file, tests: positions.includes(OUTSIDE_TESTS) ? null : positions };
      const kills = this.kills.get(`${activeMutant.fileName} ${file}`) ?? 0;
      return { ...selection, rank: this.usualMs(selection) / (1 + kills) };
    });
    const latest = [...(this.killers.get(activeMutant.fileName) ?? [])]
      .filter((id) => isReloading && ids.includes(id) && positionOf(id) !== OUTSIDE_TESTS)
      .slice(0, LATEST_KILLERS)
      .map((id) => ({ file: fileOf(id), tests: [positionOf(id)] }));
    return [...latest, ...files.toSorted((a, b) => a.rank - b.rank)];
  }

  /** As `confirmed`, where a new worker is costly: the test has to pass without the mutant, and then fail with it again. */
  private async repeated(given: Job): Promise<JobResult | null> {
    const limitsMs = (patience: number, leastMs = 0): Record<number, number> =>
      Object.fromEntries(
        Object.entries(this.usualTimes()[given.file] ?? {}).map(([position, usualMs]) => [
          position,
          Math.max(leastMs, patience * (HUNG_TEST.marginMs + HUNG_TEST.factor * usualMs)),
        ]),
      );
    const job = { ...given, isReloaded: given.mutant?.isStatic === true || runningArea?.hasCaches === true };
    const patient = { ...job, limitsMs: limitsMs(10) };
    const result = await this.run({ ...job, limitsMs: limitsMs(1) });
    if (result === null) return this.anew(patient);
    if (result.failure === null) return result;
    const tests = result.failure.position === OUTSIDE_TESTS ? job.tests : [result.failure.position];
    const control = await this.run({ ...patient, tests, mutant: null });
    if (control?.failure !== null) {
      const why = control?.failure.message ?? "it hangs";
      process.stderr.write(`A new worker starts, since ${job.file}#${tests?.[0]} fails without a mutant: ${why}\n`);
      return this.anew(patient);
    }
    // The machine may be slower now than in the first run.
    const again = await this.run({ ...job, tests, limitsMs: limitsMs(2, HUNG.factor * control.tookMs) });
    return again?.failure === null ? this.run(patient) : again;
  }

  /** Runs a job, and makes sure that its failure is the mutant's doing. */
  private async confirmed(job: Job): Promise<JobResult | null> {
    const result = await this.run(job);
    if (result?.failure === null) return result;
    // A hang may be a slow moment of the machine, and an uncaught error may be left from an earlier mutant.
    if (result === null || result.failure.position === OUTSIDE_TESTS) return this.anew(job);
    const control = await this.run({ ...job, tests: [result.failure.position], mutant: null });
    return control?.failure === null ? result : this.anew(job);
  }

  private async anew(job: Job): Promise<JobResult | null> {
    await this.dispose();
    return this.run(job);
  }

  private async run(job: Job): Promise<JobResult | null> {
    this.worker ??= await WorkerProcess.start();
    if (!this.worker.loaded.has(job.file) && (isReloading || job.mutant?.isStatic === false))
      await this.worker.run({ ...job, tests: [], mutant: null }, HUNG.loadingMs + HUNG.factor * this.usualMs(job));
    // Any job may have to start the servers that a worker keeps.
    const marginMs = this.worker.loaded.has(job.file) && !isReloading ? HUNG.marginMs : HUNG.loadingMs;
    const result = await this.worker.run(job, marginMs + HUNG.factor * this.usualMs(job));
    if (result === null || result.heapBytes > MOST_HEAP_BYTES) await this.dispose();
    return result;
  }

  private usualMs({ file, tests }: Pick<Job, "file" | "tests">): number {
    const times = this.usualTimes()[file] ?? {};
    const parts = tests === null ? Object.values(times) : [OUTSIDE_TESTS, ...tests].map((at) => times[at] ?? 0);
    return parts.reduce((sum, part) => sum + part, 0);
  }

  private usualTimes(): Times {
    return (this.times ??= JSON.parse(readFileSync(TIMES_FILE, "utf8")) as Times);
  }
}

function fileOf(testId: string): string {
  return testId.slice(0, testId.lastIndexOf("#"));
}

function positionOf(testId: string): number {
  return Number(testId.slice(testId.lastIndexOf("#") + 1));
}

export const strykerPlugins = [{ kind: "TestRunner", name: "kept-worker", factory: () => new Runner() }];
