/** What the figures of a comparison mean, in sentences for people who know databases and no consensus. */

import { mainProtocols, type JournalKind } from "./contenders.ts";
import { comparedFaults } from "./faults.ts";
import type { ComparedRun } from "./run.ts";
import { protocols as machines, type ProtocolName } from "../../protocols/index.ts";

const names: Readonly<Record<ProtocolName, string>> = {
  "2pc": "two-phase commit",
  "2pc-presumed-nothing": "two-phase commit (presumed nothing)",
  "2pc-presumed-commit": "two-phase commit (presumed commit)",
  "3pc": "three-phase commit",
  "3pc-plain": "three-phase commit (as first published)",
  "paxos-commit": "Paxos Commit",
  "paxos-commit-fast": "Paxos Commit (faster variant)",
};

/** A protocol as people compare it. */
export interface Contender {
  readonly protocol: ProtocolName;
  /** How many acceptors it has, if it runs with several numbers of them; null: it need not be said. */
  readonly acceptors: number | null;
  readonly journal: JournalKind;
}

export function nameOf({ protocol, acceptors, journal }: Contender): string {
  if (journal === "shared") return `${names[protocol]} with a shared journal`;
  if (acceptors === null) return names[protocol];
  return `${names[protocol]} with ${acceptors} acceptor${acceptors === 1 ? "" : "s"}`;
}

