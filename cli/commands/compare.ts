/** `nemcon compare`: runs commit protocols under the same faults, on real processes, and compares them. */

import { cpus } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { Option, type Command } from "commander";
import {
  contenderNames,
  hasAcceptors,
  mainProtocols,
  needsSqlite,
  SHARED_2PC,
  strikesReplicas,
  type ContenderName,
} from "../../lab/compare/contenders.ts";
import { comparedFaultNames, moments, type ComparedFaultName, type Moment } from "../../lab/compare/faults.ts";
import { isProtocolName } from "../../protocols/index.ts";
import { exit, suggestion, usage } from "../../runtime/base/errors/index.ts";
import { between, count } from "../arguments.ts";
import { codeOf } from "../../runtime/host/process/index.ts";
import { withExamples, type Shell } from "../shell.ts";

interface Options {
  readonly quick?: true;
  readonly protocols: readonly ContenderName[];
  readonly faults: readonly ComparedFaultName[];
  readonly at?: Moment;
  readonly seconds: number;
  readonly rate: number;
  readonly repeat: number;
  readonly acceptors: readonly number[];
  readonly workload?: string;
  readonly timeouts: string;
  readonly databases: "sqlite" | "postgres";
  readonly enlisted?: true;
  readonly participants?: number;
  readonly latency: number;
  readonly seed: number;
  readonly simulated?: true;
  readonly regions?: string;
  readonly directory?: string;
  readonly report: string;
}

const usual: readonly ContenderName[] = mainProtocols;
const everyProtocol: readonly ContenderName[] = contenderNames.filter(isProtocolName);
/** Beyond this a commit takes so long that the load counts as too much for the machine. `--simulated` goes further. */
const MOST_LATENCY_MS = 100;

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Runs commit protocols on a cluster on this machine, under the same load and the same faults, and reports for each protocol whether the databases agree, how long rows stay locked, and the latency that clients see.",
    )
    .option("--quick", "three protocols under three faults, in about a minute; this also runs if you give no options")
    .option(
      "--protocols <names>",
      `protocols, separated by commas; all: every protocol except ${SHARED_2PC}, which is 2pc with a shared journal and needs PostgreSQL installed`,
      protocolsFrom,
      usual,
    )
    .option(
      "--faults <names>",
      `faults, separated by commas: ${comparedFaultNames.join(", ")}; or all`,
      faultsFrom,
      usualFaults,
    )
    .addOption(
      new Option("--at <moment>", "when the faults strike (default: the worst moment for each)").choices(
        Object.keys(moments),
      ),
    )
    .option("--seconds <number>", "how long each fault lasts", between(1, 3_600), 5)
    .option("--repeat <number>", "how often each fault strikes; a winner is named only from 3 on", between(1, 100), 1)
    .option("--rate <number>", "transactions a second under each protocol", between(1, 10_000), 25)
    .option(
      "--acceptors <numbers>",
      "how many acceptors Paxos Commit has: 1, 3 or 5; with several numbers it runs with each",
      acceptorsFrom,
      [3],
    )
    .option(
      "--workload <name>",
      "transactions of your own in a .sql file (docs/use/comparing.md), or smallbank, kv, …; each protocol then runs alone",
    )
    .option("--timeouts <which>", "the servers' timeouts: short, shipped, or those of a configuration file", "short")
    .addOption(
      new Option(
        "--databases <kind>",
        "postgres starts a PostgreSQL server for each participant, and needs it installed",
      )
        .choices(["sqlite", "postgres"])
        .default("sqlite"),
    )
    .addOption(
      new Option("--enlisted", "two enlisted services on PostgreSQL do the work, and one calls the other").implies({
        databases: "postgres",
      }),
    )
    .option(
      "--participants <number>",
      "how many databases each transaction changes (default: two of three)",
      between(2, 16),
    )
    .option("--latency <ms>", "how long each message between servers takes, one way", between(0, MOST_LATENCY_MS), 0)
    .option("--seed <number>", "seed of the random transactions, and of the fault mix", count, 1)
    .option(
      "--simulated",
      "compare latency between distant regions instead, in virtual time: within a city, a continent and the world",
    )
    .option(
      "--regions <file>",
      "with --simulated: your own regions, and the network delays between them (JSON or YAML)",
    )
    .option(
      "--report <directory>",
      "where the report is written, in a new subdirectory, and as latest/",
      "nemcon-compare",
    )
    .option(
      "--directory <directory>",
      "keep databases and traces there (default: they are deleted, unless databases disagree)",
    )
    .action(() => {
      refuseIdle(command);
      refuseContradictions(command.opts<Options>());
      return run(command.opts<Options>(), shell);
    });
  withExamples(command, [
    ["nemcon compare --quick", "a demonstration"],
    [
      "nemcon compare --protocols 2pc,2pc-shared,3pc,paxos-commit --databases postgres --timeouts shipped --seconds 15 --rate 20 --repeat 3",
      "figures to decide by",
    ],
    ["nemcon compare --enlisted --faults coordinator-loss,early-coordinator-loss", "what enlisted services meet"],
    ["nemcon compare --protocols 2pc,paxos-commit --faults coordinator-loss --seconds 20", "a longer outage"],
    [
      "nemcon compare --protocols 2pc,2pc-shared,paxos-commit --faults coordinator-loss",
      "compare two ways to survive the loss of a coordinator",
    ],
    ["nemcon compare --protocols 3pc-plain --faults partition", "how a protocol loses atomicity"],
    [
      "nemcon compare --protocols 2pc,paxos-commit --acceptors 1,3,5 --faults acceptor-loss",
      "see what more acceptors change",
    ],
    ["nemcon compare --faults all --protocols all", "all protocols under all faults, which takes several minutes"],
    ["nemcon compare --simulated", "what it costs when databases are far apart"],
    ["nemcon compare --quick --json", "print the figures as JSON"],
  ]);
}

