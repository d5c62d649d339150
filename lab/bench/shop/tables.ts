/** The tables of `nemcon bench --shop`. */

import type { ReportOutline } from "../report/report.ts";
import { abortedColumn, median, ranged, rateTable, type PrintedTable } from "../report/tables.ts";
import { rateRatios, type ShopResults } from "./figures.ts";
import { PROCESS_KINDS, type ShopMeasurement } from "./measurement.ts";
import { situations } from "./situations.ts";

type Rows = ShopResults["measurements"];

export function shopOutline({ measurements, overloadSeconds }: ShopResults): ReportOutline {
  const rates = rateTable(measurements, { situation: labelOf }, [
    abortedColumn,
    ["reruns a commit", 2, ({ rerunsPerCommit }) => rerunsPerCommit],
    ["plain p99 ms", 0, ({ plainP99Ms }) => plainP99Ms],
  ]);
  const [ofShortTimeout] = ranged(rateRatios(measurements, "transfers", "manual-50ms"), "", 2);
  return {
    title: "Benchmarks of a shop",
    about:
      "Each order runs three statements in each of two services, which have a PostgreSQL server and a pool of 10 connections each.",
    sections: [
      { title: "Throughput and latency", tables: [rates], notes: failureNotes(measurements) },
      { title: "What a commit costs", tables: [cpuTable(measurements)] },
      {
        title: "Memory under overload",
        tables: [memoryTable(measurements)],
        notes: [`Each overload lasted ${overloadSeconds} s.`],
      },
    ],
    lessons: { "shop-transfers": `Against a lock timeout of 50 ms in place of 1 s, the ratio is ${ofShortTimeout}.` },
  };
}

function labelOf({ situation, way, load }: ShopMeasurement): string {
  if (situations[situation].kind !== "overload") return `${situation}, ${way}`;
  return `${situation}, ${load === undefined ? "capacity" : `${load}×`}`;
}

function cpuTable(rows: Rows): PrintedTable {
  return {
    head: ["ms of CPU a commit", ...PROCESS_KINDS],
    rows: Array.from(Map.groupBy(rows, labelOf), ([label, all]) => [
      label,
      ...PROCESS_KINDS.map((kind) => median(all, 1, ({ cpuMsPerCommit }) => cpuMsPerCommit[kind])),
    ]),
  };
}

function memoryTable(rows: Rows): PrintedTable {
  const trends = rows.flatMap((row) => (row.memory ?? []).map((trend) => ({ ...trend, label: labelOf(row) })));
  const processes = [...new Set(trends.map(({ process }) => process))];
  const cell = (all: typeof trends): string =>
    `${median(all, 0, ({ earlyMiB }) => earlyMiB)} → ${median(all, 0, ({ lateMiB }) => lateMiB)}`;
  const groups = Map.groupBy(trends, ({ label }) => label);
  return {
    head: ["MiB, early → late", ...processes],
    rows: Array.from(groups, ([label, all]) => [
      label,
      ...processes.map((name) => cell(all.filter(({ process }) => process === name))),
    ]),
  };
}

function failureNotes(rows: Rows): string[] {
  return [...Map.groupBy(rows, labelOf)].flatMap(([label, all]) => {
    const reasons = new Set(all.flatMap((row) => Object.keys(row.reasons)));
    const counts = Array.from(
      reasons,
      (reason) => `${all.reduce((sum, row) => sum + (row.reasons[reason] ?? 0), 0)} ${reason}`,
    );
    return counts.length === 0 ? [] : `Not committed in ${label}: ${counts.join(", ")}.`;
  });
}