/** The name without that of the variant. */
export function kindOf(protocol: ProtocolName): string {
  return names[protocol].replace(/ \(.*/, "");
}

/** Whether it is one of the three protocols, with any number of acceptors. */
export function isMain({ protocol, journal }: Contender): boolean {
  return journal === "local" && mainProtocols.includes(protocol);
}

/** The three protocols first, and then the variants of each in the same order. */
export function mainFirst<Each extends Contender>(all: readonly Each[]): Each[] {
  const kinds = mainProtocols.map(kindOf);
  const place = (each: Contender): number => (isMain(each) ? 0 : kinds.length) + kinds.indexOf(kindOf(each.protocol));
  return all.toSorted((a, b) => place(a) - place(b));
}

/** The name at the beginning of a text. */
export function titleOf(contender: Contender): string {
  return capitalized(nameOf(contender));
}

export function capitalized(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}`;
}

export function durationText(ms: number): string {
  return ms >= 1_000 ? `${(ms / 1_000).toFixed(1)}\u00A0s` : `${Math.round(ms)}\u00A0ms`;
}

/** Differences smaller than this factor say nothing about the protocols. */
const CLEARLY = 1.5;

/**
 * @param workload what the transactions are, if the user chose them; null: those of every comparison
 * @returns the few sentences that somebody needs who reads nothing else
 */
export function conclusions(runs: readonly (ComparedRun & Contender)[], workload: string | null = null): string[] {
  const all = [...new Map(runs.map((run) => [nameOf(run), run])).values()];
  const { valid = [], invalid = [], unknown = [] } = Object.groupBy(runs, ({ verdict }) => verdict);
  const broken = new Set(invalid.map(nameOf));
  const doubtful = new Set([...invalid, ...unknown].map(nameOf));
  const agree = all.map(nameOf).filter((name) => !doubtful.has(name));
  const byFault = [...Map.groupBy(valid, ({ fault }) => fault)];
  const longest = byFault
    .filter(([fault]) => fault !== "none")
    .toSorted(([, a], [, b]) => longestLock(b) - longestLock(a));
  const told = new Set(longest.slice(0, TOLD).map(([fault]) => fault));
  return [
    ...(agree.length === 0
      ? []
      : [`${capitalized(listed(agree))}: under every fault, each transaction changed all of its databases or none.`]),
    ...all
      .filter((run) => broken.has(nameOf(run)))
      .map((run) => {
        if (!isSplit(run, workload))
          return `Under ${nameOf(run)} a condition of ${workload} does not hold, and no transaction changed one database without the other: the workload itself may be wrong.`;
        const why = machines[run.protocol].unsafe;
        return `${titleOf(run)} lost changes: some databases committed and others did not${why === null ? "" : `, since ${why}`}.`;
      }),
    ...Array.from(
      Map.groupBy(unknown, ({ why }) => why),
      ([why, those]) => `Some runs say nothing about ${listed([...new Set(those.map(nameOf))])}: ${why}.`,
    ),
    ...byFault.flatMap(([fault, under]) => {
      // Replicas have the machine to themselves, and the others only under a workload of the user's.
      if (fault === "none") return healthy(under.filter(({ journal }) => workload !== null || journal === "local"));
      return told.has(fault) ? waiting(comparedFaults[fault].when, under) : [];
    }),
  ];
}

/** How many faults have a sentence: those under which rows were locked for longest. The table has them all. */
const TOLD = 3;

function longestLock(runs: readonly ComparedRun[]): number {
  return Math.max(...runs.map(({ inDoubtMs }) => inDoubtMs.max));
}

function healthy(runs: readonly (ComparedRun & Contender)[]): string[] {
  const sorted = runs.toSorted((a, b) => a.latencyMs.p50 - b.latencyMs.p50);
  const [first, last] = [sorted[0], sorted.at(-1)];
  if (first === undefined || last === undefined || first === last) return [];
  if (last.latencyMs.p50 < first.latencyMs.p50 * CLEARLY)
    return ["While everything works, clients wait about as long under each protocol."];
  return [
    `While everything works, ${nameOf(first)} is the quickest (p50 latency ${durationText(first.latencyMs.p50)}), and ${nameOf(last)} takes longest (${durationText(last.latencyMs.p50)}).`,
  ];
}

function waiting(beginning: string, runs: readonly (ComparedRun & Contender)[]): string[] {
  const sorted = runs.toSorted((a, b) => b.inDoubtMs.max - a.inDoubtMs.max);
  const [worst, best] = [sorted[0], sorted.at(-1)];
  if (worst === undefined || best === undefined || worst === best) return [];
  if (worst.inDoubtMs.max < best.inDoubtMs.max * CLEARLY)
    return [`${beginning}, rows stayed locked for up to ${durationText(worst.inDoubtMs.max)} under each protocol.`];
  const told = sorted.length <= MOST_NAMED ? sorted : [worst, best];
  const locks = told.map((run) => `${durationText(run.inDoubtMs.max)} under ${nameOf(run)}`);
  const waits = told.map(({ latencyMs }) => durationText(latencyMs.max));
  return [
    `${beginning}, rows stayed locked for up to ${listed(locks)}. The slowest client waited ${listed(waits)}${waits.length > 1 ? ", respectively" : ""}.`,
  ];
}

/** Of more protocols a sentence names the worst and the best. */
const MOST_NAMED = 3;

/**
 * Whether an invalid run means that databases disagree. Under a workload of the user's own only the traces tell that: its
 * conditions may be wrong themselves.
 */
export function isSplit({ violations }: Pick<ComparedRun, "violations">, workload: string | null): boolean {
  return workload === null || violations.some(({ transaction }) => transaction !== null);
}

function listed(all: readonly string[]): string {
  return all.length < 2 ? all.join("") : `${all.slice(0, -1).join(", ")} and ${all.at(-1)}`;
}

/** Why transactions of a run aborted, the most frequent reason first; empty: none did. */
export function abortsText({ answers }: Pick<ComparedRun, "answers">): string {
  const counts = new Map<string, number>();
  for (const { outcome } of answers.map(({ answered }) => answered)) {
    // A run counts refused requests among its aborts.
    if (outcome.kind === "aborted" || outcome.kind === "refused")
      counts.set(outcome.reason, (counts.get(outcome.reason) ?? 0) + 1);
  }
  const sorted = [...counts].toSorted(([, a], [, b]) => b - a);
  return sorted.map(([reason, count]) => `${reason} (${count})`).join(", ");
}
