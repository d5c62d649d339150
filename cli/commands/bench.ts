/**
 * `nemcon bench`: measures throughput and latency of transactions, and compares them with the limits of this machine.
 */

import { accessSync, constants, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { InvalidArgumentError, Option, type Command } from "commander";
import type { Benchmark } from "../../lab/bench/index.ts";
import { version } from "../../runtime/process/index.ts";
import { exit, usage } from "../../runtime/errors/index.ts";
import { between, count, positive } from "../arguments.ts";
import { expectedMs, type BenchSize } from "../bench/duration.ts";
import type { Json } from "../../service/index.ts";
import { withExamples, type Shell } from "../shell.ts";
import { hasTracing } from "../telemetry.ts";

interface Options {
  readonly rounds: number;
  readonly seconds: number;
  readonly rows: number;
  readonly seed: number;
  readonly directory?: string;
  readonly write?: string;
  readonly only?: string;
  readonly databases: "sqlite" | "postgres";
  readonly replicas?: true;
  readonly shop?: true;
  readonly production?: true;
  readonly events?: true;
  readonly tpcc?: true;
  readonly overloadSeconds?: number;
  readonly openSnapshot?: true;
  readonly keys?: number;
  readonly transactions?: number;
  readonly quick?: true;
  readonly profile?: true;
  readonly plant?: "slow-baseline" | "lost-write";
}

const VALUE_BYTES = 100;
const QUICK_SECONDS = 0.4;
const WARM_UP_PART = 0.5;
const LONGEST_SECONDS = 600;
/** How many keys and transactions `--replicas` takes. The most keys fit into a participant's default `keys.maxBytes`. */
const SIZE = { quick: 2_000, usual: 1_000_000, most: 10_000_000 } as const;
/** The defaults that `--shop` replaces. Its transactions wait for each other, so its measurements are longer. */
const SHOP_DEFAULTS = { rounds: 3, seconds: 3, rows: 10_000 } as const;
const TPCC_DEFAULTS = { rounds: 3, seconds: 4, rows: 10_000 } as const;
/** From a hundredth of TPC-C's items to all of them. */
const TPCC_ROWS = { fewest: 1_000, most: 100_000 } as const;
const OVERLOAD_SECONDS = { quick: 1, usual: 8 } as const;
/** The situation `transfers` needs so many. */
const FEWEST_SHOP_ROWS = 10;

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Measures two-phase commit and Paxos Commit on this machine, and compares them with the measured limits of the machine. " +
        "It runs real processes with forced writes, and compares every answer with the databases. lab/bench/README.md explains the figures.",
    )
    .addOption(
      new Option(
        "--databases <kind>",
        "postgres: start two PostgreSQL servers, and compare with plain commits and manual two-phase commit",
      )
        .choices(["sqlite", "postgres"])
        .default("sqlite"),
    )
    .addOption(
      new Option(
        "--replicas",
        "start two PostgreSQL servers, and measure journals that are kept there: the parts rate, coordinators, takeover, serve and databases; the part log runs with --only, --transactions or --quick",
      ).conflicts(["databases", "plant"]),
    )
    .addOption(
      new Option(
        "--shop",
        "start two PostgreSQL servers, and measure enlisted services with pools of 10: the parts random, hot, slow, transfers, mutual, flow, burst, overload and gateway; " +
          `by default ${SHOP_DEFAULTS.rounds} rounds of ${SHOP_DEFAULTS.seconds} s on ${SHOP_DEFAULTS.rows} rows`,
      ).conflicts(["databases", "replicas", "keys", "transactions", "openSnapshot", "plant"]),
    )
    .addOption(
      new Option(
        "--production",
        "with --shop: measure the README's code with two processes of nemcon serve, TLS and journals in PostgreSQL: the parts random, hot and latency",
      ).conflicts("overloadSeconds"),
    )
    .addOption(
      new Option(
        "--events",
        "start PostgreSQL, and measure the CPU time of applying an event once: the parts keyed and consume, and their baselines inbox and inbox-batches; the parts outbox and subscribe measure how fast a backlog is moved and delivered",
      ).conflicts(["databases", "replicas", "shop", "keys", "transactions", "openSnapshot", "plant"]),
    )
    .addOption(
      new Option(
        "--tpcc",
        "measure a workload derived from TPC-C on SQLite: the parts functions, statements and crowded, and their baselines plain, postgres and postgres-crowded; " +
          `by default ${TPCC_DEFAULTS.rounds} rounds of ${TPCC_DEFAULTS.seconds} s with ${TPCC_DEFAULTS.rows} items (--rows)`,
      ).conflicts(["databases", "replicas", "shop", "events", "keys", "transactions", "openSnapshot", "plant"]),
    )
    .option(
      "--overload-seconds <number>",
      `with --shop: length of each overload in the parts overload and gateway (default: ${OVERLOAD_SECONDS.usual})`,
      seconds,
    )
    .option(
      "--keys <number>",
      `with --replicas: idempotency keys in the journal that a standby takes over (default: ${SIZE.usual})`,
      between(1, SIZE.most),
    )
    .option(
      "--transactions <number>",
      `with --replicas: transactions over which the log's size is watched (default: ${SIZE.usual})`,
      between(1, SIZE.most),
    )
    .option(
      "--open-snapshot",
      "with --databases postgres: hold a REPEATABLE READ snapshot open in each database during all rounds, so that dead rows accumulate",
    )
    .option("--rounds <number>", "how often each measurement is repeated", positive, 5)
    .option(
      "--seconds <number>",
      "length of each measurement; before the first round each part runs up to 100,000 transactions to warm up",
      seconds,
      2,
    )
    .option("--rows <number>", "rows at each participant", positive, 100_000)
    .option("--seed <number>", "seed of the random keys", count, 1)
    .option("--directory <directory>", "where to keep data while it runs, in a new subdirectory: this chooses the disk")
    .option("--write <file>", "also write the report to this file, as Markdown")
    .option(
      "--only <parts>",
      "measure only these parts: streamed is plain 2PC, to compare with paxos, tls, keyed, messages; any unknown word lists all",
    )
    .option(
      "--profile",
      "at the end, run one more measurement under V8's profiler and show where the time goes: of streamed; with --replicas of rate; with --shop of the first part; with --events of keyed, or else of consume; with --tpcc of statements, or else of crowded or functions; with --databases postgres of tickets, or of the last way in an --only without it",
    )
    .addOption(
      new Option(
        "--quick",
        "one short round without a warm-up, to see that it works; the figures are not reliable",
      ).conflicts("rounds"),
    )
    .addOption(new Option("--plant <what>").choices(["slow-baseline", "lost-write"]).hideHelp())
    .action(() => run(optionsOf(command), shell));
  withExamples(command, [
    ["nemcon bench", "five rounds, then the tables; ten to twenty minutes"],
    ["nemcon bench --quick", "see that it works on this machine"],
    ["nemcon bench --only streamed,random --rounds 2", "what a transaction costs, in a minute"],
    ["nemcon bench --only streamed,paxos,tls --rounds 3", "what Paxos Commit and TLS add to two-phase commit"],
    ["nemcon bench --databases postgres", "over two PostgreSQL servers, with and without nemcon; fifteen minutes"],
    ["nemcon bench --databases postgres --only raw,embedded", "all nodes in one process, and manual two-phase commit"],
    ["nemcon bench --replicas", "what journals in PostgreSQL cost, and how fast a standby takes over; twenty minutes"],
    ["nemcon bench --replicas --only log", "the log's size over a million transactions; ten minutes"],
    ["nemcon bench --replicas --only takeover --keys 100000", "a takeover with a tenth of the keys"],
    ["nemcon bench --shop", "enlisted services under hot rows, deadlocks and overload; about eight minutes"],
    ["nemcon bench --shop --production", "the README's code on the production set-up; four minutes"],
    ["nemcon bench --shop --only hot --rounds 1 --profile", "where the time goes on one hot row"],
    ["nemcon bench --shop --only overload --rounds 1 --overload-seconds 300", "memory over ten minutes of overload"],
    ["nemcon bench --events", "keyed transactions and consumers, beside an inbox table; three minutes"],
    ["nemcon bench --tpcc", "long transactions on SQLite, beside the plain driver and PostgreSQL; three minutes"],
    ["nemcon bench --json --directory /data > bench.json", "on another disk, as JSON"],
    ["nemcon bench --only streamed --rounds 1 --profile", "where the time goes"],
    ["nemcon bench --profile --write report.md", "all tables, also in a file"],
  ]);
}

