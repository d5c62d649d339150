/** The report of any benchmark: its JSON, and the contents that the terminal and the Markdown page show. */

import type { Profile } from "../processes/profile.ts";
import type { Figure, NamedCheck } from "./figures.ts";
import type { MachineFacts } from "./machine.ts";
import { figureTable, profileTables, type PrintedTable } from "./tables.ts";

export interface WorkloadOptions {
  readonly seed: number;
  /** Rows at each participant. */
  readonly records: number;
  /** The size of a row's value in SQLite. */
  readonly valueBytes: number;
}

export interface RunFacts {
  readonly startedAt: string;
  readonly elapsedSeconds: number;
  readonly machine: MachineFacts;
  readonly rounds: number;
  /** How long each measurement takes, without its warm-up. */
  readonly seconds: number;
  readonly workload: WorkloadOptions;
}

interface Findings extends RunFacts {
  /** `invalid`: an answer contradicts the databases. */
  readonly verdict: "valid" | "invalid";
  /** Why some measurements of the `rounds` are missing; null: the run is complete. */
  readonly cutShort?: string | null;
  readonly figures: readonly Figure[];
  /** The part that was profiled, and its profiles; null and empty without `--profile`. */
  readonly profiled: NamedCheck | null;
  readonly profiles: readonly Profile[];
}

export type BenchReport<Results> = Findings & Results;

/** A section whose tables have no rows is left out. The terminal shows only tables and notes. */
export interface ReportSection {
  readonly title: string;
  readonly about?: string;
  /** Preformatted text. */
  readonly chart?: string;
  readonly tables: readonly PrintedTable[];
  readonly notes?: readonly string[];
}

export interface ReportOutline {
  readonly title: string;
  /** What a transaction does. */
  readonly about: string;
  /** A clause that states the size of the data. Default: the rows of each table. */
  readonly data?: string;
  readonly summary?: PrintedTable;
  readonly sections: readonly ReportSection[];
  /** What a reader learns from a figure, by its name. */
  readonly lessons?: Readonly<Record<string, string>>;
  /** Why the figures are less reliable than they could be. */
  readonly warnings?: readonly string[];
}

/** What a benchmark contributes to the report. */
export interface Reporter<Results> {
  checks(results: Results): readonly NamedCheck[];
  figures(results: Results, facts: RunFacts): readonly Figure[];
  outline(report: BenchReport<Results>): ReportOutline;
}

export interface ReportContents extends ReportOutline {
  readonly facts: RunFacts;
  readonly warnings: readonly string[];
  readonly compared: number;
  readonly violations: readonly string[];
}

const ONE_ROUND = "The figures of one round are not reliable: they may be wrong by a factor of two.";

export function contentsOf<Results>(reporter: Reporter<Results>, report: BenchReport<Results>): ReportContents {
  const { profiled, profiles, rounds } = report;
  const { sections, lessons = {}, warnings = [], ...outline } = reporter.outline(report);
  const figures = report.figures.filter(({ spread }) => spread !== null);
  const checks = [...reporter.checks(report), ...(profiled === null ? [] : [profiled])];
  const common: ReportSection[] = [
    {
      title: "Figures",
      about:
        "Each figure is computed within a round, and the table has the median and the range of all rounds. So a figure may differ from the ratio of two medians above.",
      tables: [figureTable(figures)],
      notes: figures.map(({ name, meaning }) => `${name}: ${meaning}. ${lessons[name] ?? ""}`.trim()),
    },
    {
      title: "Where the time goes",
      about:
        "These are V8's samples of each main thread from start to end: self time, without idle time. `runtime/journal` is mostly SQLite's COMMIT, which waits for the disk.",
      tables: profileTables(profiles),
      notes: profiled === null ? [] : [`The profiles are of the part ${profiled.name}, in processes started for it.`],
    },
  ];
  return {
    ...outline,
    facts: report,
    sections: [...sections, ...common].filter(({ tables }) => tables.some(({ rows }) => rows.length > 0)),
    warnings: [
      ...(report.cutShort ? [report.cutShort] : []),
      ...warnings,
      ...(rounds === 1 ? [ONE_ROUND] : []),
      ...figures.flatMap(({ name, invalid }) => (invalid === null ? [] : `${name}: ${invalid}`)),
    ],
    compared: checks.reduce((sum, { compared }) => sum + compared, 0),
    violations: checks.flatMap(({ name, violations }) => violations.map((text) => `${name}: ${text}`)),
  };
}
