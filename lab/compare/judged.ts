/** Judges the runs of one cluster by its databases and traces, and draws the transactions that people will ask about. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { protocols as machines } from "../../protocols/index.ts";
import { TraceFiles } from "../../runtime/server/index.ts";
import { countsOf, diagramElement, diagramOf, type TraceEvent } from "../../protocols/trace/index.ts";
import { eventsAbout, judgeTrace, withViolations } from "../index.ts";
import { BranchWatch, prepares } from "./branch-times.ts";
import { explained, medianCost, type CommitCost, type Costs, type CountedCommit } from "./costs.ts";
import { LockTimeWatch } from "./lock-times.ts";
import { shareOf } from "./message-shares.ts";
import type { ReportDrawing } from "./page.ts";
import { isConcerned, type ClusterPlan } from "./plan.ts";
import type { SampledLocks } from "./postgres/locks.ts";
import { compared, type ComparedRun, type SeenRun } from "./run.ts";
import { calmCommits, longestOfKind, shownOf } from "./shown.ts";

export interface JudgedRun extends ComparedRun {
  /** The median cost of the protocol's commits without a fault; null: there was none to count. */
  readonly perCommit: CommitCost | null;
  readonly costs: Costs | null;
}

/** How many rows a drawing has at most. */
const MOST_ROWS = 40;

export function judged(
  seen: readonly SeenRun[],
  traces: readonly string[],
  { journal, acceptors }: Pick<ClusterPlan, "journal" | "acceptors">,
  sampled: readonly SampledLocks[] = [],
): { readonly runs: readonly JudgedRun[]; readonly drawings: readonly Omit<ReportDrawing, "acceptors" | "journal">[] } {
  const trace = new TraceFiles(traces);
  const watch = new BranchWatch();
  const lockWatch = new LockTimeWatch();
  const judgement = judgeTrace(lockWatch.notedFrom(watch.notedFrom(trace)));
  const held = sampled.length === 0 ? lockWatch.locks : sampled.flatMap((each) => each.lockTimes(watch.branches));
  const evidence = { branches: watch.branches, locks: held, judgement };
  const runs = seen.map((run) =>
    compared(run, { ...evidence, isUnsafe: machines[run.protocol].unsafe !== null, isConcerned: isConcerned(run) }),
  );
  const byProtocol = Map.groupBy(runs, ({ protocol }) => protocol);
  const calm = new Map(Array.from(byProtocol, ([protocol, own]) => [protocol, calmCommits(own)]));
  const shown = longestOfKind(runs.flatMap((run) => shownOf(run, journal)));
  const events = eventsAbout(trace, new Set([...calm.values(), shown.map(({ transaction }) => transaction)].flat()));
  const counts = countedCommits(events, sampled.length > 0);
  const drawn = eventsAbout(events, new Set(shown.map(({ transaction }) => transaction)));
  const told = withViolations(drawn, judgement.violations);
  const drawings = shown.map(({ transaction, run: { protocol, fault, times, locks }, caption }) => {
    const ends = locks.flatMap((each) => (each.transaction === transaction ? [each.untilMs ?? times.endedMs] : []));
    // What follows the last branch's end are acknowledgements.
    const untilMs = fault === "none" || ends.length === 0 ? times.endedMs : Math.max(...ends);
    const diagram = diagramOf(told, { transaction, untilMs, mostRows: MOST_ROWS });
    return { protocol, fault, caption, svg: diagramElement(diagram) };
  });
  const withCosts = (run: ComparedRun): JudgedRun => {
    const commits = (calm.get(run.protocol) ?? []).flatMap((id) => counts.get(id) ?? []);
    return { ...run, perCommit: medianCost(commits), costs: explained(run.protocol, commits, acceptors) };
  };
  return { runs: runs.map(withCosts), drawings };
}

/** @param isOnServers whether the databases are servers, which force each vote themselves @returns by transaction */
function countedCommits(events: readonly TraceEvent[], isOnServers: boolean): Map<string, CountedCommit> {
  const allVotes = events.filter((event) => event.kind === "step").filter(prepares);
  const votesOf = Map.groupBy(allVotes, ({ transaction }) => transaction);
  const counted = new Map<string, CountedCommit>();
  for (const [id, { paperMessages, messageDelays, forcedWrites }] of countsOf(events, shareOf)) {
    const votes = votesOf.get(id) ?? [];
    const atServers = isOnServers ? votes : [];
    counted.set(id, {
      messages: paperMessages,
      messageDelays,
      forcedWrites: forcedWrites + atServers.length,
      votes: votes.length,
      forcedTwice: atServers.filter(({ records }) => records.some(({ forced }) => forced)).length,
    });
  }
  return counted;
}

/** Writes what the clients saw beside the traces, a line for each run, so that all figures can be computed again. */
export function writeHistory(directory: string, seen: readonly SeenRun[]): void {
  const lines = seen.map(({ protocol, fault, round = 1, times, isolated, answers }) => {
    const told = answers.map(({ answered: { outcome }, dueMs, tookMs }) => ({
      transaction: "transaction" in outcome ? outcome.transaction : null,
      outcome: outcome.kind,
      dueMs,
      tookMs,
    }));
    return `${JSON.stringify({ protocol, fault, round, times, struck: isolated, answers: told })}\n`;
  });
  writeFileSync(join(directory, "history.jsonl"), lines.join(""));
}
