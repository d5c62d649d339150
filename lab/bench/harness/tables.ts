/** The tables and notes of a report, for the terminal and for Markdown. */

import { spreadOf } from "../../index.ts";
import type { Profile } from "../processes/profile.ts";
import { worstFirst } from "./figures.ts";
import type { BenchMeasurement } from "./measure.ts";
import type { BenchReport } from "./run.ts";

export interface PrintedTable {
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** A profile shows the folders and packages with at least this share of a process's time. */
const SHARE_SHOWN = 0.02;

/** @returns the median, and the range */
export function ranged(values: readonly number[], digits: number): [median: string, range: string] {
  const spread = spreadOf(values.filter(Number.isFinite));
  if (spread === null) return ["–", "–"];
  const text = (value: number): string =>
    value.toLocaleString("en-US", { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return [text(spread.median), `${text(spread.min)} – ${text(spread.max)}`];
}

export function tablesOf({ figures, measurements, profiles }: BenchReport): PrintedTable[] {
  const worst = worstFirst(figures);
  const ofFigures = worst.map(({ name, rounds, direction, target, reached, meaning }) => [
    name,
    ...ranged(rounds, 2),
    reached === null ? "invalid" : target === null ? "" : `${direction} ${target}: ${reached ? "yes" : "no"}`,
    meaning,
  ]);
  const inOrder = worst.flatMap(({ name }) => measurements.filter((row) => row.case === name));
  return [
    { head: ["figure, worst first", "median", "min – max", "target", "what"], rows: ofFigures },
    measurementTable(inOrder),
    { head: ["process", "% of its busy time", "folder, package or function"], rows: profiles.flatMap(profileRows) },
  ].filter(({ rows }) => rows.length > 0);
}

export function measurementTable(measurements: readonly BenchMeasurement[]): PrintedTable {
  const groups = Map.groupBy(measurements, (row) => `${row.case}, ${row.way}`);
  const rows = Array.from(groups, ([label, all]) => {
    const median = (digits: number, of: (row: BenchMeasurement) => number): string => ranged(all.map(of), digits)[0];
    const cpu = Object.keys(all[0]?.cpuMsPerCommit ?? {}).map(
      (name) => `${name} ${median(2, ({ cpuMsPerCommit }) => cpuMsPerCommit[name] ?? Number.NaN)}`,
    );
    const rates = all.map(({ perSecond }) => perSecond);
    return [
      label,
      ...ranged(rates, 0),
      median(1, ({ latencyMs }) => latencyMs.p50),
      median(1, ({ latencyMs }) => latencyMs.p99),
      median(1, ({ committed, aborted, unknown }) => (100 * (aborted + unknown)) / (committed + aborted + unknown)),
      cpu.join(", "),
    ];
  });
  return { head: ["case, way", "tx/s", "min – max", "p50 ms", "p99 ms", "% aborted", "ms of CPU a commit"], rows };
}

function profileRows({ process, parts, functions }: Profile): string[][] {
  const folders = parts.filter(({ share }) => share >= SHARE_SHOWN).map(({ part, share }) => ({ name: part, share }));
  return [...folders, ...functions].map(({ name, share }) => [process, (100 * share).toFixed(1), name]);
}

export function notesOf({ cutShort, rounds, skipped, figures, measurements }: BenchReport): string[] {
  const failed = measurements.flatMap((row) =>
    Object.entries(row.reasons).map(
      ([reason, count]) => `Not committed in ${row.case}, ${row.way}: ${count} ${reason}.`,
    ),
  );
  return [
    ...(cutShort === null ? [] : [cutShort]),
    ...(rounds === 1 ? ["The figures of one round are not reliable: they may be wrong by a factor of two."] : []),
    ...Array.from(
      Map.groupBy(skipped, ({ install }) => install),
      ([install, all]) => `Skipped ${all.map(({ name }) => name).join(", ")}: ${install}.`,
    ),
    ...figures.flatMap(({ name, invalid }) => (invalid === null ? [] : `${name}: ${invalid}.`)),
    ...failed,
  ];
}

export function markdownOf({ head, rows }: PrintedTable): string {
  return [head, head.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");
}
