/** The tables of the benchmark over SQLite. */

import { spreadOf } from "../../index.ts";
import type { BenchReport, ReportOutline } from "../report/report.ts";
import { abortedColumn, median, NONE, ranged, rateTable, type PrintedTable } from "../report/tables.ts";
import { lessons } from "./figures.ts";
import type { MachineLimits, SqliteResults, StorageMeasurement } from "./measurement.ts";

type Report = BenchReport<SqliteResults>;

const WRITES = "the writes of 2PC, without messages";
const BANKS = 3;
const BAR_CELLS = 48;
/** The share of all cores that other processes use on a quiet machine. */
const QUIET_PART = 0.05;
const US_PER_MS = 1_000;

export function sqliteOutline(report: Report): ReportOutline {
  return {
    title: "Benchmarks",
    about: `Each transaction updates a value of ${report.workload.valueBytes} bytes in each of three SQLite databases.`,
    summary: summaryTable(report),
    sections: [
      {
        title: "What a transaction costs",
        about: "µs of CPU a transaction, over all processes:",
        chart: bars(report),
        tables: [cpuTable(report)],
      },
      {
        title: "Throughput and latency",
        about:
          "`cores` is how many cores the measured processes kept busy, and `others` how many the rest of the machine did, which should be none. With random keys, two transactions in flight may want the same row; then one waits, or aborts as a `CONFLICT`.",
        tables: [throughputTable(report)],
        notes: batching(report),
      },
      { title: "What the machine can do", tables: [limitTable(report)] },
    ],
    lessons,
    warnings: disturbance(report),
  };
}

function summaryTable({ measurements }: Report): PrintedTable {
  const protocols = [
    ["2pc", "two-phase commit"],
    ["paxos-commit", "Paxos Commit"],
  ] as const;
  const plain = measurements
    .filter(({ way, keys }) => way === "library" && keys === "ascending")
    .toSorted((a, b) => a.concurrency - b.concurrency);
  const rows = protocols.flatMap(([protocol, name]) => {
    const own = plain.filter(({ system }) => system === protocol);
    return Array.from(
      Map.groupBy(own, ({ concurrency }) => concurrency),
      ([concurrency, all]) => [
        name,
        concurrency.toLocaleString("en-US"),
        ranged(all.map(({ perSecond }) => perSecond))[0] ?? NONE,
        median(all, 1, ({ latencyMs }) => latencyMs.p50),
        median(all, 1, ({ latencyMs }) => latencyMs.p99),
      ],
    );
  });
  return { head: ["protocol", "in flight", "transactions a second", "p50 ms", "p99 ms"], rows };
}

function throughputTable({ measurements, storage }: Report): PrintedTable {
  const { head, rows } = rateTable(measurements, { what: ({ name }) => name }, [
    ["max ms", 1, ({ latencyMs }) => latencyMs.max],
    abortedColumn,
    ["cores", 2, ({ cores }) => cores?.used],
    ["others", 2, ({ cores }) => cores?.others],
  ]);
  if (storage.length === 0) return { head, rows };
  const rates = ranged(storage.map(({ perSecond }) => perSecond));
  return { head, rows: [...rows, padded(head, [WRITES, ...rates])] };
}

/** Microseconds of CPU time for each transaction, by process; medians. */
function cpuTable(report: Report): PrintedTable {
  const rows = [...Map.groupBy(report.measurements, ({ name }) => name)].map(([name, all]) => [
    name,
    median(all, 1, ({ cpuMicros }) => cpuMicros?.total),
    median(all, 1, ({ cpuMicros }) => cpuMicros?.processes["client"]),
    median(all, 1, ({ cpuMicros }) => cpuMicros?.processes["coordinator"]),
    median(all, 1, ({ cpuMicros }) => (cpuMicros === null ? undefined : ofBanks(cpuMicros.processes))),
    median(all, 1, ({ cpuMicros }) => (cpuMicros === null ? undefined : ofAcceptors(cpuMicros.processes))),
  ]);
  const head = ["µs of CPU a transaction", "all", "client", "coordinator", "three participants", "three acceptors"];
  const { storage } = report;
  if (storage.length === 0) return { head, rows };
  const all = median(storage, 1, ({ cpuMicros }) => ofBanks(cpuMicros) + (cpuMicros["coordinator"] ?? 0));
  const coordinator = median(storage, 1, ({ cpuMicros }) => cpuMicros["coordinator"]);
  const banks = median(storage, 1, ({ cpuMicros }) => ofBanks(cpuMicros));
  return { head, rows: [...rows, padded(head, [WRITES, all, NONE, coordinator, banks])] };
}

