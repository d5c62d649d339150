/** `nemcon bench`: measures each case beside its baseline, and prints the worst ratios first. */

import { accessSync, constants, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { InvalidArgumentError, Option, type Command } from "commander";
import type * as Bench from "../../lab/bench/index.ts";
import { exit, usage } from "../../runtime/base/errors/index.ts";
import { version } from "../../runtime/host/process/index.ts";
import type { Json } from "../../runtime/api/index.ts";
import { between, count, positive } from "../arguments.ts";
import { table } from "../output.ts";
import { withExamples, type Shell } from "../shell.ts";

interface Options {
  readonly only?: string;
  readonly list?: true;
  readonly shop?: true;
  readonly production?: true;
  readonly tpcc?: true;
  readonly rounds: number;
  readonly seconds?: number;
  readonly rows: number;
  readonly seed: number;
  readonly directory?: string;
  readonly write?: string;
  readonly quick?: true;
  readonly profile?: true;
}

type Lab = typeof Bench;

const QUICK_SECONDS = 0.4;
const LONGEST_SECONDS = 600;
/** An order of ten times the usual size needs ten rows. */
const ROWS = { fewest: 10, usual: 10_000, most: 1_000_000 } as const;
/** From a hundredth of TPC-C's items to all of them. */
const TPCC_ITEMS = { fewest: 1_000, most: 100_000 } as const;
/** With `--tpcc`, the name of a baseline chooses its case. */
const TPCC_BASELINES = new Map([
  ["plain", "functions"],
  ["postgres", "statements"],
  ["postgres-crowded", "crowded"],
]);

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Measures nemcon on this machine. Each case runs beside its baseline in the same rounds, on real processes with forced writes, " +
        "and every answer is compared with the databases. The worst ratios come first. lab/bench/README.md has the method.",
    )
    .option("--only <cases>", "measure only these: names of cases, their first words, or patterns with *, with commas")
    .option("--list", "print the cases, and measure nothing")
    .option("--shop", "with --production: the cases production-random, production-hot and production-latency")
    .option("--production", "with --shop: those three cases, which --only then names as random, hot and latency")
    .addOption(
      new Option(
        "--tpcc",
        "the cases derived from TPC-C, which --only then names as statements, crowded and functions",
      ).conflicts(["shop", "production"]),
    )
    .option("--rounds <number>", "how often each measurement is repeated", positive, 3)
    .option("--seconds <number>", "how long each way is measured in a round (default: 3, and 4 for TPC-C)", seconds)
    .option("--rows <number>", "rows in each database, and TPC-C's items", between(ROWS.fewest, ROWS.most), ROWS.usual)
    .option("--seed <number>", "seed of the drawn inputs", count, 1)
    .option("--directory <directory>", "where to keep data while it runs, in a new subdirectory: this chooses the disk")
    .option("--write <file>", "also write the report to this file, as Markdown")
    .option("--profile", "at the end, run the first case once more, and show where each Node process spends its time")
    .addOption(
      new Option(
        "--quick",
        "one short round without a warm-up, to see that it works; the figures are not reliable",
      ).conflicts("rounds"),
    )
    .action(() => run(command.opts<Options>(), shell));
  withExamples(command, [
    ["nemcon bench --list", "the cases, and what each compares"],
    ["nemcon bench --only sqlite-submit-grpc --quick", "see that it works on this machine"],
    ["nemcon bench --only 'postgres-submit-*'", "submits on PostgreSQL, by gRPC and HTTP"],
    ["nemcon bench --shop --production", "the README's code on the production set-up"],
    ["nemcon bench --tpcc", "long transactions on SQLite, beside the plain driver and PostgreSQL"],
    ["nemcon bench --only production-hot --rounds 1 --profile", "where the time goes on one hot row"],
    ["nemcon bench --json --directory /data > bench.json", "all cases on another disk, as JSON; more than an hour"],
  ]);
}

function seconds(text: string): number {
  const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= 0.1 && value <= LONGEST_SECONDS) return value;
  throw new InvalidArgumentError(`It must be a number from 0.1 to ${LONGEST_SECONDS}.`);
}

