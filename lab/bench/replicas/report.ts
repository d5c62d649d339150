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

export interface ReplicasReport extends Omit<PostgresReport, "measurements">, ReplicaResults {}

type Figures = ReplicasReport["figures"];

/** A holder begins a copy when the log has twice the journal's size and 2 MiB, and deletes rows after the copy. */
export function boundOf({ journalBytes }: Pick<LogSize, "journalBytes">): number {
  return 3 * journalBytes + 2 * 1024 * 1024;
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

/** Growth within the noise of CPU times counts as none. */
const NO_GROWTH = 1.1;

/** @returns those of the parts that were run */
export function replicaFigures(results: ReplicaResults): Figures {
  const { measurements, takeovers, log } = results;
  const invalid = checksOf(results).some(({ violations }) => violations.length > 0)
    ? "an answer of this run contradicts the databases"
    : null;
  const figure = (name: string, meaning: string, goal: Omit<Goal, "later">, values: readonly number[]): Figures => {
    const rounds = values.filter(Number.isFinite);
    const spread = spreadOf(rounds);
    if (spread === null) return [];
    const isReached = goal.direction === "at least" ? spread.median >= goal.target : spread.median <= goal.target;
    const [unit, reached] = [name === "takeover" ? "ms" : "ratio", invalid === null ? isReached : null] as const;
    return [{ name, unit, meaning, ...goal, later: null, rounds, spread, reached, invalid }];
  };
  /** Within each round. */
  const ratios = (of: (rate: ClusterRate) => number, over: Partial<ClusterRate>, under: Partial<ClusterRate>) => {
    const like = (wanted: Partial<ClusterRate>): ClusterRate[] =>
      measurements.filter((each) => Object.entries(wanted).every(([key, value]) => Reflect.get(each, key) === value));
    return like(over).flatMap((one) => like({ ...under, round: one.round }).map((other) => of(one) / of(other)));
  };
  const rate = (name: string, work: ClusterRate["work"], what: string): Figures =>
    figure(
      name,
      `${what} a second with shared journals / with local ones, ${UNDER_WAY} at a time`,
      { direction: "at least", target: 0.8 },
      ratios(
        ({ perSecond }) => perSecond,
        { part: "rate", work, journals: "shared" },
        { part: "rate", work, journals: "local" },
      ),
    );
  const growth = (from: number): Figures =>
    figure(
      `cpu-4-to-${from}`,
      `a coordinator's CPU for one of its transactions among 4 replicas / ${from === 1 ? "alone" : `among ${from}`}`,
      { direction: "at most", target: NO_GROWTH },
      ratios(
        coordinatorMicros,
        { part: "coordinators", coordinators: 4 },
        { part: "coordinators", coordinators: from },
      ),
    );
  const live = (name: string, logs: readonly WatchedLog[], what: string): Figures =>
    figure(
      name,
      `the most live bytes of ${what} / their bound, which is three times the journal and 2 MiB`,
      { direction: "at most", target: 1 },
      log === null
        ? []
        : [Math.max(...logs.map((each) => largest(log, each, (size) => size.liveBytes / boundOf(size))))],
    );
  const disk = (name: WatchedLog): number => (log === null ? Number.NaN : largest(log, name, (size) => size.diskBytes));
  return [
    ...rate("rate", "plain", "transactions"),
    ...rate("rate-keyed", "keyed", "transactions with a key"),
    ...growth(1),
    ...growth(2),
    ...figure(
      "takeover",
      "from kill -9 of a participant until a new key has committed, and the oldest is answered from its record",
      { direction: "at most", target: 2_000 },
      takeovers.map(({ answeredMs }) => answeredMs),
    ),
    ...live("log", ["free", "coordinator"], "a log"),
    ...live("log-in-doubt", ["in-doubt"], "the log beside a branch in doubt"),
    ...figure(
      "disk-in-doubt",
      "the largest size on disk of a participant's log beside a branch in doubt / without one",
      { direction: "at most", target: NO_GROWTH },
      [disk("in-doubt") / disk("free")],
    ),
  ];
}