function optionsOf(command: Command): Options {
  const options = command.opts<Options>();
  const replaced = {
    ...(options.shop && SHOP_DEFAULTS),
    ...(options.tpcc && TPCC_DEFAULTS),
    ...(options.quick && { seconds: QUICK_SECONDS }),
  };
  const defaults = Object.entries(replaced).filter(([name]) => command.getOptionValueSource(name) === "default");
  return { ...options, ...Object.fromEntries(defaults) };
}

function seconds(text: string): number {
  const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= 0.1 && value <= LONGEST_SECONDS) return value;
  throw new InvalidArgumentError(`It must be a number from 0.1 to ${LONGEST_SECONDS}.`);
}

async function run(options: Options, shell: Shell): Promise<void> {
  const { output, signal } = shell;
  const { rounds, rows, seed, directory = null, quick = false, profile = false, write, plant = null } = options;
  checkOptions(options);
  checkShopOptions(options);
  if (options.tpcc === true) checkTpccOptions(options);
  // Loaded here, so that --help and usage errors don't wait for it.
  const lab = await import("../../lab/bench/index.ts");
  const { reportText } = await import("../bench/text.ts");
  const size = quick ? SIZE.quick : SIZE.usual;
  const { keys = size, transactions = size, openSnapshot = false } = options;
  const { shop = false, overloadSeconds = quick ? OVERLOAD_SECONDS.quick : OVERLOAD_SECONDS.usual } = options;
  const measure = async <Results>(kind: BenchSize["kind"], benchmark: Benchmark<Results>): Promise<void> => {
    const only = partsOf(options, benchmark.parts, lab.hasOrmPackages());
    const lengths = {
      rounds: quick ? 1 : rounds,
      seconds: options.seconds,
      warmUpSeconds: quick ? 0 : options.seconds * WARM_UP_PART,
    };
    const expected = lab.roughTime(expectedMs({ kind, only, profile, overloadSeconds, transactions, ...lengths }));
    output.note(`This takes ${expected} on two cores. If you stop it, it reports what it has measured.`);
    const report = await lab.runBenchmark(benchmark, {
      directory,
      ...lengths,
      workload: { seed, records: rows, valueBytes: VALUE_BYTES },
      only,
      profile,
      signal,
      progress: (what) => output.step(what),
    });
    output.status("");
    const contents = lab.contentsOf(benchmark, report);
    if (write !== undefined) writeFileSync(write, lab.pageOf(contents, version(), commandLine(options)));
    if (output.json) output.document(JSON.parse(JSON.stringify({ nemcon: version(), ...report })) as Json);
    output.answer(reportText(output, contents));
    if (report.cutShort && output.json) output.note(report.cutShort);
    const ofEarlyEnd = signal.aborted ? exit.unknown : exit.failed;
    shell.exitCode = report.verdict === "invalid" ? exit.failed : report.cutShort ? ofEarlyEnd : exit.done;
  };
  try {
    if (options.production === true) await measure("shop", lab.productionBenchmark);
    else if (shop) await measure("shop", lab.shopBenchmark(overloadSeconds));
    else if (options.events === true) await measure("events", lab.eventsBenchmark);
    else if (options.tpcc === true) await measure("tpcc", lab.tpccBenchmark);
    else if (options.replicas === true) await measure("replicas", lab.replicasBenchmark({ keys, transactions }));
    else if (options.databases === "postgres") await measure("postgres", lab.postgresBenchmark({ openSnapshot }));
    else await measure("sqlite", lab.sqliteBenchmark(plant));
  } catch (thrown) {
    output.status("");
    if (!signal.aborted) throw thrown;
    output.note("Stopped before the first measurement: there is no report.");
    shell.exitCode = exit.unknown;
  }
}