/** @returns a sentence about other load on the machine, if there was any */
function disturbance({ machine, measurements }: Report): string[] {
  const others = spreadOf(measurements.flatMap(({ cores }) => cores?.others ?? []))?.median ?? 0;
  if (others <= machine.cores * QUIET_PART) return [];
  return [
    `Something else kept ${others.toFixed(2)} of ${machine.cores} cores busy meanwhile: rates and latencies are worse than those of a quiet machine, CPU a transaction somewhat.`,
  ];
}

/** @returns a sentence about the size of nemcon's batches, if it was measured */
function batching({ storage }: Report): string[] {
  if (storage.length === 0) return [];
  const writes = ({ forcedWrites }: StorageMeasurement, name: string): number => forcedWrites[name] ?? 0;
  const coordinator = median(storage, 0, (each) => each.transactions / writes(each, "coordinator"));
  const participant = median(storage, 0, (each) => (2 * each.transactions) / (ofBanks(each.forcedWrites) / BANKS));
  return [
    `With 1,024 in flight, a forced write of the coordinator carried ${coordinator} decisions, and one of a participant ${participant} votes and commits.`,
  ];
}

/** The table has no rows if the limits were not measured. */
function limitTable({ limits }: Report): PrintedTable {
  const head = ["this machine", "median", "min – max"];
  if (limits.length === 0) return { head, rows: [] };

  const micros = (what: string, of: (each: MachineLimits) => number): string[] => [
    what,
    ...ranged(
      limits.map((each) => of(each) * US_PER_MS),
      "µs",
    ),
  ];
  const perSecond = (what: string, of: (each: MachineLimits) => number): string[] => [
    what,
    ...ranged(limits.map(of), "/s"),
  ];
  const frames = Object.keys(limits[0]?.streamPerSecond ?? {});
  return {
    head,
    rows: [
      [
        "a step of an empty loop, CPU",
        ...ranged(
          limits.map(({ spinNs }) => spinNs),
          "ns",
          2,
        ),
      ],
      micros("a forced record at the end of a file, p50", ({ appendMs }) => appendMs),
      micros("the same over another record", ({ overwriteMs }) => overwriteMs),
      micros("a SQLite commit, its log growing, p50", ({ growingCommitMs }) => growingCommitMs),
      micros("a forced commit, log extended beforehand", ({ commitMs }) => commitMs),
      micros("a forced commit, three processes at once", ({ commitOfThreeMs }) => commitOfThreeMs),
      perSecond("empty unary gRPC calls, 128 in flight", ({ unaryPerSecond }) => unaryPerSecond),
      ...frames.map((messages) =>
        perSecond(
          `messages on a gRPC stream, ${messages} a frame`,
          ({ streamPerSecond }) => streamPerSecond[messages] ?? 0,
        ),
      ),
      [
        "packing and unpacking a message",
        ...ranged(
          limits.map(({ codecNs }) => codecNs),
          "ns",
        ),
      ],
    ],
  };
}

function bars(report: Report): string {
  // Measurements of one transaction at a time are left out: they are on another scale, since nothing is shared in a
  // batch.
  const many = report.measurements.filter(({ concurrency }) => concurrency > 1);
  const all = [...Map.groupBy(many, ({ name }) => name)].flatMap(([name, each]) => {
    const spread = spreadOf(each.flatMap(({ cpuMicros }) => cpuMicros?.total ?? []));
    return spread === null ? [] : [{ name, micros: spread.median }];
  });
  const most = Math.max(...all.map(({ micros }) => micros));
  const width = Math.max(...all.map(({ name }) => name.length));
  return all
    .map(({ name, micros }) => {
      const cells = Math.max(1, Math.round((micros / most) * BAR_CELLS));
      return `${name.padEnd(width)}  ${"█".repeat(cells)} ${micros.toFixed(1)}`;
    })
    .join("\n");
}

function ofBanks(processes: Readonly<Record<string, number>>): number {
  return sumOf(processes, "bank-") ?? 0;
}

/** @returns undefined if there are no acceptors */
function ofAcceptors(processes: Readonly<Record<string, number>>): number | undefined {
  return sumOf(processes, "acceptor-");
}

function sumOf(processes: Readonly<Record<string, number>>, prefix: string): number | undefined {
  const some = Object.entries(processes).filter(([name]) => name.startsWith(prefix));
  return some.length === 0 ? undefined : some.reduce((sum, [, value]) => sum + value, 0);
}

function padded(head: readonly string[], cells: readonly string[]): string[] {
  return head.map((_, column) => cells[column] ?? NONE);
}
