/** Compares protocols on one cluster: all at once, each over rows of its own, and fault after fault. */

import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "../../client/index.ts";
import { judged, writeHistory, type JudgedRun } from "./judged.ts";
import type { SeenRun } from "./run.ts";
import { comparedFaults, type ComparedFaultName } from "./faults.ts";
import { FixedRateLoad } from "./fixed-rate-load.ts";
import { protocols as machines, type ProtocolName } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/errors/index.ts";
import { openCluster, type ComparedCluster } from "./cluster.ts";
import { requirePostgres } from "./journal-store.ts";
import type { ReportDrawing } from "./page.ts";
import {
  contestantsOf,
  clusterPlansOf,
  roundsOf,
  type CompareOptions,
  type Contestant,
  type ClusterPlan,
} from "./plan.ts";
import { TraceDisk } from "./space.ts";
import { injectFault } from "./inject.ts";
import type { Contender } from "./names.ts";

export interface CompareTeller {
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

const WARM_UP_MS = 4_000;
const WARM_UP_STEP_MS = 200;
/** How long the load runs before a fault, and after it, in milliseconds. */
const CALM_MS = 1_500;
/** How long branches may take to end after a fault, in milliseconds. */
const SETTLE_MS = 20_000;
/** How long a client waits for an outcome, in milliseconds. */
const CLIENT_MS = 10_000;

export async function compare(
  options: CompareOptions,
  teller: CompareTeller,
  signal: AbortSignal,
): Promise<Comparison> {
  const plans = clusterPlansOf(options);
  if (plans.some(({ journal }) => journal === "shared")) await requirePostgres();
  const disk = new TraceDisk(options.directory ?? tmpdir());
  const runCount = plans.reduce(
    (count, { protocols, faults }) => count + protocols.length * faults.length * options.repeat,
    0,
  );
  const runMs = options.outageMs + WARM_UP_MS + 2 * CALM_MS;
  disk.checkFor((runCount * options.perSecond * runMs) / 1_000);
  const halted = new AbortController();
  const halt = (why: string): void => halted.abort(why);
  const stop = AbortSignal.any([signal, halted.signal]);
  const unwatch = disk.watch(halt);
  const done: PartialComparison[] = [];
  try {
    for (const [number, plan] of plans.entries()) {
      if (stop.aborted) break;
      try {
        done.push(await compareOnOneCluster(options, plan, { number, teller, signal: stop, halt }));
      } catch (thrown) {
        // Servers that are stopped while they start end with an error.
        if (stop.aborted) break;
        if (isOfUser(thrown)) throw thrown;
        // What was seen before is still worth an answer.
        halt(
          `Stopped by an error, and without a verdict: ${thrown instanceof Error ? thrown.message : String(thrown)}`,
        );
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
}

async function compareOnOneCluster(
  options: CompareOptions,
  { protocols, faults, acceptors, journal }: ClusterPlan,
  { number, teller, signal, halt }: Setting,
): Promise<PartialComparison> {
  const { directory, perSecond } = options;
  const contestants = contestantsOf(options, protocols);
  /** Servers that ended by themselves since the last run. */
  const deaths: string[] = [];
  const opening = openCluster(
    {
      directory: directory === null ? null : join(directory, `cluster-${number + 1}`),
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
    let isWarm = false;
    for (const { fault, round } of roundsOf(faults, options.repeat)) {
      const sinceMs = Date.now();
      const violations = isWarm
        ? null
        : await teller.working("Warming up", warmUp(cluster, contestants, perSecond, { signal, halt }));
      const { title, restarts } = comparedFaults[fault];
      const all = await teller.working(title, runs(fault, cluster, contestants, options, signal));
      const [died = null] = deaths.splice(0);
      for (const run of all)
        seen.push({ ...run, round, died, before: { sinceMs, violations: violations?.get(run.protocol) ?? [] } });
      // A replica that has lost its name opens its node again, whatever the fault was.
      isWarm = journal === "shared" ? fault === "none" : !restarts;
    }
  } catch (thrown) {
    // What was seen until it was stopped is still worth a report.
    if (!signal.aborted) throw thrown;
  } finally {
    await teller.working("Stopping the cluster", cluster.close());
  }
  const { runs: judgedRuns, drawings } = judged(seen, await cluster.traces(), { journal, acceptors });
  const isKept = directory !== null || judgedRuns.some(({ verdict }) => verdict === "invalid");
  if (isKept) writeHistory(cluster.layout.directory, seen);
  else rmSync(cluster.layout.directory, { recursive: true });
  // Named only where there are several to tell apart.
  const named = options.acceptors.length > 1 ? acceptors : null;
  const acceptorsOf = (protocol: ProtocolName): number | null => (machines[protocol].acceptor === null ? null : named);
  return {
    runs: judgedRuns.map((run) => ({ ...run, acceptors: acceptorsOf(run.protocol), journal })),
    drawings: drawings.map((drawing) => ({ ...drawing, acceptors: acceptorsOf(drawing.protocol), journal })),
    directories: isKept ? [cluster.layout.directory] : [],
  };
}

/**
 * Servers that have just started compile their code, and are many times slower than later. If they are too slow for the load
 * even then, the comparison ends: it would show only that.
 *
 * @returns what databases lack or have too much afterwards, by protocol
 */
async function warmUp(
  cluster: ComparedCluster,
  contestants: readonly Contestant[],
  perSecond: number,
  { signal, halt }: Pick<Setting, "signal" | "halt">,
): Promise<ReadonlyMap<ProtocolName, readonly string[]>> {
  const loads = loadsOn(cluster, contestants, perSecond);
  const isBehind = (): boolean => loads.some(({ load }) => load.isBehind);
  // A process that can't even begin the transactions in time falls behind further and further.
  const isHopeless = (): boolean => loads.some(({ load }) => load.latestMs > WARM_UP_MS / 2);
  try {
    for (let waitedMs = 0; waitedMs < (isBehind() ? 2 : 1) * WARM_UP_MS && !isHopeless(); waitedMs += WARM_UP_STEP_MS)
      await pause(WARM_UP_STEP_MS, undefined, { signal });
    if (isBehind())
      halt(
        `Stopped, since this machine is too slow for ${perSecond} transactions a second under each protocol. Choose a lower --rate.`,
      );
    signal.throwIfAborted();
    await Promise.all(loads.map(({ load }) => load.stop()));
    // The next load begins by reading the databases, to which the last commits may still be on their way.
    await settled(cluster);
    return new Map(loads.map(({ protocol, judge }) => [protocol, judge.verdict().violations]));
  } finally {
    for (const each of loads) each.close();
  }
}

/**
 * Waits until no branch holds locks. One without locks only tells others its decision, and does so for ever if they have
 * decided otherwise.
 */
async function settled({ branches }: ComparedCluster): Promise<void> {
  await branches.until((open) => open.every(({ locks }) => locks.length === 0), SETTLE_MS);
}

function loadsOn({ layout, banks }: ComparedCluster, contestants: readonly Contestant[], perSecond: number) {
  const addresses = layout.coordinators.map(({ address }) => address);
  // All read the databases before the first load begins: meanwhile this process can do nothing else.
  const ready = contestants.map(({ protocol, workload }) => ({ protocol, workload, judge: workload.begin(banks) }));
  return ready.map(({ protocol, workload, judge }) => {
    const client = connect(addresses, { protocol, defaultTimeoutMs: CLIENT_MS });
    const load = new FixedRateLoad({ client, workload, judge, perSecond, timeoutMs: CLIENT_MS });
    const close = (): void => {
      load.close();
      client.close();
    };
    return { protocol, judge, load, close };
  });
}

/** Runs all protocols at once under one fault. */
async function runs(
  fault: ComparedFaultName,
  cluster: ComparedCluster,
  contestants: readonly Contestant[],
  options: CompareOptions,
  signal: AbortSignal,
): Promise<SeenRun[]> {
  const { perSecond, outageMs } = options;
  const protocols = contestants.map(({ protocol }) => protocol);
  const beganMs = Date.now();
  const loads = loadsOn(cluster, contestants, perSecond);
  let struckMs: number | null = null;
  let healedMs: number | null = null;
  let isolated: readonly string[] = [];
  try {
    await pause(CALM_MS, undefined, { signal });
    if (fault === "none") await pause(outageMs, undefined, { signal });
    else {
      const struck = await injectFault(fault, cluster, protocols, options);
      ({ isolated, atMs: struckMs } = struck);
      await pause(outageMs, undefined, { signal });
      await struck.heal();
      healedMs = Date.now();
    }
    await pause(CALM_MS, undefined, { signal });
    const stoppedMs = Date.now();
    await Promise.all(loads.map(({ load }) => load.stop()));
    await settled(cluster);
    const times = { beganMs, struckMs, healedMs, stoppedMs, endedMs: Date.now() };
    return loads.map(({ protocol, judge, load: { answers, latestMs } }) => ({
      protocol,
      fault,
      times,
      answers,
      perSecond,
      latestMs,
      isolated,
      databases: judge.verdict(),
    }));
  } finally {
    for (const each of loads) each.close();
  }
}