/** What is named twice is run once: the report has one place for it. */
function listed(text: string): string[] {
  return [...new Set(text.split(",").map((each) => each.trim()))];
}

function unknownName(what: string, name: string, known: readonly string[]): Error {
  const meant = (name !== "" && known.find((each) => each.startsWith(name))) || suggestion(name, known);
  const next = meant === null ? "; there is" : `; did you mean ${meant}? There is`;
  return usage(`No ${what} is called "${name}"${next} ${known.join(", ")}.`);
}

function protocolsFrom(text: string): readonly ContenderName[] {
  if (text === "all") return everyProtocol;
  return listed(text).map((name) => {
    if (isProtocolName(name) || name === SHARED_2PC) return name;
    throw unknownName("protocol", name, contenderNames);
  });
}

function acceptorsFrom(text: string): number[] {
  return listed(text).map((each) => {
    const number = Number(each);
    if ([1, 3, 5].includes(number)) return number;
    throw usage(`Paxos Commit has 1, 3 or 5 acceptors, and not "${each}".`);
  });
}

const usualFaults: readonly ComparedFaultName[] = ["none", "coordinator-loss", "partition"];

function faultsFrom(text: string): readonly ComparedFaultName[] {
  if (text === "all") return comparedFaultNames;
  return listed(text).map((name) => {
    const known = comparedFaultNames.find((each) => each === name);
    if (known === undefined) throw unknownName("fault", name, comparedFaultNames);
    return known;
  });
}

/** Refuses options that would change nothing. @throws NemconError USAGE */
function refuseIdle(command: Command): void {
  const given = command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === "cli")
    .map(({ long }) => long ?? "");
  const idle = given.find(
    (name) => !["--simulated", "--protocols", "--regions", "--timeouts", "--json"].includes(name),
  );
  if (given.includes("--simulated") && idle !== undefined)
    throw usage(`--simulated takes --protocols, --regions and --timeouts only: ${idle} would change nothing.`);
  const { protocols, faults, simulated } = command.opts<Options>();
  if (protocols.includes(SHARED_2PC) && simulated === true)
    throw usage(`${SHARED_2PC} runs on real processes only: leave out either it or --simulated.`);
  if (protocols.includes(SHARED_2PC) && !faults.some(strikesReplicas))
    throw usage(
      `${SHARED_2PC} has no journal on a coordinator's disk, so it does not run under ${faults.join(" or ")}.`,
    );
  if (given.includes("--acceptors") && !protocols.some(hasAcceptors))
    throw usage(`${protocols.join(" and ")} has no acceptors, so --acceptors would change nothing.`);
}

