/** The parts `rate` and `coordinators`: clusters that differ in one thing take turns under the same load. */

import { setTimeout as pause } from "node:timers/promises";
import type { Latency } from "../../index.ts";
import { processCpuMs } from "../processes/usage.ts";
import { checkTransfers } from "../databases/accounts.ts";
import { inTurns, runCount, runRounds, SHORT_TURN_MS } from "../harness/rounds.ts";
import type { TurnTaker } from "../load/turns.ts";
import type { AnswerCheck } from "../report/figures.ts";
import { BankCluster, type ClusterShape, type ReplicaStage } from "./banks.ts";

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
export const IN_FLIGHT = 32;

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

/** The profiled run has only the cluster with shared journals, and plain transactions. */
export function measureRate(stage: ReplicaStage): Promise<ClusterRate[]> {
  const shapes = (["local", "shared"] as const).map((journals) => ({ journals, coordinators: 1 }));
  const all: Comparison = { part: "rate", shapes, works: ["plain", "keyed"], turnMs: SHORT_TURN_MS, settleMs: 0 };
  return compare(stage, stage.profiles === null ? all : { ...all, shapes: shapes.slice(1), works: ["plain"] });
}

/** Long turns with a pause, since a replica reads the log that it follows up to 200 ms later. */
export function measureCoordinators(stage: ReplicaStage): Promise<ClusterRate[]> {
  const shapes = [1, 2, 4].map((coordinators) => ({ journals: "shared" as const, coordinators }));
  return compare(stage, { part: "coordinators", shapes, works: ["plain"], turnMs: 2_000, settleMs: 250 });
}

async function compare(stage: ReplicaStage, comparison: Comparison): Promise<ClusterRate[]> {
  const { part, shapes, works, turnMs, settleMs } = comparison;
  const { seconds, warmUpSeconds } = stage;
  const clusters: BankCluster[] = [];
  for (const shape of shapes)
    clusters.push(await BankCluster.start(stage, `${part}-${shape.journals}-${shape.coordinators}`, shape));
  const warmUp = works.flatMap((work) =>
    clusters.map((cluster) => ({
      title: work,
      run: async () => [await runCount(await cluster.begin(work), IN_FLIGHT, WARM[work] * Math.min(1, warmUpSeconds))],
    })),
  );
  const warmUpMs = (measureMs: number) => [measureMs * WARM_UP_PART, measureMs * WARM_UP_PART] as const;
  const plan = { seconds, turnMs, warmUpMs, concurrency: IN_FLIGHT };
  const steps = works.map((work) => ({
    title: work,
    run: (round: number) =>
      inTurns(clusters, (cluster) => begin(cluster, { part, work, round }, settleMs), { ...plan, round }),
  }));
  return runRounds(stage, steps, warmUp);
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);

/** Begins a measurement that counts the CPU time of servers and database sessions around each whole turn. */
async function begin(
  cluster: BankCluster,
  subject: Pick<ClusterRate, "part" | "work" | "round">,
  settleMs: number,
): Promise<TurnTaker<ClusterRate>> {
  const { coordinators, banks, store, shape } = cluster;
  const [participants, databases] = [banks.map(({ process }) => process), banks.map(({ database }) => database)];
  const [load, movedBefore] = [await cluster.begin(subject.work), await cluster.moved()];
  const cpuMs = new Map<object, number>();
  const add = (user: object, usedMs: number) => cpuMs.set(user, (cpuMs.get(user) ?? 0) + usedMs);
  const micros = (users: readonly object[], count: number): number =>
    (1_000 * sum(users.map((user) => cpuMs.get(user) ?? Number.NaN))) / users.length / count;
  return {
    takeTurn: async (loop) => {
      const watches = await Promise.all(
        [store, ...databases].map(async (each) => [each, await each.watchCpu()] as const),
      );
      const before = [...coordinators, ...participants].map((each) => [each, processCpuMs(each.pid)] as const);
      await load.takeTurn(loop);
      await pause(settleMs);
      for (const [server, beforeMs] of before) add(server, processCpuMs(server.pid) - beforeMs);
      for (const [database, usedMs] of watches) add(database, await usedMs());
    },
    finish: async () => {
      const { answers, ...rate } = await load.finish();
      const all = answers.flat();
      const [committed, aborted] = [sum(all.map((each) => each.committed)), sum(all.map((each) => each.aborted))];
      const check = await checkTransfers(all, async () =>
        (await cluster.moved()).map((cents, at) => cents - (movedBefore[at] ?? 0)),
      );
      const cpuMicros = {
        coordinators: coordinators.map((each, at) =>
          micros([each], sum(answers.map((turn) => turn[at]?.committed ?? 0))),
        ),
        store: micros([store], committed),
        participant: micros(participants, committed),
        database: micros(databases, committed),
      };
      return { ...subject, ...shape, committed, aborted, ...rate, cpuMicros, ...check };
    },
  };
}
