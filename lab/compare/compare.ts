/** Compares protocols on one cluster: all at once, each over rows of its own, and fault after fault. */

import { rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { judged, writeHistory, type JudgedRun } from "./judged.ts";
import type { SeenRun } from "./run.ts";
import { comparedFaults } from "./faults.ts";
import { postgresLoads, sqliteLoads } from "./loads/open.ts";
import { measureFault, WARM_UP_MS, warmUp } from "./measure.ts";
import { protocols as machines, type ProtocolName } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { openCluster } from "./cluster.ts";
import { checkRunnable, comparisonMs, loadMs } from "./preflight.ts";
import type { ReportDrawing } from "./page.ts";
import {
  contestantsOf,
  clusterPlansOf,
  clusterDirectory,
  leavesCold,
  participantsOf,
  roundsOf,
  type CompareOptions,
  type ClusterPlan,
} from "./plan.ts";
import { TraceDisk } from "./space.ts";
import type { Contender } from "./names.ts";

export interface CompareTeller {
  /** Called once, when nothing stands against the comparison. */
  begins(estimatedMs: number): void;
  working<T>(label: string, work: Promise<T>): Promise<T>;
  died(name: string, how: string): void;
}

export interface Comparison {
  readonly runs: readonly (JudgedRun & Contender)[];
  readonly drawings: readonly ReportDrawing[];
  /** Why it ended before all faults had been tried; null: it is complete. */
  readonly cutShort: string | null;
  /** Databases, traces and logs, which are kept where databases disagree. */
  readonly directories: readonly string[];
}

/** What was seen on one cluster. */
type PartialComparison = Omit<Comparison, "cutShort">;

export async function compare(
  options: CompareOptions,
  teller: CompareTeller,
  signal: AbortSignal,
): Promise<Comparison> {
  const plans = clusterPlansOf(options);
  await checkRunnable(options);
  const disk = new TraceDisk(options.directory ?? tmpdir());
  const runCount = plans.reduce(
    (count, { protocols, faults }) => count + protocols.length * faults.length * options.repeat,
    0,
  );
  const loadedMs = plans
    .flatMap(({ protocols, faults }) => faults.map((fault) => protocols.length * (loadMs(fault, options) + WARM_UP_MS)))
    .reduce((sum, ms) => sum + ms * options.repeat, 0);
  const servers = options.databases === "postgres" ? participantsOf(options).length : 0;
  disk.checkFor((options.perSecond * loadedMs) / 1_000, servers);
  teller.begins(comparisonMs(options));
  const steps = plans.reduce((count, { faults }) => count + faults.length * options.repeat, 0);
  let step = 0;
  const nextStep = (): string => {
    step += 1;
    return `Run ${step} of ${steps}`;
  };
  const halted = new AbortController();
  const halt = (why: string): void => halted.abort(why);
  const stop = AbortSignal.any([signal, halted.signal]);
  const unwatch = disk.watch(halt);
  const done: PartialComparison[] = [];
  try {
    for (const [number, plan] of plans.entries()) {
      if (stop.aborted) break;
      try {
        done.push(await compareOnOneCluster(options, plan, { number, teller, signal: stop, halt, nextStep }));
      } catch (thrown) {
        // Servers that are stopped while they start end with an error.
        if (stop.aborted) break;
        if (isOfUser(thrown) && done.length === 0) throw thrown;
        // What was seen before is still worth an answer.
        halt(stoppedBy(thrown));
      }
    }
  } finally {
    unwatch();
  }
  const tried = done.flatMap(({ runs }) => runs);
  return {
    runs: tried,
    drawings: done.flatMap(({ drawings }) => drawings),
    cutShort: halted.signal.aborted
      ? String(halted.signal.reason)
      : tried.length < runCount
        ? "Stopped before all faults had been tried."
        : null,
    directories: done.flatMap(({ directories }) => directories),
  };
}

function stoppedBy(thrown: unknown): string {
  return `Stopped by an error, and without a verdict: ${thrown instanceof Error ? thrown.message : String(thrown)}`;
}

/** A mistake in what was asked for, or a machine that does not allow it. */
function isOfUser(thrown: unknown): boolean {
  return NemconError.is(thrown) && thrown.reason !== "INTERNAL";
}

interface Setting {
  /** Of the cluster, for the name of its directory. */
  readonly number: number;
  readonly teller: CompareTeller;
  readonly signal: AbortSignal;
  /** Ends the whole comparison. */
  readonly halt: (why: string) => void;
  /** Counts a run, and says which of all it is. */
  readonly nextStep: () => string;
}

async function compareOnOneCluster(
  options: CompareOptions,
  { protocols, faults, acceptors, journal }: ClusterPlan,
  { number, teller, signal, halt, nextStep }: Setting,
): Promise<PartialComparison> {
  const { directory, databases, timeouts, latencyMs } = options;
  const contestants = databases === "sqlite" ? contestantsOf(options, protocols) : [];
  /** Servers that ended by themselves since the last run. */
  const deaths: string[] = [];
  const opening = openCluster(
    {
      directory: clusterDirectory(options, number),
      participants: participantsOf(options),
      protocols,
      databases,
      timeouts,
      latencyMs,
      acceptors,
      journal,
      allowUnsafe: protocols.some((protocol) => machines[protocol].unsafe !== null),
      hasSmallDisk: faults.includes("full-disk"),
      prepare: (banks) => {
        for (const { workload } of contestants) workload.prepare(banks);
      },
      died: (name, how) => {
        deaths.push(`${name} ended (${how})`);
        teller.died(name, how);
      },
    },
    signal,
  );
  const cluster = await teller.working("Starting a cluster", opening);
  const seen: SeenRun[] = [];
  try {
    cluster.services.lost.catch((thrown: unknown) => halt(stoppedBy(thrown)));
    const loads =
      databases === "sqlite" ? sqliteLoads(cluster, contestants) : await postgresLoads(cluster, protocols, options);
    const experiment = { cluster, loads, options, signal };
    let isWarm = false;
    for (const { fault, round } of roundsOf(faults, options.repeat)) {
      const sinceMs = Date.now();
      const violations = isWarm ? null : await teller.working("Warming up", warmUp(experiment, halt));
      const label = `${nextStep()}: ${comparedFaults[fault].title}`;
      const all = await teller.working(label, measureFault(experiment, fault));
      const [died = null] = deaths.splice(0);
      for (const run of all)
        seen.push({ ...run, round, died, before: { sinceMs, violations: violations?.get(run.protocol) ?? [] } });
      isWarm = !leavesCold(fault, journal);
    }
  } catch (thrown) {
    // What was seen until it was stopped is still worth a report.
    if (!signal.aborted) halt(stoppedBy(thrown));
  } finally {
    await teller.working("Stopping the cluster", cluster.close()).catch((thrown: unknown) => halt(stoppedBy(thrown)));
  }
  const sampled = cluster.databases.map(({ locks }) => locks);
  const judging = cluster.traces().then((traces) => judged(seen, traces, { journal, acceptors }, sampled));
  const { runs: judgedRuns, drawings } = await teller.working("Judging the traces", judging);
  const isKept = directory !== null || judgedRuns.some(({ verdict }) => verdict === "invalid");
  if (isKept) writeHistory(cluster.layout.directory, seen);
  else rmSync(cluster.layout.directory, { recursive: true });
  if (isKept && sampled.length > 0) {
    const lines = judgedRuns.flatMap(({ locks }) => locks.map((lock) => `${JSON.stringify(lock)}\n`));
    writeFileSync(join(cluster.layout.directory, "locks.jsonl"), lines.join(""));
  }
  // Named only where there are several to tell apart.
  const named = options.acceptors.length > 1 ? acceptors : null;
  const acceptorsOf = (protocol: ProtocolName): number | null => (machines[protocol].acceptor === null ? null : named);
  return {
    runs: judgedRuns.map((run) => ({ ...run, acceptors: acceptorsOf(run.protocol), journal })),
    drawings: drawings.map((drawing) => ({ ...drawing, acceptors: acceptorsOf(drawing.protocol), journal })),
    directories: isKept ? [cluster.layout.directory] : [],
  };
}
