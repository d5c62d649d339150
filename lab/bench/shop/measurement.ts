/** One measurement of a deployment: it adds up turns of orders with their CPU time, and then checks the books. */

import assert from "node:assert/strict";
import { latencyOf, Samples, type Latency } from "../../index.ts";
import type { AnswerCounts } from "../load/turns.ts";
import { processCpuMs } from "../processes/usage.ts";
import type { AnswerCheck } from "../report/figures.ts";
import { closeBooks } from "./books.ts";
import type { OrderTally, ShopDemand } from "./buyers.ts";
import type { ShopDeployment } from "./deployment.ts";
import type { ShopSituationName, ShopWay } from "./situations.ts";

export const PROCESS_KINDS = ["services", "coordinator", "participants", "databases"] as const;
type CpuByKind = Record<(typeof PROCESS_KINDS)[number], number>;

export interface ShopTotals extends Readonly<AnswerCounts>, AnswerCheck {
  readonly way: ShopWay;
  readonly perSecond: number;
  readonly latencyMs: Latency;
  readonly rerunsPerCommit: number;
  readonly cpuMsPerCommit: Readonly<CpuByKind>;
  /** How many orders did not commit, by reason. */
  readonly reasons: Readonly<Record<string, number>>;
}

export interface MemoryTrend {
  readonly process: string;
  readonly earlyMiB: number;
  readonly lateMiB: number;
}

/** Only the situations of overload have the optional fields. */
export interface ShopMeasurement extends ShopTotals {
  readonly situation: ShopSituationName;
  readonly round: number;
  /** The rate of arrivals as a multiple of the capacity; absent where buyers wait for their answers. */
  readonly load?: number;
  readonly capacityPerSecond?: number;
  readonly plainP99Ms?: number;
  readonly memory?: readonly MemoryTrend[];
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

export class ShopTurns {
  private readonly deployment: ShopDeployment;
  private readonly tallies: OrderTally[] = [];
  private readonly cpuMs: CpuByKind = { services: 0, coordinator: 0, participants: 0, databases: 0 };
  private windowMs = 0;
  private calls: number | undefined;

  constructor(deployment: ShopDeployment) {
    this.deployment = deployment;
  }

  async add(demand: ShopDemand): Promise<void> {
    const { services, databases, store } = this.deployment;
    this.calls = demand.situation.calls;
    const callers = demand.situation.callers.map((name) => services.get(name) ?? assert.fail(`no service ${name}`));
    const sessions = await Promise.all(databases.concat(store ?? []).map((database) => database.watchCpu()));
    this.countCpu(-1);
    const tallies = await Promise.all(callers.map((caller) => caller.call<OrderTally>("buy", demand)));
    this.countCpu(1);
    this.cpuMs.databases += sum(await Promise.all(sessions.map((usedMs) => usedMs())));
    this.windowMs += Math.max(...tallies.map(({ windowMs }) => windowMs));
    this.tallies.push(...tallies);
  }

  async finish(): Promise<ShopTotals> {
    const { deployment, tallies } = this;
    const total = (field: keyof AnswerCounts | "counted" | "reruns"): number => sum(tallies.map((each) => each[field]));
    const answers = { committed: total("committed"), aborted: total("aborted"), unknown: total("unknown") };
    const samples = new Samples();
    const reasons: Record<string, number> = {};
    for (const tally of tallies) {
      for (const latencyMs of tally.latenciesMs) samples.add(latencyMs);
      for (const [reason, count] of Object.entries(tally.reasons)) reasons[reason] = (reasons[reason] ?? 0) + count;
    }
    const cpuMsPerCommit = { ...this.cpuMs };
    for (const kind of PROCESS_KINDS) cpuMsPerCommit[kind] /= answers.committed;
    return {
      way: deployment.way,
      perSecond: (1_000 * total("counted")) / this.windowMs,
      ...answers,
      latencyMs: latencyOf(samples),
      rerunsPerCommit: total("reruns") / answers.committed,
      cpuMsPerCommit,
      reasons,
      compared: answers.committed + answers.aborted,
      violations: await closeBooks(deployment.databases, answers, this.calls),
    };
  }

  /** What was used before a turn is subtracted, and what was used by its end is added. */
  private countCpu(sign: 1 | -1): void {
    const { services, cluster } = this.deployment;
    const usedMs = (processes: Iterable<{ readonly pid: number }> = []): number =>
      sign * sum(Array.from(processes, ({ pid }) => processCpuMs(pid)));
    this.cpuMs.services += usedMs(services.values());
    this.cpuMs.coordinator += usedMs(cluster?.coordinators);
    this.cpuMs.participants += usedMs(cluster?.participants);
  }
}

/** A measurement of a single turn. */
export async function measureOnce(deployment: ShopDeployment, demand: ShopDemand): Promise<ShopTotals> {
  const turns = new ShopTurns(deployment);
  await turns.add(demand);
  return turns.finish();
}
