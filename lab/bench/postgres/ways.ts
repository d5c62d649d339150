/** The ways of `nemcon bench --databases postgres`. */

import type { TurnTotals } from "../load/turns.ts";
import type { AnswerCheck } from "../report/figures.ts";

/** How the statements reach the databases: the caller sends them, or services run them. `keyed`: a submit with a key. */
type Calls = "submit" | "keyed" | "http" | "interactive" | keyof typeof servicesFor;

/** Services with an enlisted pool are processes of their own, so that the others bear none of its cost. */
const servicesFor = {
  services: "service",
  "services-keyed": "service",
  enlisted: "enlisted",
  "enlisted-caller": "enlisted",
} as const;
export type BenchServiceKind = "service" | "enlisted";

/** The services that a way calls, if any. */
export function servicesOf(way: TransferWay): BenchServiceKind | undefined {
  const kinds: Partial<Record<Calls, BenchServiceKind>> = servicesFor;
  return kinds[transferWays[way].calls];
}

/** `single`: without convoys. `paxos`: with three acceptors. `embedded`: in the client's process. */
type ClusterName = "single" | "convoys" | "paxos" | "embedded";

interface WayPlan {
  readonly title: string;
  /** `local`: a commit on each server. `raw`: manual two-phase commit. */
  readonly commit: ClusterName | "local" | "raw";
  readonly calls: Calls;
  /** How many are in flight, in each of its measurements. */
  readonly inFlight: readonly number[];
}

export const CONCURRENCIES = [1, 8, 32, 128];
const FEW = [1, 32];

function plan(title: string, commit: WayPlan["commit"], calls: WayPlan["calls"], inFlight = CONCURRENCIES): WayPlan {
  return { title, commit, calls, inFlight };
}

export const transferWays = {
  local: plan("two local commits, not atomic", "local", "submit"),
  raw: plan("manual two-phase commit, no log", "raw", "submit"),
  single: plan("nemcon", "single", "submit"),
  convoys: plan("nemcon, with convoys", "convoys", "submit"),
  "services-local": plan("two services, not atomic", "local", "services"),
  "enlisted-local": plan("two enlisted services, without tickets", "local", "enlisted", FEW),
  "services-raw": plan("two services, manual two-phase commit, no log", "raw", "services"),
  tickets: plan("two services, nemcon's tickets", "convoys", "services"),
  "tickets-keyed": plan("two services, tickets with keys", "convoys", "services-keyed", FEW),
  "tickets-paxos": plan("two services, tickets, Paxos Commit", "paxos", "services", FEW),
  enlisted: plan("two enlisted services", "convoys", "enlisted", FEW),
  "enlisted-caller": plan("two enlisted services, enlisted caller", "convoys", "enlisted-caller", FEW),
  keyed: plan("nemcon, with convoys and keys", "convoys", "keyed", FEW),
  http: plan("nemcon, with convoys, by HTTP", "convoys", "http", FEW),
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

export interface TransferMeasurement extends TurnTotals, AnswerCheck {
  readonly way: TransferWay;
  readonly concurrency: number;
  readonly round: number;
  readonly perSecond: number;
  /** NaN: there is no such process. */
  readonly coordinatorCpuMs: number;
  /** Of nemcon's processes, for all the answers that were compared. */
  readonly forcedWrites: number;
}
