/** Writes the report as a page of the documentation. */

import { spreadOf } from "../../index.ts";
import type { BenchReport } from "../run.ts";
import type { Figure, FigureName } from "./figures.ts";
import { measuredFigures, said, type PrintedTable } from "./tables.ts";

const BAR_CELLS = 48;
const GIB = 1024 ** 3;

/** What a reader learns from each figure. */
const lessons: Readonly<Record<FigureName, string>> = {
  atomicity: "How much of the work would be there without atomicity: 1 would mean that it is free.",
  storage:
    "How near 2PC comes to what its own forced writes allow: 1 would mean that messages and machines cost no time.",
  paxos: "What it costs to go on without the coordinator.",
  latency:
    "A commit waits for two forced writes, one after the other; 1 would mean that it waits for nothing else but messages.",
  "cpu-ascending": "What a transaction costs. On two cores that are full, two million divided by this is the rate.",
  "cpu-random": "How much random keys add to the cost of ascending ones.",
  p99: "How long the slowest transactions take under full load.",
  fresh: "What a service with few transactions pays for code that is not compiled yet.",
  key: "What it costs to do a request once, however often it is sent.",
  message: "What it costs to tell others of a transaction, exactly if it commits.",
  overload: "How much is still committed when far more is asked for: 1 would mean that refusing costs nothing.",
  unary: "What the library's one stream is worth against a call for each transaction.",
};

