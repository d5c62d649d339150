/** The tables of `nemcon bench --replicas`. */

import type { ReportOutline } from "../report/report.ts";
import { ranged, rateTable, type PrintedTable } from "../report/tables.ts";
import type { LogSize } from "./log-size.ts";
import { watchedLogs, type LogGrowth, type WatchedLog } from "./log.ts";
import { coordinatorMicros, largest, type ReplicaResults } from "./figures.ts";

const MIB = 1024 * 1024;
const whole = (value: number): string => value.toLocaleString("en-US");
const inMiB = (bytes: number): string => (bytes / MIB).toFixed(1);

export function replicasOutline(results: ReplicaResults): ReportOutline {
  const rates = rateTable(
    results.measurements,
    {
      part: ({ part }) => part,
      journals: ({ journals }) => journals,
      coordinators: ({ coordinators }) => coordinators,
      work: ({ work }) => work,
    },
    [
      ["µs: coordinator", 0, coordinatorMicros],
      ["its store", 0, ({ cpuMicros }) => cpuMicros.store],
      ["a participant", 0, ({ cpuMicros }) => cpuMicros.participant],
      ["its database", 0, ({ cpuMicros }) => cpuMicros.database],
    ],
  );
  return {
    title: "Benchmarks of replicas",
    about:
      "Each transaction updates a row on each of two PostgreSQL servers, which force their writes and hold the shared journals.",
    sections: [
      { title: "Throughput and latency", tables: [rates] },
      { title: "Takeover", tables: [takeoverTable(results)] },
      { title: "Two processes of nemcon serve", tables: [serveTable(results)] },
      { title: "Many databases", tables: [manyTable(results)] },
      { title: "The log's size", tables: results.log === null ? [] : [logTable(results.log)] },
    ],
  };
}

function takeoverTable({ takeovers }: ReplicaResults): PrintedTable {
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

function serveTable({ serveTakeovers }: ReplicaResults): PrintedTable {
  return {
    head: ["killed process", "round", "ms: first commit", "all buyers", "orders: aborted", "unknown"],
    rows: serveTakeovers.map(({ victim, round, resumedMs, allResumedMs, answers }) => [
      victim,
      ...[round, resumedMs, allResumedMs, answers.aborted, answers.unknown].map((value) => whole(Math.round(value))),
    ]),
  };
}

function manyTable({ manyDatabases: many }: ReplicaResults): PrintedTable {
  const head = ["journals", "databases", "takeover ms", "min – max"];
  if (!many) return { head, rows: [] };
  const row = (age: string, timesMs: readonly number[]): string[] => [age, whole(many.databases), ...ranged(timesMs)];
  return {
    head,
    rows: [row("new", many.newTakeoversMs), row(`${inMiB(many.journalBytes)} MiB each`, many.agedTakeoversMs)],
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