/** @throws NemconError USAGE */
function checkOptions({ databases, replicas, events, keys, transactions, openSnapshot, write }: Options): void {
  if (write !== undefined) checkWritable(write);
  if (events === true) checkDriver("--events");
  if (databases === "postgres") checkDriver("--databases postgres");
  else if (openSnapshot === true) throw usage("--open-snapshot needs --databases postgres.");
  if (replicas === true) checkDriver("--replicas");
  else if (keys !== undefined || transactions !== undefined) throw usage("--keys and --transactions need --replicas.");
}

/** @throws NemconError USAGE */
function checkShopOptions({ shop, production, overloadSeconds, only, rows }: Options): void {
  if (production === true && shop !== true) throw usage("--production needs --shop.");
  const hasOverload =
    shop === true && (only?.split(",").some((part) => part === "overload" || part === "gateway") ?? true);
  if (overloadSeconds !== undefined && !hasOverload)
    throw usage("--overload-seconds needs --shop with the part overload or gateway.");
  if (shop !== true) return;
  if (rows < FEWEST_SHOP_ROWS) throw usage(`With --shop, --rows must be at least ${FEWEST_SHOP_ROWS}.`);
  checkDriver("--shop");
}

/** @throws NemconError USAGE */
function checkTpccOptions({ only, rows }: Options): void {
  const { fewest, most } = TPCC_ROWS;
  if (rows < fewest || rows > most) throw usage(`With --tpcc, --rows must be from ${fewest} to ${most}.`);
  if (only?.includes("postgres") ?? true) checkDriver("The baseline postgres of --tpcc");
}

