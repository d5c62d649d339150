/** What `nemcon bench --replicas` has measured, and the figures that are computed from it. */

import { spreadOf } from "../../index.ts";
import type { PostgresReport } from "../postgres/run.ts";
import type { Goal } from "../report/figures.ts";
import type { AnswerCheck } from "./accounts.ts";
import type { LogSize } from "./log-size.ts";
import type { LogGrowth, WatchedLog } from "./log.ts";
import { UNDER_WAY, type ClusterRate } from "./rates.ts";
import type { TakeoverTimes } from "./takeover.ts";

/** Parts that were not run leave theirs empty. */
export interface ReplicaResults {
  readonly measurements: readonly ClusterRate[];
  readonly takeovers: readonly TakeoverTimes[];
  readonly log: LogGrowth | null;
}

export interface ReplicasReport extends Omit<PostgresReport, "measurements" | "sidecar">, ReplicaResults {}

/**
 * A holder begins a copy when the log has twice the journal's size and 2 MiB, and deletes rows after the copy. A fourth
 * part is for what is appended meanwhile.
 */
function boundOf({ journalBytes }: Pick<LogSize, "journalBytes">): number {
  return 4 * journalBytes + 2 * 1024 * 1024;
}

export function checksOf({
  measurements,
  takeovers,
  log,
}: ReplicaResults): (AnswerCheck & { readonly name: string })[] {
  return [
    ...measurements.map((each) => ({ ...each, name: each.part })),
    ...takeovers.map((each) => ({ ...each, name: "takeover" })),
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

/** A figure before it is compared with its goal. */
interface Candidate extends Omit<Goal, "later"> {
  readonly name: string;
  readonly meaning: string;
  /** Default: ratio. */
  readonly unit?: "ms";
  readonly rounds: readonly number[];
  /** Why it would say nothing that the goal is reached. Default: it says something. */
  readonly tooEasy?: string | null;
}

/** @returns those of the parts that were run */
export function replicaFigures(results: ReplicaResults): ReplicasReport["figures"] {
  const { measurements, takeovers, log } = results;
  const isWrong = checksOf(results).some(({ violations }) => violations.length > 0);
  const takeover: Candidate = {
    name: "takeover",
    meaning: "from kill -9 of a participant until a new key has committed, and the oldest is answered from its record",
    unit: "ms",
    direction: "at most",
    target: 2_000,
    rounds: takeovers.map(({ answeredMs }) => answeredMs),
  };
  const all = [...rateFigures(measurements), takeover, ...(log === null ? [] : logFigures(log))];
  return all.flatMap(({ unit = "ratio" as const, tooEasy = null, ...figure }) => {
    const rounds = figure.rounds.filter(Number.isFinite);
    const spread = spreadOf(rounds);
    if (spread === null) return [];
    const isReached = figure.direction === "at least" ? spread.median >= figure.target : spread.median <= figure.target;
    const invalid = isWrong ? "an answer of this run contradicts the databases" : isReached ? tooEasy : null;
    return { ...figure, unit, later: null, rounds, spread, reached: invalid === null ? isReached : null, invalid };
  });
}

function rateFigures(measurements: readonly ClusterRate[]): Candidate[] {
  const like = (wanted: Partial<ClusterRate>): ClusterRate[] =>
    measurements.filter((each) => Object.entries(wanted).every(([key, value]) => Reflect.get(each, key) === value));
  /** Within each round. */
  const ratios = (of: (rate: ClusterRate) => number, over: Partial<ClusterRate>, under: Partial<ClusterRate>) =>
    like(over).flatMap((one) => like({ ...over, ...under, round: one.round }).map((other) => of(one) / of(other)));
  const rate = (name: string, work: ClusterRate["work"], what: string): Candidate => ({
    name,
    meaning: `${what} a second with shared journals / with local ones, ${UNDER_WAY} at a time`,
    direction: "at least",
    target: 0.8,
    rounds: ratios(({ perSecond }) => perSecond, { part: "rate", work, journals: "shared" }, { journals: "local" }),
  });
  const growth = (from: number): Candidate => ({
    name: `cpu-4-to-${from}`,
    meaning: `a coordinator's CPU for one of its transactions among 4 replicas / ${from === 1 ? "alone" : `among ${from}`}`,
    direction: "at most",
    target: NO_GROWTH,
    rounds: ratios(coordinatorMicros, { part: "coordinators", coordinators: 4 }, { coordinators: from }),
  });
  return [
    rate("rate", "plain", "transactions"),
    rate("rate-keyed", "keyed", "keyed transactions"),
    growth(1),
    growth(2),
  ];
}

function logFigures(log: LogGrowth): Candidate[] {
  const unlessCut = (logs: readonly WatchedLog[]): string | null => {
    const wasCut = (name: WatchedLog): boolean =>
      new Set(log.samples.map(({ sizes }) => sizes[name].appendedRows - sizes[name].liveRows)).size > 1;
    return logs.some(wasCut) ? null : "the run was so short that no rows were deleted";
  };
  const live = (name: string, logs: readonly WatchedLog[], what: string): Candidate => ({
    name,
    meaning: `the most live bytes of ${what} / their bound, which is four times the journal and 2 MiB`,
    direction: "at most",
    target: 1,
    rounds: [Math.max(...logs.map((each) => largest(log, each, (size) => size.liveBytes / boundOf(size))))],
    tooEasy: unlessCut(logs),
  });
  const diskBytes = (name: WatchedLog): number => largest(log, name, (size) => size.diskBytes);
  return [
    live("log", ["free", "coordinator"], "a log"),
    live("log-in-doubt", ["in-doubt"], "the log beside a branch in doubt"),
    {
      name: "disk-in-doubt",
      meaning: "the largest size on disk of a participant's log beside a branch in doubt / without one",
      direction: "at most",
      target: NO_GROWTH,
      rounds: [diskBytes("in-doubt") / diskBytes("free")],
      tooEasy: unlessCut(["free"]),
    },
  ];
}
