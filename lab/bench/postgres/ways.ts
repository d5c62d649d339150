/** The ways of `nemcon bench --databases postgres`, and the figures that compare them. */

import { spreadOf } from "../../index.ts";
import type { Figure } from "../report/figures.ts";
import type { TransferRequest, TransferResult } from "./load.ts";

/** `single`: without convoys. `paxos`: with three acceptors. `embedded`: in the client's process. */
type ClusterName = "single" | "convoys" | "paxos" | "embedded";

interface WayPlan {
  readonly title: string;
  /** `local`: a commit on each server. `raw`: manual two-phase commit. */
  readonly commit: ClusterName | "local" | "raw";
  readonly calls: TransferRequest["calls"];
  /** How many are under way, in each of its measurements. */
  readonly underWay: readonly number[];
}

export const CONCURRENCIES = [1, 8, 32, 128];
const FEW = [1, 32];

function plan(title: string, commit: WayPlan["commit"], calls: WayPlan["calls"], underWay = CONCURRENCIES): WayPlan {
  return { title, commit, calls, underWay };
}

export const transferWays = {
  local: plan("two local commits, not atomic", "local", "submit"),
  raw: plan("manual two-phase commit, no log", "raw", "submit"),
  single: plan("nemcon, convoys off", "single", "submit"),
  convoys: plan("nemcon", "convoys", "submit"),
  "services-local": plan("two services, not atomic", "local", "services"),
  "enlisted-local": plan("two enlisted services, without tickets", "local", "enlisted", FEW),
  "services-raw": plan("two services, manual two-phase commit, no log", "raw", "services"),
  tickets: plan("two services, nemcon's tickets", "convoys", "services"),
  "tickets-keyed": plan("two services, tickets with keys", "convoys", "services-keyed", FEW),
  "tickets-paxos": plan("two services, tickets, Paxos Commit", "paxos", "services", FEW),
  "join-pg": plan("two services, joinPg", "convoys", "join-pg", FEW),
  enlisted: plan("two enlisted services", "convoys", "enlisted", FEW),
  "enlisted-caller": plan("two enlisted services, enlisted caller", "convoys", "enlisted-caller", FEW),
  keyed: plan("nemcon, with keys", "convoys", "keyed", FEW),
  http: plan("nemcon, by HTTP", "convoys", "http", FEW),
  interactive: plan("nemcon, statement by statement", "convoys", "interactive", FEW),
  embedded: plan("nemcon, in one process", "embedded", "submit", FEW),
  paxos: plan("nemcon, Paxos Commit", "paxos", "submit", FEW),
  "paxos-keyed": plan("nemcon, Paxos Commit with keys", "paxos", "keyed", FEW),
} as const;
export type TransferWay = keyof typeof transferWays;

/** What `--only` takes. */
export const postgresParts: ReadonlyMap<string, string> = new Map([
  ...Object.entries(transferWays).map(([name, { title }]) => [name, title] as const),
  ["sidecar", "the memory of a sidecar"],
]);

export interface TransferMeasurement extends TransferResult {
  readonly way: TransferWay;
  readonly concurrency: number;
  readonly round: number;
  readonly perSecond: number;
}

export type TransferFigure = Omit<Figure, "name"> & { readonly name: string };

/** Each server forces a write to prepare, and one to commit. */
const SERVERS_WRITES = 4;

const quantities = {
  rate: { words: "transactions a second", direction: "at least", of: ({ perSecond }) => perSecond },
  p50: { words: "p50", direction: "at most", of: ({ latencyMs }) => latencyMs.p50 },
  cpu: {
    words: "the coordinator's CPU time for a transaction",
    direction: "at most",
    of: ({ coordinatorCpuMs, committed }) => coordinatorCpuMs / committed,
  },
  writes: {
    words: "forced writes for a transaction, with two at each server,",
    direction: "at most",
    of: ({ forcedWrites, compared }) => forcedWrites / compared + SERVERS_WRITES,
  },
} as const satisfies Record<
  string,
  { words: string; direction: Figure["direction"]; of(measurement: TransferMeasurement): number }
>;

type FigurePlan = readonly [
  name: string,
  quantity: keyof typeof quantities,
  way: TransferWay,
  dividedBy: TransferWay | null,
  underWay: number,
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
  ["enlisted", "rate", "enlisted", "join-pg", 32, 0.85],
  ["enlisted-local", "rate", "enlisted-local", "services-local", 32, 0.97],
  ["forced-writes", "writes", "convoys", null, 1, 5.5],
];

/** Those whose ways were measured. A ratio is that of two measurements of the same round. */
export function transferFigures(measurements: readonly TransferMeasurement[]): TransferFigure[] {
  return figures.flatMap(([name, quantity, way, other, underWay, target]) => {
    const { words, direction, of } = quantities[quantity];
    const valuesOf = (wanted: TransferWay): number[] =>
      measurements.filter((each) => each.way === wanted && each.concurrency === underWay).map(of);
    const divisors = other === null ? null : valuesOf(other);
    const rounds = valuesOf(way).map((value, at) => value / (divisors === null ? 1 : (divisors[at] ?? Number.NaN)));
    if (rounds.length === 0 || divisors?.length === 0) return [];
    const spread = spreadOf(rounds);
    const isReached = (median: number): boolean => (direction === "at least" ? median >= target : median <= target);
    return {
      name,
      unit: other === null ? "writes" : "ratio",
      meaning: `${words} of ${transferWays[way].title}${other === null ? "" : ` / of ${transferWays[other].title}`}, ${underWay} at a time`,
      direction,
      target,
      later: null,
      rounds,
      spread,
      reached: spread === null ? null : isReached(spread.median),
      invalid: null,
    };
  });
}