/** @throws NemconError USAGE */
function checkDriver(flag: string): void {
  try {
    import.meta.resolve("pg");
  } catch {
    throw usage(`${flag} needs the driver: npm install pg`);
  }
}

/** @throws NemconError USAGE */
function partsOf(
  { only: text, transactions, quick }: Options,
  parts: ReadonlyMap<string, string>,
  hasOrm: boolean,
): ReadonlySet<string> {
  const canTrace = hasTracing();
  // The part `log` takes nearly as long as all others, so it has to be asked for.
  const byDefault: Record<string, boolean> = {
    traced: canTrace,
    "sqlite-orm": hasOrm,
    log: transactions !== undefined || quick === true,
  };
  if (text === undefined) return new Set(parts.keys().filter((part) => byDefault[part] ?? true));
  const only = new Set(text.split(","));
  const strange = [...only].find((part) => !parts.has(part));
  if (strange !== undefined) {
    const known = Array.from(parts, ([part, what]) => `${part} (${what})`);
    throw usage(`There is no measurement "${strange}". Choose from: ${known.join("; ")}.`);
  }
  if (only.has("traced") && !canTrace)
    throw usage("The part traced needs a package: npm install @opentelemetry/sdk-node");
  if (only.has("sqlite-orm") && !hasOrm)
    throw usage("The part sqlite-orm needs two packages in this directory: npm install express kysely");
  if (only.has("storage") && !only.has("streamed"))
    throw usage("The part storage repeats the writes of streamed: measure both with --only streamed,storage.");
  return only;
}

/** Checked before the measurement, which takes minutes. @throws NemconError USAGE where the file can't be written */
function checkWritable(file: string): void {
  try {
    accessSync(dirname(resolve(file)), constants.W_OK);
  } catch (cause) {
    throw usage(`${file} can't be written: ${cause instanceof Error ? cause.message : String(cause)}.`);
  }
}

/** Returns the command line that repeats this run. */
function commandLine({
  databases,
  replicas,
  shop,
  production,
  events,
  tpcc,
  overloadSeconds,
  openSnapshot,
  keys,
  transactions,
  rounds,
  seconds,
  rows,
  seed,
  directory,
  write,
  only,
  quick,
  profile,
}: Options): string {
  const flags = [
    ...(databases === "sqlite" ? [] : [`--databases ${databases}`]),
    ...(replicas === true ? ["--replicas"] : []),
    ...(shop === true ? ["--shop"] : []),
    ...(production === true ? ["--production"] : []),
    ...(events === true ? ["--events"] : []),
    ...(tpcc === true ? ["--tpcc"] : []),
    ...(overloadSeconds === undefined ? [] : [`--overload-seconds ${overloadSeconds}`]),
    ...(openSnapshot === true ? ["--open-snapshot"] : []),
    ...(keys === undefined ? [] : [`--keys ${keys}`]),
    ...(transactions === undefined ? [] : [`--transactions ${transactions}`]),
    quick === true ? "--quick" : `--rounds ${rounds}`,
    ...(quick === true && seconds === QUICK_SECONDS ? [] : [`--seconds ${seconds}`]),
    `--rows ${rows} --seed ${seed}`,
    ...(only === undefined ? [] : [`--only ${only}`]),
    ...(profile === true ? ["--profile"] : []),
    ...(directory === undefined ? [] : [`--directory ${directory}`]),
    ...(write === undefined ? [] : [`--write ${write}`]),
  ];
  return `nemcon bench ${flags.join(" ")}`;
}
