/** The options of a run, and the processes and the directory that its measurements work with. */

import { mkdirSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { WorkerRole } from "../processes/calls.ts";
import { Processes, type StartedWorker } from "../processes/processes.ts";
import type { RunFacts } from "../report/report.ts";
import type { EarlyEnd } from "./early-end.ts";

export interface BenchOptions extends Pick<RunFacts, "rounds" | "seconds" | "workload"> {
  /** A new directory for the data is created here and removed afterwards; null: in the system's temporary directory. */
  readonly directory: string | null;
  /** The size of the warm-up before the first round, whose results are not used; 0: there is none. */
  readonly warmUpSeconds: number;
  /** Which of the benchmark's parts are measured. */
  readonly only: ReadonlySet<string>;
  /** Whether one measurement is repeated at the end, with a CPU profile of each process. */
  readonly profile: boolean;
  /** Ends the run early. It then reports the measurements that are complete. */
  readonly signal: AbortSignal;
  /** Called before each step. */
  readonly progress: (what: string) => void;
}

export interface BenchRun extends Omit<BenchOptions, "directory" | "profile"> {
  /** The run's own directory. */
  readonly directory: string;
  /** The directory that the user chose. Other users, such as PostgreSQL's, can't enter the run's own. */
  readonly parentDirectory: string;
  /** Where each process writes its CPU profile; null: this is not the profiled run. */
  readonly profiles: string | null;
  readonly earlyEnd: EarlyEnd;
}

export interface Stage extends BenchRun {
  readonly processes: Processes;
  /** The client process. */
  readonly load: StartedWorker;
  /** Rejects when the run is stopped, or a process is lost. */
  readonly interrupted: Promise<never>;
}

/** Starts a client process, runs `work`, and then always stops all processes of the stage. */
export async function withStage<Result>(
  run: BenchRun,
  client: WorkerRole,
  work: (stage: Stage) => Promise<Result>,
): Promise<Result> {
  mkdirSync(run.directory, { recursive: true });
  const processes = new Processes(run.directory, run.profiles);
  try {
    run.progress("starting");
    const interrupted = Promise.race([stopped(run.signal), processes.lost]);
    const stage = { ...run, processes, interrupted, load: processes.worker("load", client) };
    // Rounds that are interrupted return their results within one turn of the event loop.
    return await Promise.race([work(stage), interrupted.catch(() => nextTurn(interrupted))]);
  } finally {
    await processes.stop();
  }
}

function stopped(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    const end = (): void => reject(signal.reason instanceof Error ? signal.reason : new Error("stopped"));
    if (signal.aborted) end();
    else signal.addEventListener("abort", end, { once: true });
  });
}
