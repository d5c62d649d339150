/** Sums up the repeated runs of each protocol under each fault, and finds the differences that exceed their spread. */

import assert from "node:assert/strict";
import { spreadOf, type Spread } from "../index.ts";
import type { ComparedFaultName } from "./faults.ts";
import { labelOf, type Contender } from "./names.ts";
import type { ComparedRun, RunVerdict } from "./run.ts";

type Run = ComparedRun & Contender;

/** Each is the spread of one figure over the runs, in milliseconds. */
export interface Figures {
  /** The longest lock at any participant. */
  readonly lockedMs: Spread;
  /** The longest lock on each side of the fault; null: it strikes no participant. */
  readonly lockedAtStruckMs: Spread | null;
  readonly lockedAtOthersMs: Spread | null;
  readonly outageMs: Spread | null;
  readonly latencyP50Ms: Spread;
  readonly latencyP99Ms: Spread;
  readonly latencyMaxMs: Spread;
}

export interface ComparedResult
  extends Contender, Figures, Pick<Run, "submitted" | "committed" | "aborted" | "unknown"> {
  readonly fault: ComparedFaultName;
  /** `invalid` if any run is, and otherwise `valid` if any run is. */
  readonly verdict: RunVerdict;
  /** How many runs the figures are of. A run without a verdict counts only where there is no other. */
  readonly counted: number;
  readonly runs: readonly Run[];
  /** The run with the median longest lock, which charts show. */
  readonly typical: Run;
}

/** In the order of the first runs. */
export function resultsOf(all: readonly Run[]): ComparedResult[] {
  return Array.from(Map.groupBy(all, (run) => `${run.fault} ${labelOf(run)}`).values(), resultOf);
}

function resultOf(runs: readonly Run[]): ComparedResult {
  const judged = runs.filter(({ verdict }) => verdict !== "unknown");
  const counted = judged.length > 0 ? judged : runs;
  const typical = counted.toSorted((a, b) => a.lockedMs.max - b.lockedMs.max)[Math.floor(counted.length / 2)];
  assert(typical !== undefined);
  const spread = (figure: (run: Run) => number): Spread => spreadOf(counted.map(figure)) ?? assert.fail();
  const side = (name: "struck" | "others"): Spread | null =>
    spreadOf(counted.flatMap(({ lockedMs }) => lockedMs[name] ?? []));
  const sum = (name: "submitted" | "committed" | "aborted" | "unknown"): number =>
    counted.reduce((all, run) => all + run[name], 0);
  const { protocol, acceptors, journal, fault } = typical;
  return {
    protocol,
    acceptors,
    journal,
    fault,
    verdict: runs.some(({ verdict }) => verdict === "invalid") ? "invalid" : typical.verdict,
    counted: counted.length,
    submitted: sum("submitted"),
    committed: sum("committed"),
    aborted: sum("aborted"),
    unknown: sum("unknown"),
    lockedMs: spread(({ lockedMs }) => lockedMs.max),
    lockedAtStruckMs: side("struck"),
    lockedAtOthersMs: side("others"),
    outageMs: spreadOf(counted.flatMap(({ outageMs }) => outageMs ?? [])),
    latencyP50Ms: spread(({ latencyMs }) => latencyMs.p50),
    latencyP99Ms: spread(({ latencyMs }) => latencyMs.p99),
    latencyMaxMs: spread(({ latencyMs }) => latencyMs.max),
    runs,
    typical,
  };
}

/** Fewer runs have no range to speak of. */
export const FEWEST_RUNS = 3;

/**
 * By how much the best run of one protocol has to exceed the worst of another. The ranges of three equal runs are apart
 * once in ten times by chance, and a lock's end depends on where in a timer's period the fault has struck.
 */
const margins = {
  lockedMs: { factor: 1.1, ms: 1_000 },
  lockedAtOthersMs: { factor: 1.1, ms: 1_000 },
  latencyP50Ms: { factor: 1.1, ms: 20 },
} as const;

export type RankedFigure = keyof typeof margins;

export interface Advantage {
  readonly fault: ComparedFaultName;
  readonly figure: RankedFigure;
  readonly better: ComparedResult;
  readonly worse: ComparedResult;
}

/** @param ranAlone whether each protocol had the machine to itself, as replicas always have */
export function findingsOf(results: readonly ComparedResult[], ranAlone: boolean): Advantage[] {
  const ranked = results.filter(({ verdict, counted }) => verdict === "valid" && counted >= FEWEST_RUNS);
  return ranked.flatMap((better) => {
    const { fault, journal } = better;
    const figures: RankedFigure[] = fault === "none" ? ["latencyP50Ms"] : ["lockedMs", "lockedAtOthersMs"];
    const rivals = ranked.filter(
      (each) => each.fault === fault && (fault !== "none" || ranAlone || each.journal === journal),
    );
    return figures.flatMap((figure) =>
      rivals.filter((worse) => isBelow(better, worse, figure)).map((worse) => ({ fault, figure, better, worse })),
    );
  });
}

function isBelow(better: ComparedResult, worse: ComparedResult, figure: RankedFigure): boolean {
  const { factor, ms } = margins[figure];
  const one = better[figure];
  const other = worse[figure];
  if (one === null || other === null) return false;
  // On a cluster of its own a protocol may have met a shorter outage. That would also have ended the other's locks.
  const outageMs = better.outageMs?.median ?? 0;
  const headStartMs = Math.max(0, Math.min(other.min, worse.outageMs?.median ?? 0) - outageMs);
  return other.min - headStartMs > Math.max(one.max * factor, one.max + ms);
}