/** @throws NemconError USAGE */
function refuseContradictions({
  enlisted,
  databases,
  participants = 2,
  workload,
  protocols,
  faults,
  at,
}: Options): void {
  const sqliteOnly = protocols.find(needsSqlite);
  if (databases === "postgres" && protocols !== everyProtocol && sqliteOnly !== undefined)
    throw usage(`${sqliteOnly} does not run on PostgreSQL: leave it out.`);
  if (enlisted === true && databases === "sqlite")
    throw usage("The services of --enlisted run on PostgreSQL: leave out --databases sqlite.");
  if (enlisted === true && participants !== 2)
    throw usage("--enlisted runs two services, each with its participant: leave out --participants.");
  if (databases === "postgres" && workload !== undefined)
    throw usage(
      `--workload runs on SQLite only: leave out either it or ${enlisted === true ? "--enlisted" : "--databases postgres"}.`,
    );
  if (faults === comparedFaultNames) return;
  if (faults.includes("database-crash") && databases === "sqlite")
    throw usage(
      "database-crash needs --databases postgres. SQLite crashes with its participant: see participant-crash.",
    );
  if (faults.includes("early-coordinator-loss") && (at ?? "working") !== "working")
    throw usage(`early-coordinator-loss always strikes before the vote: leave out either it or --at ${at}.`);
}

function possibleProtocols({ protocols, databases }: Options, { output }: Shell): readonly ContenderName[] {
  if (protocols !== everyProtocol || databases === "sqlite") return protocols;
  for (const protocol of protocols.filter(needsSqlite))
    output.note(`The protocol ${protocol} is left out, since it does not run on PostgreSQL.`);
  return protocols.filter((protocol) => !needsSqlite(protocol));
}

/** `all` means those that can strike here. */
function possibleFaults(
  { faults, databases, at }: Options,
  mayMount: () => boolean,
  { output }: Shell,
): readonly ComparedFaultName[] {
  if (faults !== comparedFaultNames) return faults;
  const leftOut = new Map<ComparedFaultName, string>();
  if (!mayMount()) leftOut.set("full-disk", "needs the right to mount a small disk");
  if (databases === "sqlite") leftOut.set("database-crash", "needs --databases postgres");
  if (at !== undefined) leftOut.set("early-coordinator-loss", "does not follow --at");
  for (const [fault, why] of leftOut) output.note(`The fault ${fault} is left out, since it ${why}.`);
  return faults.filter((fault) => !leftOut.has(fault));
}

/** The command that repeats a comparison. */
function commandOf(options: Options): string {
  const { protocols, faults, at, seconds, rate, acceptors, workload, repeat, seed } = options;
  const { timeouts, databases, enlisted, participants, latency } = options;
  const flag = (name: string, value: string | number | undefined, standard?: string | number): string[] =>
    value === standard ? [] : [`--${name}`, quoted(String(value))];
  return [
    "nemcon compare",
    flag("protocols", protocols.join()),
    flag("faults", faults.join()),
    flag("at", at),
    flag("seconds", seconds),
    flag("rate", rate),
    protocols.some(hasAcceptors) ? flag("acceptors", acceptors.join()) : [],
    flag("workload", workload),
    flag("timeouts", timeouts, "short"),
    enlisted === true ? "--enlisted" : flag("databases", databases, "sqlite"),
    flag("participants", participants),
    flag("latency", latency, 0),
    flag("repeat", repeat, 1),
    flag("seed", seed),
  ]
    .flat()
    .join(" ");
}

