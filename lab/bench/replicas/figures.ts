/** What `nemcon bench --replicas` has measured, and the figures that are computed from it. */

import {
  atLeast,
  atMost,
  byRound,
  judged,
  ratios,
  type Figure,
  type FigureDraft,
  type NamedCheck,
} from "../report/figures.ts";
import type { LogSize } from "./log-size.ts";
import type { LogGrowth, WatchedLog } from "./log.ts";
import type { ManyDatabases } from "./many-databases.ts";
import { IN_FLIGHT, type ClusterRate } from "./rates.ts";
import { VICTIMS, type ServeTakeover } from "./serve.ts";
import type { TakeoverTimes } from "./takeover.ts";

/** Parts that were not run leave theirs empty. */
export interface ReplicaResults {
  readonly measurements: readonly ClusterRate[];
  readonly takeovers: readonly TakeoverTimes[];
  readonly serveTakeovers: readonly ServeTakeover[];
  readonly manyDatabases?: ManyDatabases | null;
  readonly log: LogGrowth | null;
}

/**
 * A holder begins a copy when the log has twice the journal's size and 2 MiB, and deletes rows after the copy. A fourth
 * part is for what is appended meanwhile.
 */
function boundOf({ journalBytes }: Pick<LogSize, "journalBytes">): number {
  return 4 * journalBytes + 2 * 1024 * 1024;
}

export function replicaChecks({
  measurements,
  takeovers,
  serveTakeovers,
  manyDatabases,
  log,
}: ReplicaResults): NamedCheck[] {
  return [
    ...measurements.map((each) => ({ ...each, name: each.part })),
    ...takeovers.map((each) => ({ ...each, name: "takeover" })),
    ...serveTakeovers.map((each) => ({ ...each, name: "serve" })),
    ...(manyDatabases ? [{ ...manyDatabases, name: "databases" }] : []),
    ...(log === null ? [] : [{ ...log, name: "log" }]),
  ];
}

/** The mean over the coordinators. */
export function coordinatorMicros({ cpuMicros: { coordinators } }: ClusterRate): number {
  return coordinators.reduce((sum, micros) => sum + micros, 0) / coordinators.length;
}

/** The largest value of a log in all samples. */
export function largest({ samples }: LogGrowth, log: WatchedLog, of: (size: LogSize) => number): number {
  return Math.max(...samples.map(({ sizes }) => of(sizes[log])));
}

/** A difference within the noise of a measurement counts as none. */
const NO_GROWTH = 1.1;

/** @returns those of the parts that were run */
export function replicaFigures(results: ReplicaResults): Figure[] {
  const { measurements, takeovers, serveTakeovers, manyDatabases, log } = results;
  const takeover: FigureDraft = {
    name: "takeover",
    meaning: "from kill -9 of a participant until a new key has committed, and the oldest is answered from its record",
    unit: "ms",
    goal: atMost(2_000),
    rounds: takeovers.map(({ answeredMs }) => answeredMs),
  };
  const served = VICTIMS.map((victim): FigureDraft => ({
    name: `serve-${victim}`,
    meaning: `from kill -9 of the ${victim} process of nemcon serve until enlisted services have committed a new order`,
    unit: "ms",
    goal: atMost(3_000),
    rounds: serveTakeovers.filter((each) => each.victim === victim).map(({ resumedMs }) => resumedMs),
  }));
  const all = [
    ...rateFigures(measurements),
    takeover,
    ...served,
    ...(manyDatabases ? manyFigures(manyDatabases) : []),
    ...(log === null ? [] : logFigures(log)),
  ];
  return judged(all, replicaChecks(results)).filter(({ spread }) => spread !== null);
}

function rateFigures(measurements: readonly ClusterRate[]): FigureDraft[] {
  const divided = (of: (rate: ClusterRate) => number, over: Partial<ClusterRate>, under: Partial<ClusterRate>) =>
    ratios(byRound(measurements, over, of), byRound(measurements, { ...over, ...under }, of));
  const rate = (name: string, work: ClusterRate["work"], what: string): FigureDraft => ({
    name,
    meaning: `${what} a second with shared journals / with local ones, ${IN_FLIGHT} in flight`,
    goal: atLeast(0.8),
    rounds: divided(({ perSecond }) => perSecond, { part: "rate", work, journals: "shared" }, { journals: "local" }),
  });
  const growth = (from: number): FigureDraft => ({
    name: `cpu-4-to-${from}`,
    meaning: `a coordinator's CPU for one of its transactions among 4 replicas / ${from === 1 ? "alone" : `among ${from}`}`,
    goal: atMost(NO_GROWTH),
    rounds: divided(coordinatorMicros, { part: "coordinators", coordinators: 4 }, { coordinators: from }),
  });
  return [
    rate("rate", "plain", "transactions"),
    rate("rate-keyed", "keyed", "keyed transactions"),
    growth(1),
    growth(2),
  ];
}

function manyFigures(many: ManyDatabases): FigureDraft[] {
  const pair = `two processes with ${many.databases} databases`;
  const unsound = (): string | null => (many.isFullSize ? null : "the run was too small and too short");
  return [
    {
      name: "idle-connections",
      meaning: `the connections of ${pair}, a minute after load`,
      unit: "connections",
      goal: atMost(50),
      rounds: [many.idleConnections],
      unsound,
    },
    {
      name: "idle-transactions",
      meaning: `the transactions a second that ${pair} run in PostgreSQL at rest`,
      unit: "1/s",
      goal: atMost(60),
      rounds: [many.idleTransactionsPerSecond],
      unsound,
    },
    {
      name: "takeover-aged",
      meaning: `from kill -9 of one of ${pair} until each has a new commit, with full journals / with new ones`,
      goal: atMost(1.5),
      rounds: ratios(new Map(many.agedTakeoversMs.entries()), new Map(many.newTakeoversMs.entries())),
      unsound,
    },
  ];
}

function logFigures(log: LogGrowth): FigureDraft[] {
  const unlessCut =
    (logs: readonly WatchedLog[]) =>
    (_: number, isReached: boolean): string | null => {
      const wasCut = (name: WatchedLog): boolean =>
        new Set(log.samples.map(({ sizes }) => sizes[name].appendedRows - sizes[name].liveRows)).size > 1;
      return !isReached || logs.some(wasCut) ? null : "the run was so short that no rows were deleted";
    };
  const live = (name: string, logs: readonly WatchedLog[], what: string): FigureDraft => ({
    name,
    meaning: `the most live bytes of ${what} / their bound, which is four times the journal and 2 MiB`,
    goal: atMost(1),
    rounds: [Math.max(...logs.map((each) => largest(log, each, (size) => size.liveBytes / boundOf(size))))],
    unsound: unlessCut(logs),
  });
  const diskBytes = (name: WatchedLog): number => largest(log, name, (size) => size.diskBytes);
  return [
    live("log", ["free", "coordinator"], "a log"),
    live("log-in-doubt", ["in-doubt"], "the log beside a branch in doubt"),
    {
      name: "disk-in-doubt",
      meaning: "the largest size on disk of a participant's log beside a branch in doubt / without one",
      goal: atMost(NO_GROWTH),
      rounds: [diskBytes("in-doubt") / diskBytes("free")],
      unsound: unlessCut(["free"]),
    },
  ];
}