async function run(options: Options, shell: Shell): Promise<void> {
  const { output, signal } = shell;
  const { rounds, rows, seed, directory = null, quick = false, profile = false, write } = options;
  if (write !== undefined) checkWritable(write);
  // Loaded here, so that --help does not wait for it.
  const lab = await import("../../lab/bench/index.ts");
  const cases = casesOf(options, lab);
  if (options.list === true) {
    const listed = cases.map(({ name, subject, baseline, title }) => ({
      name,
      subject: subject.title,
      baseline: baseline.title,
      load: title,
    }));
    if (output.json) output.document({ cases: listed });
    return output.answer(table(["case", "subject", "baseline", "load"], listed.map(Object.values)));
  }
  let report: Bench.BenchReport;
  try {
    report = await lab.runCases(cases, {
      rounds: quick ? 1 : rounds,
      seconds: options.seconds ?? (quick ? QUICK_SECONDS : null),
      warmsUp: !quick,
      workload: { seed, records: rows },
      directory,
      profile,
      signal,
      progress: (what) => output.step(what),
    });
  } catch (thrown) {
    output.status("");
    if (!signal.aborted) throw thrown;
    output.note("Stopped before the first measurement: there is no report.");
    shell.exitCode = exit.unknown;
    return;
  }
  output.status("");
  if (report.measurements.length === 0) throw usage(lab.notesOf({ ...report, rounds: 0 }).join(" "));
  print(report, options, shell, lab);
  const ofEarlyEnd = signal.aborted ? exit.unknown : exit.failed;
  shell.exitCode = report.verdict === "invalid" ? exit.failed : report.cutShort === null ? exit.done : ofEarlyEnd;
}

/** @throws NemconError USAGE */
function casesOf({ only, shop, production, tpcc, rows }: Options, { allCases, casesNamed }: Lab): Bench.BenchCase[] {
  if (shop !== production) throw usage("--shop and --production go together. Other cases are chosen by --only.");
  const prefix = tpcc === true ? "tpcc-" : shop === true ? "production-" : "";
  const byDefault = allCases.filter(({ name, load }) => name.startsWith(prefix) && (prefix === "" || load.size === 1));
  const named = only?.split(",").flatMap((word) => {
    const found = casesNamed(word.startsWith(prefix) ? word : prefix + ((tpcc && TPCC_BASELINES.get(word)) ?? word));
    if (found.length === 0)
      throw usage(
        `There is no case "${word.startsWith(prefix) ? "" : prefix}${word}". nemcon bench --list prints all.`,
      );
    return found;
  });
  const cases = named === undefined ? byDefault : allCases.filter((each) => named.includes(each));
  const { fewest, most } = TPCC_ITEMS;
  if (cases.some(({ name, load }) => name.startsWith("tpcc-") && (rows < fewest || rows * load.size > most)))
    throw usage(`For TPC-C, --rows must be from ${fewest} to ${most}, or to ${most / 10} at ten times the size.`);
  return cases;
}

function print(report: Bench.BenchReport, { shop, tpcc, write }: Options, { output }: Shell, lab: Lab): void {
  const { machine, measurements, rounds, workload } = report;
  const [tables, notes] = [lab.tablesOf(report), lab.notesOf(report)];
  const origin = `nemcon ${version()} on ${machine.cpu}, ${machine.cores} cores, ${machine.fileSystem ?? "unknown file system"}, Node ${machine.node}; ${rounds === 1 ? "one round" : `${rounds} rounds`} on ${workload.records} rows, seed ${workload.seed}`;
  const compared = measurements.reduce((sum, row) => sum + row.compared, 0).toLocaleString("en-US");
  const violations = measurements.flatMap((row) => row.violations.map((text) => `${row.case}, ${row.way}: ${text}`));
  const isValid = report.verdict === "valid";
  const [verdict, why] = isValid
    ? ["VALID", `all ${compared} answers agree with the databases.`]
    : ["INVALID", violations.join("; ")];
  if (write !== undefined)
    writeFileSync(write, `${[origin, ...tables.map(lab.markdownOf), ...notes, `${verdict}: ${why}`].join("\n\n")}\n`);
  if (output.json) {
    // Scripts that use these flags may take a figure by its position, so there the order is that of the list.
    const listed = lab.allCases
      .map(({ name }) => name)
      .concat(lab.allCases.flatMap(({ reruns }) => reruns?.name ?? []));
    const inListOrder = report.figures.toSorted((a, b) => listed.indexOf(a.name) - listed.indexOf(b.name));
    const figures = shop === true || tpcc === true ? inListOrder : report.figures;
    output.document(JSON.parse(JSON.stringify({ nemcon: version(), ...report, figures })) as Json);
    for (const note of notes) output.note(note);
  }
  const texts = tables.map(({ head, rows }) => table(head, rows));
  output.answer(
    [origin, ...texts, ...notes, `${output.style(isValid ? "green" : "red", verdict)}: ${why}`].join("\n\n"),
  );
}

/** Checked before the measurement, which takes minutes. @throws NemconError USAGE where the file can't be written */
function checkWritable(file: string): void {
  try {
    accessSync(dirname(resolve(file)), constants.W_OK);
  } catch (cause) {
    throw usage(`${file} can't be written: ${cause instanceof Error ? cause.message : String(cause)}.`);
  }
}