function quoted(word: string): string {
  return /^[\w,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

/** How much of the processors others may use, and for how long they are watched, in milliseconds. */
const QUIET = { share: 0.25, watchedMs: 500 } as const;

/** Why the figures may mislead; null: the machine is quiet. To be asked before the servers start. */
async function cautionNow(): Promise<string | null> {
  const before = processorTimes();
  await pause(QUIET.watchedMs);
  const after = processorTimes();
  const share = (after.busyMs - before.busyMs) / Math.max(1, after.allMs - before.allMs);
  if (share < QUIET.share) return null;
  return `Other programs use ${Math.round(share * 100)} % of this machine's processors: times are longer than they need to be, and may rank the protocols wrongly. Repeat the comparison when the machine is quiet.`;
}

function processorTimes(): { readonly busyMs: number; readonly allMs: number } {
  let [busyMs, allMs] = [0, 0];
  for (const { times } of cpus()) {
    const all = Object.values(times).reduce((sum, ms) => sum + ms, 0);
    allMs += all;
    busyMs += all - times.idle;
  }
  return { busyMs, allMs };
}

async function run(options: Options, shell: Shell): Promise<void> {
  if (options.simulated === true) return compareRegions(options, shell);
  if (options.regions !== undefined) throw usage("--regions describes simulated regions, so it needs --simulated.");
  const { output, signal } = shell;
  const { at = null, seconds, rate: perSecond, seed, acceptors, repeat } = options;
  const { directory = null, workload = null } = options;
  const caution = await cautionNow();
  if (caution !== null) output.note(caution);
  const { compare, countTotals, mayMount, situationOf, spanOf, timeoutsFrom, writeReport } =
    await import("../../lab/compare/index.ts");
  const { comparisonText, figuresJson, totalsJson, verdictOf } = await import("../compare/tell.ts");
  const { roughTime } = await import("../../lab/index.ts");
  const protocols = possibleProtocols(options, shell);
  const faults = possibleFaults(options, mayMount, shell);
  const asked = {
    protocols,
    faults,
    moment: at,
    perSecond,
    outageMs: seconds * 1_000,
    acceptors,
    workload,
    timeouts: timeoutsFrom(options.timeouts),
    databases: options.databases,
    isEnlisted: options.enlisted === true,
    participants: options.participants ?? null,
    latencyMs: options.latency,
    repeat,
    seed,
    directory,
  };
  const situation = situationOf(asked);
  const comparison = await compare(
    asked,
    {
      begins: (estimatedMs) =>
        output.note(`This takes ${roughTime(estimatedMs)}. Ctrl-C stops it, and reports the runs that have ended.`),
      working: (label, work) => {
        output.step(label);
        return output.progress(label, work).finally(() => output.status(""));
      },
      died: (name, how) => output.note(`${name} ended (${how}), which no fault of this run explains.`),
    },
    signal,
  );
  const { runs, cutShort } = comparison;
  if (cutShort !== null) output.note(cutShort);
  const verdict = verdictOf(comparison);
  shell.exitCode = verdict === "valid" ? exit.done : verdict === "invalid" ? exit.failed : exit.unknown;
  if (runs.length === 0) {
    if (output.json) output.document({ verdict, why: cutShort, runs: [], report: null });
    return;
  }
  const totals = await countTotals([...new Set(runs.map(({ protocol }) => protocol))], spanOf(asked), acceptors);
  const written = writeReport(options.report, comparison, {
    command: commandOf({ ...options, protocols, faults }),
    situation,
    acceptors,
    totals,
    caution,
    workload,
    moment: at,
  });
  if (output.json)
    output.document({
      verdict,
      why: cutShort,
      situation: Object.fromEntries(situation),
      ...figuresJson(runs, workload !== null),
      totals: totalsJson(totals),
      report: written.file,
    });
  const kept = comparison.directories.map((each) => `\nDatabases, traces and logs: ${each}`).join("");
  const report = written.file === null ? "" : `\n\nThe report with charts: ${written.file}`;
  output.answer(`${comparisonText(runs, situation, output, workload)}${report}${kept}`);
  if (written.file !== null) return;
  output.note(`The report can't be written: ${written.why}.`);
  shell.exitCode ||= exit.usage;
}

async function compareRegions({ protocols, regions, timeouts: source }: Options, shell: Shell): Promise<void> {
  const { output } = shell;
  const { compareDistances, countRegionTotals, readRegions, simulatedSituation, timeoutsFrom } =
    await import("../../lab/compare/index.ts");
  const { distanceTable, totalsJson, totalsText } = await import("../compare/tell.ts");
  const place = regions === undefined ? null : readRegions(regions);
  const timeouts = timeoutsFrom(source);
  const situation = simulatedSituation(timeouts);
  // What was simulated so far is not worth an answer. A process that exits removes its databases.
  shell.onSignal((name) => process.exit(codeOf(name)));
  let step = "";
  const compared = compareDistances(protocols.filter(isProtocolName), place, timeouts, (text) => {
    step = text;
    // The usual regions take seconds, while hundreds take minutes.
    if (place !== null) output.step(`Simulating ${text}`);
  });
  const runs = await output.progress(() => `Simulating ${step}`, compared);
  const totals = await countRegionTotals(runs);
  output.status("");
  if (output.json)
    output.document({
      situation: Object.fromEntries(situation),
      simulated: runs.map((each) => ({ ...each })),
      totals: totalsJson(totals),
    });
  else
    output.answer(
      [...situation.map(([name, value]) => `${name}: ${value}`), "", distanceTable(runs), "", totalsText(totals)].join(
        "\n",
      ),
    );
}
