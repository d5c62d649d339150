/** The tables that every report has, and the cells from which benchmarks build their own. */

import { spreadOf, type Latency } from "../../index.ts";
import type { Profile } from "../processes/profile.ts";
import type { Figure } from "./figures.ts";

export interface PrintedTable {
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export const NONE = "–";
/** A profile shows the folders and packages with at least this share of the time of any process. */
const PART_SHOWN = 0.01;

export function figureTable(figures: readonly Figure[]): PrintedTable {
  return {
    head: ["figure", "median", "min – max", "unit", "goal", "reached"],
    rows: figures.map(({ name, unit, rounds, direction, target, reached }) => [
      name,
      ...ranged(rounds, "", unit === "ratio" ? 2 : 1),
      unit,
      target === null ? "none" : `${direction} ${target.toLocaleString("en-US")}`,
      target === null && reached ? "" : reached === null ? "invalid" : reached ? "yes" : "no",
    ]),
  };
}

/** A column's head, the digits of its cells, and the value of a measurement. A cell has the median over the rounds. */
export type MedianColumn<Row> = readonly [head: string, digits: number, of: (row: Row) => number | undefined];

interface Rate {
  readonly perSecond: number;
  readonly latencyMs: Latency;
}

/** A row for all measurements with the same labels: rate, percentiles and further columns. @param labels by their heads */
export function rateTable<Row extends Rate>(
  measurements: readonly Row[],
  labels: Readonly<Record<string, (row: Row) => string | number>>,
  further: readonly MedianColumn<Row>[],
): PrintedTable {
  const columns: MedianColumn<Row>[] = [
    ["p50 ms", 2, ({ latencyMs }) => latencyMs.p50],
    ["p90 ms", 2, ({ latencyMs }) => latencyMs.p90],
    ["p99 ms", 2, ({ latencyMs }) => latencyMs.p99],
    ...further,
  ];
  const labelers = Object.values(labels);
  const groups = Map.groupBy(measurements, (row) => labelers.map((of) => of(row)).join("\0"));
  return {
    head: [...Object.keys(labels), "tx/s", "min – max", ...columns.map(([head]) => head)],
    rows: Array.from(groups, ([name, all]) => [
      ...name.split("\0"),
      ...ranged(all.map(({ perSecond }) => perSecond)),
      ...columns.map(([, digits, of]) => median(all, digits, of)),
    ]),
  };
}

/** The share of the measured transactions that did not commit. */
export const abortedColumn: MedianColumn<Readonly<Record<"committed" | "aborted" | "unknown", number>>> = [
  "% aborted",
  2,
  ({ committed, aborted, unknown }) => (100 * (aborted + unknown)) / (committed + aborted + unknown),
];

/** Where each process spends its time: by folder or package, and by function. */
export function profileTables(profiles: readonly Profile[]): PrintedTable[] {
  const percent = (share: number): string => (share * 100).toFixed(1);
  const nameOf = ({ process }: Profile): string => (process === "load" ? "client" : process);
  const shown = profiles.flatMap(({ parts }) => parts.filter(({ share }) => share >= PART_SHOWN));
  const names = new Set(shown.toSorted((a, b) => b.share - a.share).map(({ part }) => part));
  const byPart = Array.from(names, (name) => [
    name,
    ...profiles.map(({ parts }) => percent(parts.find(({ part }) => part === name)?.share ?? 0)),
  ]);
  // The first bank or acceptor stands for the others.
  const byFunction = profiles
    .filter(({ process }) => !/^(bank|acceptor)-[^a1]/.test(process))
    .flatMap((each) => each.functions.map(({ name, share }) => [nameOf(each), percent(share), name]));
  return [
    { head: ["% of the busy time", ...profiles.map(nameOf)], rows: byPart },
    { head: ["process", "% of the busy time", "function"], rows: byFunction },
  ];
}

/** @returns the median, and the range */
export function ranged(values: readonly number[], unit = "", digits = 0): string[] {
  const spread = spreadOf(values);
  if (spread === null) return [NONE, NONE];
  const text = (value: number): string =>
    value.toLocaleString("en-US", { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return [`${text(spread.median)} ${unit}`.trim(), `${text(spread.min)} – ${text(spread.max)}`];
}

export function median<T>(all: readonly T[], digits: number, of: (each: T) => number | undefined): string {
  const spread = spreadOf(all.map((each) => of(each) ?? Number.NaN).filter(Number.isFinite));
  return spread === null ? NONE : spread.median.toFixed(digits);
}
