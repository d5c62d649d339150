/** What `nemcon bench --databases postgres` has measured, and the figures that are computed from it. */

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
import type { RunFacts } from "../report/report.ts";
import { sidecarFigures, type SidecarMeasurement } from "./sidecar.ts";
import type { SnapshotAge } from "./snapshot.ts";
import { transferWays, type TransferMeasurement, type TransferWay } from "./ways.ts";

export interface PostgresResults {
  readonly measurements: readonly TransferMeasurement[];
  readonly sidecar: readonly SidecarMeasurement[];
  /** Empty without `--open-snapshot`. */
  readonly snapshot: readonly SnapshotAge[];
}

/** Each server forces a write to prepare, and one to commit. */
const SERVERS_WRITES = 4;

const quantities = {
  rate: { words: "transactions a second", goal: atLeast, of: ({ perSecond }) => perSecond },
  p50: { words: "p50", goal: atMost, of: ({ latencyMs }) => latencyMs.p50 },
  cpu: {
    words: "the coordinator's CPU time for a transaction",
    goal: atMost,
    of: ({ coordinatorCpuMs, committed }) => coordinatorCpuMs / committed,
  },
  writes: {
    words: "forced writes for a transaction, with two at each server,",
    goal: atMost,
    of: ({ forcedWrites, compared }) => forcedWrites / compared + SERVERS_WRITES,
  },
} as const satisfies Record<
  string,
  { words: string; goal: typeof atMost; of(measurement: TransferMeasurement): number }
>;

type FigurePlan = readonly [
  name: string,
  quantity: keyof typeof quantities,
  way: TransferWay,
  dividedBy: TransferWay | null,
  inFlight: number,
  target: number,
];

const figures: readonly FigurePlan[] = [
  ["raw-32", "rate", "convoys", "raw", 32, 1.5],
  ["raw-128", "rate", "convoys", "raw", 128, 1.5],
  ["local-128", "rate", "convoys", "local", 128, 1],
  ["paxos-32", "rate", "paxos", "raw", 32, 1.7],
  ["keyed-32", "rate", "paxos-keyed", "raw", 32, 1.3],
  ["alone", "p50", "convoys", "raw", 1, 2.8],
  ["alone-embedded", "p50", "embedded", "raw", 1, 1.6],
  ["interactive", "p50", "interactive", "raw", 1, 5],
  ["http", "cpu", "http", "convoys", 32, 5],
  ["tickets-1", "rate", "tickets", "services-raw", 1, 0.42],
  ["tickets-32", "rate", "tickets", "services-raw", 32, 0.6],
  ["enlisted-local", "rate", "enlisted-local", "services-local", 32, 0.97],
  ["forced-writes", "writes", "convoys", null, 1, 5.5],
];

/** Groups the ways that are measured with so many in flight. The two ways of a ratio are in the same group. */
export function comparedGroups(ways: readonly TransferWay[], concurrency: number): TransferWay[][] {
  let groups = ways.filter((way) => transferWays[way].inFlight.includes(concurrency)).map((way) => [way]);
  for (const [, , way, other, inFlight] of figures) {
    if (inFlight !== concurrency) continue;
    const joined = groups.filter((group) => group.some((each) => each === way || each === other));
    groups = groups.flatMap((group) => (group === joined[0] ? [joined.flat()] : joined.includes(group) ? [] : [group]));
  }
  return groups;
}

export function postgresChecks({ measurements, sidecar }: PostgresResults): NamedCheck[] {
  return [
    ...measurements.map((each) => ({ ...each, name: each.way })),
    ...sidecar.map((each) => ({ ...each, name: "sidecar" })),
  ];
}

/** @returns the figures whose ways were measured */
export function postgresFigures(results: PostgresResults, { seconds }: Pick<RunFacts, "seconds">): Figure[] {
  const drafts = figures.map(([name, quantity, way, other, concurrency, target]): FigureDraft => {
    const { words, goal, of } = quantities[quantity];
    const valuesOf = (wanted: TransferWay) => byRound(results.measurements, { way: wanted, concurrency }, of);
    return {
      name,
      unit: other === null ? "writes" : "ratio",
      meaning: `${words} of ${transferWays[way].title}${other === null ? "" : ` / of ${transferWays[other].title}`}, ${concurrency} in flight`,
      goal: goal(target),
      rounds: other === null ? [...valuesOf(way).values()] : ratios(valuesOf(way), valuesOf(other)),
    };
  });
  const measured = [...drafts, ...sidecarFigures(results.sidecar, seconds)].filter(({ rounds }) => rounds.length > 0);
  return judged(measured, postgresChecks(results));
}
