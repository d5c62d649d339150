/** The report of `nemcon bench --databases postgres` as tables, and in Markdown. */

import { aligned, bullets, fenced, machineLines } from "../report/page.ts";
import { figureTable, median, ranged, type PrintedTable } from "../report/tables.ts";
import type { PostgresReport } from "./run.ts";
import { transferWays } from "./ways.ts";

export function postgresTables(report: PostgresReport): readonly PrintedTable[] {
  const groups = Map.groupBy(
    report.measurements,
    ({ way, concurrency }) => `${transferWays[way].title}\0${concurrency}`,
  );
  const rows = Array.from(groups, ([name, all]) => [
    ...name.split("\0"),
    ...ranged(all.map(({ perSecond }) => perSecond)),
    median(all, 1, ({ latencyMs }) => latencyMs.p50),
    median(all, 1, ({ latencyMs }) => latencyMs.p99),
    median(all, 2, ({ aborted, committed }) => (100 * aborted) / (aborted + committed)),
    median(all, 0, ({ machineCpuMs, committed }) => (1_000 * machineCpuMs) / committed),
  ]);
  const head = ["way", "under way", "tx/s", "min – max", "p50 ms", "p99 ms", "% aborted", "µs of CPU"];
  return [...(rows.length === 0 ? [] : [{ head, rows }]), figureTable(report)];
}

/** @param command the command that repeats the run */
export function postgresPageOf(report: PostgresReport & { readonly nemcon: string }, command: string): string {
  const { measurements, sidecar, figures, rounds, seconds, verdict } = report;
  const compared = [...measurements, ...sidecar].reduce((sum, each) => sum + each.compared, 0);
  return `${[
    "# Benchmarks with PostgreSQL",
    `Each transaction updates a random row on each of two PostgreSQL servers, which force their writes. With services it is one HTTP call to each, which runs three statements. Medians of ${rounds} rounds of ${seconds} s.`,
    ...postgresTables(report).map(aligned),
    bullets([
      ...figures.map(({ name, meaning }) => `**${name}**: ${meaning}.`),
      "docs/reference/benchmarks.md explains each way.",
      `After each measurement the sums of both databases are compared with the answers: ${compared.toLocaleString("en-US")} in this run, and ${verdict === "valid" ? "all agree" : "**they do not agree**"}.`,
    ]),
    "This command wrote the report, and repeats the run:",
    fenced(command, "sh"),
    bullets(machineLines(report)),
  ].join("\n\n")}\n`;
}
