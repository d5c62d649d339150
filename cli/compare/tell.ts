/** What `nemcon compare` prints for people. */

import { comparedFaults } from "../../lab/compare/faults.ts";
import {
  abortsText,
  durationText,
  conclusions,
  findingsOf,
  isSplit,
  labelOf,
  resultsOf,
  spreadText,
  totalsTable,
  type TotalCosts,
  type Circumstances,
  type ComparedResult,
  type ComparedRun,
  type RunVerdict,
  type DistanceRun,
  type Contender,
} from "../../lab/compare/index.ts";
import { limits } from "../../runtime/base/values/index.ts";
import type { Json } from "../../runtime/api/index.ts";
import { table, type Output } from "../output.ts";

interface Judged {
  readonly runs: readonly ComparedRun[];
  /** Why it ended before all faults had been tried; null: it is complete. */
  readonly cutShort: string | null;
}

/** A protocol that is known to lose atomicity may do so; it says nothing about the others. */
export function verdictOf({ runs, cutShort }: Judged): RunVerdict {
  const safe = runs.filter(({ expected }) => expected === "valid");
  if (safe.some(({ verdict }) => verdict === "invalid")) return "invalid";
  return cutShort !== null || safe.some(({ verdict }) => verdict === "unknown") ? "unknown" : "valid";
}

const verdicts: Readonly<Record<RunVerdict, string>> = { valid: "agree", invalid: "disagree", unknown: "no verdict" };

type Run = ComparedRun & Contender;

/** @param workload the one that the user chose; null: the usual one */
export function comparisonText(
  runs: readonly Run[],
  situation: Circumstances,
  output: Output,
  workload: string | null,
): string {
  const parts = [...Map.groupBy(resultsOf(runs), ({ fault }) => fault)].map(([fault, all]) => {
    const { title, what } = comparedFaults[fault];
    const sides = all.some(({ lockedAtStruckMs }) => lockedAtStruckMs !== null)
      ? ["struck participant", "the others"]
      : [];
    const outage = all.some(({ outageMs }) => outageMs !== null) ? ["outage"] : [];
    const head = [
      "protocol",
      "databases",
      "committed",
      "aborted",
      "unknown",
      "p50",
      "p99",
      "rows locked for",
      ...sides,
      ...outage,
    ];
    const rows = all.map((result) => rowOf(result, workload));
    return [`${output.style("bold", title)}: ${what}`, table(head, rows), ...all.flatMap(remarksOn)].join("\n");
  });
  const first = situation.map(([name, value]) => `${name}: ${value}`);
  return [first.join("\n"), ...parts, conclusions(runs, workload).join("\n")].join("\n\n");
}

function rowOf(result: ComparedResult, workload: string | null): string[] {
  const { verdict, runs, committed, aborted, unknown, lockedMs, lockedAtStruckMs, lockedAtOthersMs } = result;
  const isOfWorkload = verdict === "invalid" && !runs.some((run) => isSplit(run, workload));
  return [
    labelOf(result),
    isOfWorkload ? "a condition fails" : verdicts[verdict],
    ...[committed, aborted, unknown].map(String),
    ...[result.latencyP50Ms, result.latencyP99Ms].map(({ median }) => durationText(median)),
    ...[lockedMs, lockedAtStruckMs, lockedAtOthersMs].flatMap((spread) => (spread === null ? [] : spreadText(spread))),
    ...(result.outageMs === null ? [] : [durationText(result.outageMs.median)]),
  ];
}

function remarksOn(result: ComparedResult): string[] {
  const { runs } = result;
  const aborts = abortsText(...runs);
  const reasons = runs.flatMap(({ why, round }) =>
    why === "" ? [] : `${runs.length > 1 ? `, run ${round}` : ""}: ${why}`,
  );
  return [...(aborts === "" ? [] : [`, aborted: ${aborts}`]), ...reasons].map((text) => `  ${labelOf(result)}${text}`);
}

/** The figures for programs. @param ranAlone whether each protocol had a cluster of its own */
export function figuresJson(runs: readonly Run[], ranAlone: boolean): Readonly<Record<string, Json>> {
  const results = resultsOf(runs);
  const figures = {
    runs: runs.map(({ times: _times, answers: _answers, locks: _locks, ...run }) => ({
      ...run,
      throughput: Math.round(run.throughput * 10) / 10,
    })),
    results: results.map(({ runs: _runs, typical: _typical, ...result }) => result),
    findings: findingsOf(results, ranAlone).map((each) => ({
      ...each,
      better: labelOf(each.better),
      worse: labelOf(each.worse),
    })),
  };
  return figures as unknown as Record<string, Json>;
}

export function distanceTable(runs: readonly DistanceRun[]): string {
  const rows = runs.map(({ regions, protocol, commitMs, regionLossMs }, index) => [
    runs[index - 1]?.regions === regions ? "" : regions,
    protocol,
    durationText(commitMs.p50),
    durationText(commitMs.max),
    regionLossMs === null ? "until the region is back" : durationText(regionLossMs),
  ]);
  const found = table(
    ["regions", "protocol", "commit time, p50", "max", "in doubt if the coordinator's region is lost"],
    rows,
  );
  const branches = Math.max(...runs.map(({ participants }) => participants));
  const accepted = limits.participantsPerTransaction;
  if (branches <= accepted) return found;
  return `${found}\n\nEach transaction had ${branches} branches, one in each region. Coordinators accept ${accepted}, unless \`limits.participants\` is higher.`;
}

export function totalsText(totals: readonly TotalCosts[]): string {
  const { caption, head, rows, notes } = totalsTable(totals);
  return [caption, table(head, rows), notes.join("\n")].join("\n\n").trimEnd();
}

export function totalsJson(totals: readonly TotalCosts[]): Json {
  return totals.map((each) => ({ ...each, measures: each.measures.map((measure) => ({ ...measure })) }));
}
