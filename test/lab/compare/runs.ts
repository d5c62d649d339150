/** Runs of a comparison, made by hand. */

import type { ReportRun } from "../../../lab/compare/page.ts";
import type { TimedAnswer } from "../../../lab/compare/index.ts";

/** @param others the longest lock beside a struck participant */
export const lockedFor = (max: number, others: number | null = null) => ({
  lockedMs: { max, struck: others && max, others },
});

/** A run in which nothing was noticed of the fault, unless told otherwise. */
export function comparedRun(more: Partial<ReportRun>): ReportRun {
  return {
    protocol: "2pc",
    acceptors: null,
    journal: "local",
    fault: "coordinator-loss",
    verdict: "valid",
    why: "",
    expected: "valid",
    submitted: 0,
    committed: 0,
    aborted: 0,
    unknown: 0,
    throughput: 0,
    latencyMs: { p50: 10, p90: 10, p99: 10, max: 10 },
    inDoubtMs: { p50: 10, p99: 10, max: 10 },
    round: 1,
    outageMs: null,
    ...lockedFor(10),
    inDoubtAtFault: 1,
    violations: [],
    times: { beganMs: 0, struckMs: 2_000, healedMs: 4_000, stoppedMs: 5_000, endedMs: 6_000 },
    answers: [],
    locks: [],
    ...more,
  };
}

/** A commit of which the client learned at this moment. */
export function committedAt(atMs: number, transaction = "c.0001.00000001"): TimedAnswer {
  const outcome = { kind: "committed", transaction, results: {}, heuristic: false } as const;
  return { answered: { type: "update", number: 1, deltas: new Map(), outcome }, dueMs: atMs - 40, tookMs: 40 };
}