/** @param command the command that repeats the run */
export function pageOf(report: BenchReport & { readonly nemcon: string }, command: string): string {
  const { machine, measurements, workload, seconds, limits, profiles } = report;
  const compared = measurements.reduce((sum, each) => sum + each.compared, 0);
  const wrong = measurements.flatMap(({ name, violations }) => violations.map((text) => `${name}: ${text}`));
  const tables = said(report);
  const { invalid, disturbed, batches } = tables;
  return `${[
    "# Benchmarks",
    ...(tables.summary.rows.length === 0
      ? []
      : [
          `Each transaction updates a row in each of three SQLite databases. All servers and the client share ${machine.cores} cores.`,
          aligned(tables.summary),
        ]),
    "This page is written by the benchmark itself. It is what one machine did on one day; run it on yours:",
    fenced(command, "sh"),
    bullets(machineLines(report)),
    ...(disturbed === null ? [] : [disturbed]),
    "## Figures",
    "Each is computed within a round, from what was measured seconds apart; then the median, the smallest and the largest of all rounds. So a figure may differ from the ratio of two medians below. A goal after _then_ is the next one, once the first is reached.",
    aligned(tables.figures),
    ...(invalid.length === 0 ? [] : ["Figures that say nothing, and why:", bullets(invalid)]),
    bullets(measuredFigures(report).map(explained)),
    "## What a transaction costs",
    "µs of CPU a transaction, over all processes:",
    fenced(bars(report), "text"),
    aligned(tables.cpu),
    "## Throughput and latency",
    "Medians over the rounds; `cores` is what all processes of the measurement kept busy, `others` what the rest of the machine did meanwhile, which should be nothing. Of random keys two transactions under way may want the same one; then one of them waits, or aborts as a `CONFLICT`.",
    aligned(tables.rates),
    ...(batches === null ? [] : [batches]),
    ...(limits.length === 0 ? [] : ["## What the machine can do", aligned(tables.limits)]),
    ...(profiles.length === 0
      ? []
      : [
          "## Where the time goes",
          "V8's samples of the main threads of _2PC, library, 1,024_, in processes that were started for it: own time, idle time left out, from start to end. `runtime/journal` is mostly SQLite's COMMIT, and that mostly waits for the disk.",
          aligned(tables.profile),
          aligned(tables.functions),
        ]),
    "## How it is measured",
    bullets([
      `A transaction is one \`UPDATE\` of one row by its key at each of three participants, of ${workload.records.toLocaleString("en-US")} rows each, with a value of ${workload.valueBytes} bytes. Ascending keys go through the table in order; random ones are drawn, seed ${workload.seed}.`,
      "Every server is a process with the default configuration, and with the flags of Node that docs/operations.md recommends. The client is a process too, and keeps so many transactions under way as the line says: an answer starts the next. All of them share this machine.",
      "_Paxos Commit_ has a coordinator, three participants and three acceptors of its own. With F = 1 an acceptor may be gone for good, and so may the coordinator: two acceptors force every vote, and the coordinator forces nothing.",
      "_library_ is `submit` of the client library; _stubs_ the same stream over the generated stubs; _unary calls_ one gRPC call a transaction.",
      "_fan-out_ sends the same statements straight to three servers that know nothing of each other. They run what has arrived in one SQLite transaction with one forced write, under the same pragmas, and speak the packed frames of peer links. There is no journal, no vote, no lock, no decision.",
      "_the writes of 2PC, without messages_ does again, in four processes, what the journals show that the product did in that measurement: as many forced transactions, rows of the same sizes, the same number of updates.",
      "_2PC without guards_ has participants with `outsideWrites: detected`.",
      "_2PC, traced_ has servers that send the spans of each transaction to a collector on this machine, which throws them away. To trace one transaction of a hundred costs a hundredth of what that adds.",
      "_2PC with TLS_ has certificates by `nemcon certificates` for servers and client, and TLS on all connections.",
      "_2PC in fresh processes_ starts servers and a client in each round, and measures their first 1,000 transactions without a warm-up. The start itself is not counted.",
      "_2PC never forced_ is the product with `synchronous = OFF`, which no configuration can ask for.",
      `A measurement lasts ${seconds} s after a warm-up of the same length, which is thrown away, and so is a whole round before the first, with up to 100,000 transactions for each line with 1,024 under way. Everything is measured once a round.`,
      "_2PC, library, 1,024_ and the four lines that figures compare with it take turns of 0.4 s, each on servers of its own, so that a slow second of the machine meets all of them. So do _2PC, library, 1_ and _2PC never forced_. The client is one process for all lines.",
      "_a step of an empty loop_ says how fast a core is: on a machine that is shared below the operating system it moves, and every figure of CPU with it.",
      "CPU is user and system time of each process, as the kernel accounts it, between the edges of the measurement.",
      `After each measurement, when no branch is open any more, every answer is compared with the databases: ${compared.toLocaleString("en-US")} in this run${wrong.length === 0 ? ", and all agree" : ""}. A run with an answer that does not agree is invalid and counts for nothing.`,
    ]),
    ...(wrong.length === 0 ? [] : ["**Invalid:**", bullets(wrong)]),
  ].join("\n\n")}\n`;
}

/** When and where a report was measured. */
export function machineLines({
  nemcon,
  startedAt,
  elapsedSeconds,
  machine,
}: Pick<BenchReport, "startedAt" | "elapsedSeconds" | "machine"> & { readonly nemcon: string }): string[] {
  return [
    `nemcon ${nemcon}, ${startedAt.slice(0, 10)}, ${Math.round(elapsedSeconds)} s`,
    `${machine.cpu}, ${machine.cores} cores, ${(machine.memoryBytes / GIB).toFixed(0)} GiB, ${machine.system}`,
    `data on ${machine.fileSystem ?? "a file system that the system does not name"}`,
    `Node ${machine.node}, SQLite ${machine.sqlite}, grpc-js ${machine.grpc}`,
  ];
}

function explained({ name, meaning }: Figure): string {
  return `**${name}**: ${meaning}. ${lessons[name]}`;
}

function bars(report: BenchReport): string {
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

export function bullets(lines: readonly string[]): string {
  return lines.map((line) => `- ${line}`).join("\n");
}

export function fenced(text: string, language: string): string {
  return `\`\`\`${language}\n${text}\n\`\`\``;
}

export function aligned({ head, rows }: PrintedTable): string {
  const widths = head.map((_, column) => Math.max(3, ...[head, ...rows].map((row) => (row[column] ?? "").length)));
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(" | ")} |`;
  return [line(head), line(widths.map((width) => "-".repeat(width))), ...rows.map(line)].join("\n");
}
