/** The parts `rate` and `coordinators`: clusters that differ in one thing take turns under the same load. */

import { setTimeout as pause } from "node:timers/promises";
import type { Latency } from "../../index.ts";
import { processCpuMs } from "../cpu.ts";
import { checkTransfers, type AnswerCheck } from "./accounts.ts";
import { BenchCluster, type ClusterShape, type ReplicaStage } from "./cluster.ts";
import type { TurnResult } from "./load.ts";

export interface ClusterRate extends ClusterShape, AnswerCheck {
  readonly part: "rate" | "coordinators";
  readonly work: keyof typeof WARM;
  readonly round: number;
  readonly committed: number;
  readonly aborted: number;
  readonly perSecond: number;
  readonly latencyMs: Latency;
  /** Microseconds of CPU time for a committed transaction; NaN where the system does not say. */
  readonly cpuMicros: {
    /** Of each coordinator, for a transaction that it has committed itself. */
    readonly coordinators: readonly number[];
    /** Of PostgreSQL's sessions for the coordinators' journals. */
    readonly store: number;
    /** Of one participant, and of PostgreSQL's sessions in its database: the mean of the two banks. */
    readonly participant: number;
    readonly database: number;
  };
}

/** At each coordinator. */
export const UNDER_WAY = 32;

interface Comparison {
  readonly part: ClusterRate["part"];
  readonly shapes: readonly ClusterShape[];
  readonly works: readonly ClusterRate["work"][];
  readonly turnMs: number;
  /** How long after a turn CPU time still counts for it. */
  readonly settleMs: number;
}

/** How many transactions compile a coordinator's code. */
const WARM = { plain: 10_000, keyed: 2_500 } as const;
/** The part of a turn in which the pipeline fills. */
const WARM_UP_PART = 0.1;

/** Short turns, so that a slow second meets both clusters. */
export function measureRate(stage: ReplicaStage): Promise<ClusterRate[]> {
  const shapes = (["local", "shared"] as const).map((journals) => ({ journals, coordinators: 1 }));
  return compare(stage, { part: "rate", shapes, works: ["plain", "keyed"], turnMs: 400, settleMs: 0 });
}

/** Long turns with a pause, since a replica reads the log that it follows up to 200 ms later. */
export function measureCoordinators(stage: ReplicaStage): Promise<ClusterRate[]> {
  const shapes = [1, 2, 4].map((coordinators) => ({ journals: "shared" as const, coordinators }));
  return compare(stage, { part: "coordinators", shapes, works: ["plain"], turnMs: 2_000, settleMs: 250 });
}

async function compare(stage: ReplicaStage, comparison: Comparison): Promise<ClusterRate[]> {
  const { part, shapes, works } = comparison;
  const { rounds, seconds, warmUpSeconds, progress } = stage;
  const clusters: BenchCluster[] = [];
  for (const shape of shapes)
    clusters.push(await BenchCluster.start(stage, `${part}-${shape.journals}-${shape.coordinators}`, shape));
  progress("warm-up");
  for (const work of warmUpSeconds > 0 ? works : []) {
    const first = Math.ceil(WARM[work] * Math.min(1, warmUpSeconds));
    for (const cluster of clusters)
      await cluster.turn({ work, measurement: "warm-up", concurrency: UNDER_WAY, warmUpMs: 0, measureMs: 0, first });
  }
  const turns = Math.max(1, Math.round((seconds * 1_000) / comparison.turnMs));
  const measureMs = (seconds * 1_000) / turns;
  const rates: ClusterRate[] = [];
  for (let round = 1; round <= rounds; round += 1)
    for (const work of works) {
      progress(`round ${round} of ${rounds}: ${work}`);
      const all = clusters.map((cluster) => new Turns(cluster, { part, work, round }));
      for (let turn = 0; turn < turns; turn += 1)
        // Otherwise one cluster would always inherit the other's writes.
        for (const each of (round + turn) % 2 === 0 ? all.toReversed() : all)
          await each.take(measureMs, comparison.settleMs);
      for (const each of all) rates.push(await each.finish());
    }
  return rates;
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);

/** The turns of one measurement. */
class Turns {
  private readonly cluster: BenchCluster;
  private readonly subject: Pick<ClusterRate, "part" | "work" | "round">;
  private readonly results: TurnResult[] = [];
  /** By what has used it. */
  private readonly cpuMs = new Map<object, number>();
  private movedBefore: readonly number[] | null = null;

  constructor(cluster: BenchCluster, subject: Turns["subject"]) {
    this.cluster = cluster;
    this.subject = subject;
  }

  async take(measureMs: number, settleMs: number): Promise<void> {
    const { cluster, subject, cpuMs } = this;
    const { coordinators, banks, store, shape } = cluster;
    this.movedBefore ??= await cluster.moved();
    const servers = [...coordinators, ...banks.map(({ process }) => process)];
    const databases = [store, ...banks.map(({ database }) => database)];
    const watches = await Promise.all(databases.map(async (each) => [each, await each.watchCpu()] as const));
    const before = servers.map((each) => [each, processCpuMs(each.pid)] as const);
    const loop = { concurrency: UNDER_WAY, warmUpMs: measureMs * WARM_UP_PART, measureMs };
    const measurement = JSON.stringify([subject, shape]);
    this.results.push(await cluster.turn({ ...loop, work: subject.work, measurement }));
    await pause(settleMs);
    const add = (user: object, usedMs: number) => cpuMs.set(user, (cpuMs.get(user) ?? 0) + usedMs);
    for (const [server, beforeMs] of before) add(server, processCpuMs(server.pid) - beforeMs);
    for (const [database, usedMs] of watches) add(database, await usedMs());
  }

  async finish(): Promise<ClusterRate> {
    const { cluster, results, movedBefore } = this;
    const { coordinators, banks, store, shape } = cluster;
    const told = results.flatMap((each) => each.told);
    const committed = sum(told.map((each) => each.committed));
    const micros = (users: readonly object[], count: number): number =>
      (1_000 * sum(users.map((user) => this.cpuMs.get(user) ?? Number.NaN))) / users.length / count;
    const moved = (await cluster.moved()).map((cents, at) => cents - (movedBefore?.[at] ?? 0));
    return {
      ...this.subject,
      ...shape,
      committed,
      aborted: sum(told.map(({ aborted }) => aborted)),
      perSecond: (1_000 * sum(results.map((each) => each.committed))) / sum(results.map(({ windowMs }) => windowMs)),
      latencyMs: (results.at(-1) as TurnResult).latencyMs,
      cpuMicros: {
        coordinators: coordinators.map((each, at) =>
          micros([each], sum(results.map((result) => result.told[at]?.committed ?? 0))),
        ),
        store: micros([store], committed),
        participant: micros(
          banks.map(({ process }) => process),
          committed,
        ),
        database: micros(
          banks.map(({ database }) => database),
          committed,
        ),
      },
      ...checkTransfers(told, moved),
    };
  }
}
