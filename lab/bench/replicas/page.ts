/** The report of `nemcon bench --replicas` as tables, and in Markdown. */

import { aligned, bullets, fenced, machineLines } from "../report/page.ts";
import { figureTable, median, ranged, type PrintedTable } from "../report/tables.ts";
import type { LogSize } from "./log-size.ts";
import { watchedLogs, type LogGrowth, type WatchedLog } from "./log.ts";
import { checksOf, coordinatorMicros, largest, type ReplicasReport } from "./report.ts";

const MIB = 1024 * 1024;
const whole = (value: number): string => value.toLocaleString("en-US");
const inMiB = (bytes: number): string => (bytes / MIB).toFixed(1);

/** Without those of parts that were not run. */
export function replicasTables(report: ReplicasReport): readonly PrintedTable[] {
  const tables = [rateTable(report), takeoverTable(report), ...(report.log === null ? [] : [logTable(report.log)])];
  return [...tables, goalTable(report)].filter(({ rows }) => rows.length > 0);
}

function rateTable({ measurements }: ReplicasReport): PrintedTable {
  const groups = Map.groupBy(measurements, (each) => [each.part, each.journals, each.coordinators, each.work].join());
  const rows = Array.from(groups, ([name, all]) => [
    ...name.split(","),
    ...ranged(all.map(({ perSecond }) => perSecond)),
    median(all, 1, ({ latencyMs }) => latencyMs.p50),
    median(all, 1, ({ latencyMs }) => latencyMs.p99),
    median(all, 0, coordinatorMicros),
    ...(["store", "participant", "database"] as const).map((user) => median(all, 0, (each) => each.cpuMicros[user])),
  ]);
  const cpu = ["µs: coordinator", "its store", "a participant", "its database"];
  return { head: ["part", "journals", "coordinators", "work", "tx/s", "min – max", "p50 ms", "p99 ms", ...cpu], rows };
}

function takeoverTable({ takeovers }: ReplicasReport): PrintedTable {
  return {
    head: ["takeover", "keys", "journal MiB", "log MiB", "log read in ms", "ms: claimed", "active", "answered", "CPU"],
    rows: takeovers.map(({ round, keys, size, followingMs, claimedMs, activeMs, answeredMs, cpuMs }) => [
      String(round),
      whole(keys),
      inMiB(size.journalBytes),
      inMiB(size.liveBytes),
      ...[followingMs, claimedMs, activeMs, answeredMs, cpuMs].map((timeMs) => whole(Math.round(timeMs))),
    ]),
  };
}

/** The largest sizes up to each quarter of the run: a log grows and is cut, so a single look says little. */
function logTable(log: LogGrowth): PrintedTable {
  const ends = new Set([1, 2, 3, 4].map((quarter) => Math.ceil((log.samples.length * quarter) / 4)));
  const rows = (Object.keys(watchedLogs) as WatchedLog[]).flatMap((name) =>
    Array.from(ends, (end) => {
      const samples = log.samples.slice(0, end);
      const most = (key: keyof LogSize) => largest({ ...log, samples }, name, (size) => size[key]);
      return [
        watchedLogs[name],
        whole(samples.at(-1)?.transactions ?? 0),
        whole(most("appendedRows")),
        whole(most("liveRows")),
        ...[most("liveBytes"), most("journalBytes"), most("diskBytes")].map(inMiB),
      ];
    }),
  );
  const sizes = ["most live rows", "live MiB", "journal MiB", "on disk MiB"];
  return { head: ["log of", "transactions", "rows appended", ...sizes], rows };
}

function goalTable(report: ReplicasReport): PrintedTable {
  const { head, rows } = figureTable(report);
  return {
    head: [...head, "goal", "reached"],
    rows: report.figures.map(({ direction, target, reached, invalid }, at) => [
      ...(rows[at] ?? []),
      `${direction} ${whole(target)}`,
      invalid ?? (reached === true ? "yes" : "no"),
    ]),
  };
}

/** @param command the command that repeats the run */
export function replicasPageOf(report: ReplicasReport & { readonly nemcon: string }, command: string): string {
  const { figures, rounds, seconds, verdict } = report;
  const compared = checksOf(report).reduce((sum, each) => sum + each.compared, 0);
  return `${[
    "# Benchmarks of replicas",
    `Each transaction updates a row on each of two PostgreSQL servers, which force their writes and hold the shared journals. Rates and CPU are medians of ${rounds} rounds of ${seconds} s.`,
    ...replicasTables(report).map(aligned),
    bullets([
      ...figures.map(({ name, meaning }) => `**${name}**: ${meaning}.`),
      "docs/reference/benchmarks.md explains each part.",
      `The answers are compared with the sums of both databases, and with the stored keys: ${whole(compared)} in this run, and ${verdict === "valid" ? "all agree" : "**they do not agree**"}.`,
    ]),
    "This command wrote the report, and repeats the run:",
    fenced(command, "sh"),
    bullets(machineLines(report)),
  ].join("\n\n")}\n`;
}
