/** The contents of a report as tables, for the terminal and for the documentation. */

import { spreadOf } from "../../index.ts";
import type { MachineLimits, Measurement, StorageMeasurement } from "../measurement.ts";
import type { BenchReport } from "../run.ts";
import type { Figure } from "./figures.ts";

export interface PrintedTable {
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** Everything that a report contains. Tables without rows and texts that are null are left out. */
export interface Said {
  /** Rates and times of the library with default settings, which most readers look for. */
  readonly summary: PrintedTable;
  readonly rates: PrintedTable;
  readonly cpu: PrintedTable;
  readonly limits: PrintedTable;
  readonly figures: PrintedTable;
  readonly profile: PrintedTable;
  readonly functions: PrintedTable;
  readonly batches: string | null;
  readonly disturbed: string | null;
  /** Why some figures mean nothing: one line for each. */
  readonly invalid: readonly string[];
}

export function said(report: BenchReport): Said {
  return {
    summary: summaryTable(report),
    rates: rateTable(report),
    cpu: cpuTable(report),
    limits: limitTable(report),
    figures: figureTable({ figures: measuredFigures(report) }),
    profile: profileTable(report),
    functions: functionTable(report),
    batches: batching(report),
    disturbed: disturbance(report),
    invalid: invalidFigures(report),
  };
}

const NONE = "–";
const WRITES = "the writes of 2PC, without messages";
const ONE_ROUND = "The figures of one round are not reliable: they may be wrong by a factor of two.";
const BANKS = 3;
const PART_SHOWN = 0.01;
/** The share of all cores that other processes use on a quiet machine. */
const QUIET_PART = 0.05;
const US_PER_MS = 1_000;

export function figureTable({
  figures,
}: {
  readonly figures: readonly (Omit<Figure, "name"> & { readonly name: string })[];
}): PrintedTable {
  return {
    head: ["figure", "median", "min – max", "unit"],
    rows: figures.map(({ name, unit, spread, invalid }) => {
      const digits = unit === "ratio" ? 2 : 1;
      const [median = NONE, range = NONE] =
        spread === null
          ? []
          : [spread.median.toFixed(digits), `${spread.min.toFixed(digits)} – ${spread.max.toFixed(digits)}`];
      return [name, invalid === null ? median : `${median}, invalid`, range, unit];
    }),
  };
}

/** Without those whose parts were not run. */
export function measuredFigures({ figures }: BenchReport): Figure[] {
  return figures.filter(({ spread }) => spread !== null);
}

/** @returns why some figures mean nothing: one line for each */
function invalidFigures(report: BenchReport): string[] {
  return measuredFigures(report).flatMap(({ name, invalid }: Figure) =>
    invalid === null ? [] : [`${name}: ${invalid}`],
  );
}

/** Where each process spends its time: each folder and package with at least a hundredth of the time of any process. */
function profileTable({ profiles }: BenchReport): PrintedTable {
  const all = profiles.flatMap(({ parts }) => parts.filter(({ share }) => share >= PART_SHOWN));
  const most = (part: string): number =>
    Math.max(...all.filter((each) => each.part === part).map(({ share }) => share));
  const names = [...new Set(all.map(({ part }) => part))].toSorted((a, b) => most(b) - most(a));
  return {
    head: ["% of the busy time", ...profiles.map(({ process }) => (process === "load" ? "client" : process))],
    rows: names.map((name) => [
      name,
      ...profiles.map(({ parts }) => percent(parts.find(({ part }) => part === name)?.share ?? 0)),
    ]),
  };
}

/** The functions in which each process spends most time, without the functions that they call. */
function functionTable({ profiles }: BenchReport): PrintedTable {
  const shown = profiles.filter(({ process }) => !/^bank-[b-z]/.test(process));
  return {
    head: ["process", "% of the busy time", "function"],
    rows: shown.flatMap(({ process, functions }) =>
      functions.map(({ name, share }) => [process === "load" ? "client" : process, percent(share), name]),
    ),
  };
}

function percent(share: number): string {
  return (share * 100).toFixed(1);
}

function groups({ measurements }: BenchReport): [string, Measurement[]][] {
  return [...Map.groupBy(measurements, ({ name }) => name)];
}

function summaryTable({ measurements }: BenchReport): PrintedTable {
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
  return { head: ["protocol", "under way", "transactions a second", "p50 ms", "p99 ms"], rows };
}

function rateTable(report: BenchReport): PrintedTable {
  const rows = groups(report).map(([name, all]) => [
    name,
    ...ranged(all.map(({ perSecond }) => perSecond)),
    median(all, 2, ({ latencyMs }) => latencyMs.p50),
    median(all, 2, ({ latencyMs }) => latencyMs.p90),
    median(all, 2, ({ latencyMs }) => latencyMs.p99),
    median(all, 1, ({ latencyMs }) => latencyMs.max),
    median(all, 2, percentAborted),
    median(all, 2, ({ cores }) => cores?.used),
    median(all, 2, ({ cores }) => cores?.others),
  ]);
  const head = ["what", "tx/s", "min – max", "p50 ms", "p90 ms", "p99 ms", "max ms", "% aborted", "cores", "others"];
  const { storage } = report;
  if (storage.length === 0) return { head, rows };
  const rates = ranged(storage.map(({ perSecond }) => perSecond));
  return { head, rows: [...rows, padded(head, [WRITES, ...rates])] };
}

/** Microseconds of CPU time for each transaction, by process; medians. */
function cpuTable(report: BenchReport): PrintedTable {
  const rows = groups(report).map(([name, all]) => [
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

/** @returns a sentence that says why the figures are less reliable than they could be; null: they are not */
function disturbance({ machine, measurements, rounds }: BenchReport): string | null {
  const others = spreadOf(measurements.flatMap(({ cores }) => cores?.others ?? []))?.median ?? 0;
  if (others <= machine.cores * QUIET_PART) return rounds === 1 ? ONE_ROUND : null;
  return `Something else kept ${others.toFixed(2)} of ${machine.cores} cores busy meanwhile: rates and latencies are worse than those of a quiet machine, CPU a transaction somewhat.${rounds === 1 ? ` ${ONE_ROUND}` : ""}`;
}

/** @returns a sentence about the size of nemcon's batches; null: it was not measured */
function batching({ storage }: BenchReport): string | null {
  if (storage.length === 0) return null;
  const writes = ({ forcedWrites }: StorageMeasurement, name: string): number => forcedWrites[name] ?? 0;
  const coordinator = median(storage, 0, (each) => each.transactions / writes(each, "coordinator"));
  const participant = median(storage, 0, (each) => (2 * each.transactions) / (ofBanks(each.forcedWrites) / BANKS));
  return `Of 1,024 at a time, a forced write of the coordinator carried ${coordinator} decisions, and one of a participant ${participant} votes and commits.`;
}

/** The table has no rows if the limits were not measured. */
function limitTable({ limits }: BenchReport): PrintedTable {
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
      perSecond("empty unary gRPC calls, 128 at a time", ({ unaryPerSecond }) => unaryPerSecond),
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

/** The share of transactions in percent that did not commit, of all answers during the measurement. */
function percentAborted({ committed, aborted, unknown }: Measurement): number {
  const others = aborted + unknown;
  return (others / (committed + others)) * 100;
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

/** @returns the median, and the range */
export function ranged(values: readonly number[], unit = "", digits = 0): string[] {
  const spread = spreadOf(values);
  if (spread === null) return [NONE, NONE];
  const text = (value: number): string =>
    value.toLocaleString("en-US", { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return [`${text(spread.median)} ${unit}`.trim(), `${text(spread.min)} – ${text(spread.max)}`];
}

export function median<T>(all: readonly T[], digits: number, of: (each: T) => number | undefined): string {
  const spread = spreadOf(all.map(of).filter((value) => value !== undefined));
  return spread === null ? NONE : spread.median.toFixed(digits);
}
