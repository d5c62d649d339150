/** What `nemcon compare` prints for people. */

import { SHARED_2PC } from "../../lab/compare/contenders.ts";
import { comparedFaults } from "../../lab/compare/faults.ts";
import {
  abortsText,
  durationText,
  isSplit,
  type ComparedRun,
  type RunVerdict,
  type DistanceRun,
  type Contender,
} from "../../lab/compare/index.ts";
import { limits } from "../../runtime/values/index.ts";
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

/** @param workload the one that the user chose; null: the usual one */
export function tableOf(
  runs: readonly (ComparedRun & Contender)[],
  output: Output,
  workload: string | null = null,
): string {
  const parts = [...Map.groupBy(runs, ({ fault }) => fault)].map(([fault, all]) => {
    const { title, what } = comparedFaults[fault];
    const rows = all.map((run) => [
      labelOf(run),
      run.verdict === "invalid" && !isSplit(run, workload) ? "a condition fails" : verdicts[run.verdict],
      String(run.committed),
      String(run.aborted),
      String(run.unknown),
      durationText(run.latencyMs.p50),
      durationText(run.latencyMs.p99),
      durationText(run.inDoubtMs.max),
    ]);
    const head = ["protocol", "databases", "committed", "aborted", "unknown", "p50", "p99", "rows locked for"];
    const why = all.filter((run) => run.why !== "").map((run) => `  ${labelOf(run)}: ${run.why}`);
    const aborts = all.flatMap((run) => {
      const text = abortsText(run);
      return text === "" ? [] : [`  ${labelOf(run)}, aborted: ${text}`];
    });
    return [`${output.style("bold", title)}: ${what}`, table(head, rows), ...aborts, ...why].join("\n");
  });
  return parts.join("\n\n");
}

function labelOf({ protocol, acceptors, journal }: Contender): string {
  if (journal === "shared") return SHARED_2PC;
  return acceptors === null ? protocol : `${protocol}, ${acceptors} acceptor${acceptors === 1 ? "" : "s"}`;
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
