/** The report of `nemcon bench --databases postgres` as tables, and as a page of the documentation. */

import { aligned, bullets, fenced, machineLines } from "../report/page.ts";
import { figureTable, median, ranged, type PrintedTable } from "../report/tables.ts";
import { transferWays, type PostgresReport } from "./run.ts";

export function postgresTables(report: PostgresReport): readonly PrintedTable[] {
  const groups = Map.groupBy(report.measurements, ({ way, concurrency }) => `${transferWays[way]}\0${concurrency}`);
  const rows = Array.from(groups, ([name, all]) => [
    ...name.split("\0"),
    ...ranged(all.map(({ perSecond }) => perSecond)),
    median(all, 1, ({ latencyMs }) => latencyMs.p50),
    median(all, 1, ({ latencyMs }) => latencyMs.p99),
    median(all, 2, ({ aborted, committed }) => (100 * aborted) / (aborted + committed)),
    median(all, 0, ({ machineCpuMs, committed }) => (1_000 * machineCpuMs) / committed),
  ]);
  const head = ["way", "under way", "tx/s", "min – max", "p50 ms", "p99 ms", "% aborted", "µs of CPU"];
  return [{ head, rows }, figureTable(report)];
}

/** @param command the command that repeats the run */
export function postgresPageOf(report: PostgresReport & { readonly nemcon: string }, command: string): string {
  const { measurements, figures, rounds, seconds, verdict } = report;
  const compared = measurements.reduce((sum, each) => sum + each.compared, 0);
  return `${[
    "# Benchmarks with PostgreSQL",
    `Each transaction updates a random row on each of two PostgreSQL servers, which force their writes. Medians of ${rounds} rounds of ${seconds} s.`,
    ...postgresTables(report).map(aligned),
    bullets([
      ...figures.map(({ name, meaning }) => `**${name}**: ${meaning}.`),
      "_two local commits_ go to both servers at the same time. _By hand_ is BEGIN, UPDATE and PREPARE TRANSACTION on one server after the other, then COMMIT PREPARED on each; it stores no decision, so a crash leaves branches in doubt for ever. Both use the driver `pg`, with kept plans and up to 32 connections to each server.",
      "_nemcon_ is a coordinator and two participants with default settings, under `2pc`. It answers when both servers have committed. [Convoys](../databases.md#convoys) begin past four transactions under way.",
      "CPU is that of the whole machine, for each transaction that committed.",
      `After each measurement the sums of both databases are compared with the answers: ${compared.toLocaleString("en-US")} in this run, and ${verdict === "valid" ? "all agree" : "**they do not agree**"}.`,
    ]),
    "This page is written by the benchmark itself. Run it on your machine:",
    fenced(command, "sh"),
    bullets(machineLines(report)),
  ].join("\n\n")}\n`;
}
