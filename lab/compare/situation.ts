/** What a comparison's figures are of, as names and values. */

import { SHARED_2PC } from "./contenders.ts";
import { moments } from "./faults.ts";
import { strikesOf } from "./mix.ts";
import { participantsOf, spanOf, type CompareOptions } from "./plan.ts";
import { SAMPLE_MS } from "./postgres/locks.ts";
import { CLIENT_MS, silenceMs, type ComparedTimeouts } from "./timeouts.ts";

export type Circumstances = readonly (readonly [name: string, value: string])[];

const SHARED = [
  "Shared journal",
  "one coordinator takes over from another; this runs alone, which favours it on a busy machine, and its PostgreSQL never fails",
] as const;

export function situationOf(options: CompareOptions): Circumstances {
  const { perSecond, databases, timeouts, protocols, latencyMs } = options;
  const kind =
    databases === "sqlite"
      ? "SQLite, each inside its participant"
      : `PostgreSQL, each a server of its own, whose locks are sampled every ${SAMPLE_MS} ms`;
  const lease = protocols.includes(SHARED_2PC)
    ? `, ${timeouts.coordinator.times.leaseMs} ms for a replica's lease`
    : "";
  return [
    ["Databases", `${participantsOf(options).length} of ${kind}`],
    ["Timeouts", `${timeoutsText(timeouts)}${lease}; clients give each transaction ${CLIENT_MS / 1_000} s`],
    ["Load", `${perSecond} transactions a second under each protocol; ${transactionsText(options)}`],
    ...(latencyMs > 0 ? [["Network", `each message between servers takes ${latencyMs} ms more`] as const] : []),
    ["Faults", faultsText(options)],
    ...(protocols.includes(SHARED_2PC) ? [SHARED] : []),
  ];
}

export function timeoutsText(timeouts: ComparedTimeouts): string {
  const { source, participant } = timeouts;
  const whose =
    source === "short" ? "shorter than shipped" : source === "shipped" ? "as shipped" : `those of ${source}`;
  const { decisionMs, retryCapMs, voteMs } = participant.times;
  // Only three-phase commit does not limit its first wait like the later ones.
  const askMs = Math.min(decisionMs, retryCapMs);
  const limit = askMs < decisionMs ? ", by times.retryCapMs," : "";
  return `${whose}: ${askMs} ms${limit} until a participant asks for the decision (under 3pc up to ${decisionMs - askMs + voteMs} ms more), ${silenceMs(timeouts)} ms for a silent connection`;
}

function transactionsText(options: CompareOptions): string {
  if (options.isEnlisted) return "in each, an enlisted service changes a row and calls another, which does so too";
  if (options.workload !== null) return `of the workload ${options.workload}`;
  return `each is submitted whole, and changes a row in ${spanOf(options)} databases`;
}

function faultsText(options: CompareOptions): string {
  const { repeat, outageMs, moment, faults } = options;
  const mixed = strikesOf("mix", options).map((each) => `${each.fault} (${each.outageMs / 1_000} s)`);
  return [
    `each strikes ${repeat === 1 ? "once" : `${repeat} times`}, and lasts ${outageMs / 1_000} s and until killed servers have started again`,
    ...(moment === null ? [] : [`it strikes when ${moments[moment]}`]),
    ...(faults.includes("mix") ? [`the mix is ${mixed.join(", ")}`] : []),
  ].join("; ");
}
