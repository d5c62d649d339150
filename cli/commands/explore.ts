/**
 * `nemcon explore`: searches every reachable state of a specification, or of the shipped state machines, breadth first.
 */

import { Option, type Command } from "commander";
import {
  COUNTED_TIMERS,
  explore,
  exploreMachines,
  loadBugs,
  specNamed,
  specNames,
  writeTrace,
  type Budgets,
  type Bug,
  type Exploration,
  type ExplorationBudget,
  type Reach,
  type SpecName,
} from "../../lab/index.ts";
import { protocols, type ProtocolName } from "../../protocols/index.ts";
import { exit, usage, type ExitCode } from "../../runtime/base/errors/index.ts";
import { mergeTraces } from "../../protocols/trace/index.ts";
import { between } from "../arguments.ts";
import {
  budgetOrAny,
  budgetsOf,
  budgetWords,
  LARGEST_BUDGET,
  LARGEST_COORDINATORS,
  LARGEST_PARTICIPANTS,
  machineOptions,
  machinesOf,
} from "../explore/machines.ts";
import { counterexample } from "../explore/tell.ts";
import type { Json } from "../../runtime/api/index.ts";
import type { Output } from "../output.ts";
import { withExamples, type Shell } from "../shell.ts";

interface Options extends Budgets {
  readonly spec?: SpecName;
  readonly protocol?: ProtocolName;
  readonly bug?: string;
  readonly rms?: number;
  readonly ballots?: number;
  readonly quorum?: number;
  readonly trace?: string;
  readonly states: number;
  readonly seconds?: number;
}

const LARGEST_RMS = 64;
const LARGEST_ACCEPTORS = 9;
const LARGEST_BALLOTS = 100;
/** About 2 GiB of memory. */
const DEFAULT_STATES = 50_000_000;
const LARGEST_STATES = 1_500_000_000;
const LARGEST_SECONDS = 7 * 24 * 3600;
const PROGRESS_AFTER_SECONDS = 1;

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Explores every reachable state of a specification by Gray and Lamport, or of the shipped state machines running " +
        "one transaction under faults, and checks each state and each step: docs/internals/lab.md. Exit code 1 with a shortest " +
        "counterexample if a rule is broken, 2 if not every state was explored.",
    )
    .addOption(new Option("--spec <name>", "the specification to explore").choices(specNames))
    .addOption(
      new Option("--protocol <name>", "the protocol whose shipped state machines to explore").choices(
        Object.keys(protocols),
      ),
    )
    // Planted bugs are for those who work on nemcon: docs/internals/lab.md has their names, and the published package none.
    .addOption(new Option("--bug <name>").hideHelp())
    .option("--rms <number>", "specifications: resource managers (default: 3)", between(1, LARGEST_RMS))
    .option("--acceptors <number>", "Paxos Commit: acceptors (default: 3)", between(1, LARGEST_ACCEPTORS))
    .option(
      "--ballots <number>",
      "the specification of Paxos Commit: ballots, including ballot 0 (default: 2)",
      between(1, LARGEST_BALLOTS),
    )
    .option(
      "--quorum <number>",
      "the specification of Paxos Commit: acceptors that decide (default: a majority); fewer break a rule",
      between(1, LARGEST_ACCEPTORS),
    )
    .option("--participants <number>", "machines: participants (default: 2)", between(1, LARGEST_PARTICIPANTS))
    .option(
      "--coordinators <number>",
      "machines of Paxos Commit: coordinators (default: 1)",
      between(1, LARGEST_COORDINATORS),
    )
    .option("--crashes <number>", "machines: processes that crash (default: 1)", between(0, LARGEST_BUDGET))
    .option("--losses <number>", "machines: messages that are lost, or any (default)", budgetOrAny)
    .option("--duplicates <number>", "machines: messages that arrive twice, or any (default)", budgetOrAny)
    .option(
      "--suspicions <number>",
      "machines: running nodes that are wrongly suspected to have crashed (default: 0)",
      between(0, LARGEST_BUDGET),
    )
    .option(
      "--timers <number>",
      `machines: timers that fire, or any (default; ${COUNTED_TIMERS} where losses are counted)`,
      budgetOrAny,
    )
    .option(
      "--rounds <number>",
      "machines: the highest ballot or election that is begun (default: the first of each leader)",
      between(0, LARGEST_BUDGET),
    )
    .option("--external", "machines: participants have a database server, which answers later")
    .option("--last-resource", "machines: as --external, and a database may be unable to prepare")
    .option("--enlisted", "machines: the work was done before the commit, not as part of the prepare")
    .option("--trace <file>", "machines: write the first counterexample to this file, for nemcon check")
    .option("--states <number>", "stop after this many distinct states", between(1, LARGEST_STATES), DEFAULT_STATES)
    .option("--seconds <number>", "stop after this many seconds", between(1, LARGEST_SECONDS))
    .action(() => run(command.opts<Options>(), shell));
  withExamples(command, [
    ["nemcon explore --spec two-phase --rms 3", "288 states, all of which refine TCommit"],
    ["nemcon explore --spec paxos-commit --rms 2 --acceptors 3 --ballots 2", "a minute"],
    ["nemcon explore --spec paxos-commit --rms 1 --quorum 1", "why a quorum is a majority: two decisions"],
    [
      "nemcon explore --protocol 2pc --crashes 2",
      "the shipped two-phase commit: any message may be late, lost or arrive twice",
    ],
    [
      "nemcon explore --protocol 3pc-plain --losses 1 --suspicions 2",
      "why a silent node is not a crashed one: two decisions",
    ],
    [
      "nemcon explore --protocol 3pc-plain --losses 1 --suspicions 2 --trace run.ndjson",
      "the same, with the counterexample written for nemcon check",
    ],
    ["nemcon explore --spec tcommit --rms 6 --json", "the counts as JSON"],
  ]);
}

function number(count: number): string {
  return count.toLocaleString("en-US");
}

function reached({ distinct, generated, depth }: Reach): string {
  return `${number(distinct)} distinct states, ${number(generated)} generated, depth ${depth}`;
}

/** What is explored: a specification, or the state machines of a protocol. */
interface Subject {
  /** The fields that name it in the JSON output. */
  readonly names: Record<string, Json>;
  /** Completes the sentence "everything that …" in the text output. */
  readonly words: string;
  /** Why the protocol is not safe beyond these budgets; null: it is safe. */
  readonly unsafe: string | null;
  search(budget: ExplorationBudget, progress: (reach: Reach) => void): Promise<Exploration>;
}

/** @throws NemconError USAGE */
async function subjectOf(options: Options): Promise<Subject> {
  const { spec } = options;
  const bug = options.bug === undefined ? null : (await loadBugs()).bugNamed(options.bug);
  const protocol = protocolOf(options, bug);
  if (spec !== undefined && protocol !== undefined)
    throw usage(bug === null ? "Give either --spec or --protocol, not both." : "--bug is for the shipped machines.");
  if (protocol !== undefined) return machinesSubject(protocol, bug, options);
  if (spec === undefined)
    throw usage(
      `Name what to explore: --spec ${specNames.join("|")}, or --protocol ${Object.keys(protocols).join("|")}.`,
    );
  return specSubject(spec, options);
}

/** @throws NemconError USAGE */
function protocolOf({ protocol }: Options, bug: Bug | null): ProtocolName | undefined {
  if (bug === null) return protocol;
  if (protocol !== undefined && protocol !== bug.protocol)
    throw usage(`"${bug.name}" is a bug of ${bug.protocol}, not of ${protocol}: leave --protocol out.`);
  return bug.protocol;
}

async function machinesSubject(protocol: ProtocolName, bug: Bug | null, options: Options): Promise<Subject> {
  for (const option of ["rms", "ballots", "quorum"] as const)
    if (options[option] !== undefined) throw usage(`--${option} is for specifications, so it needs --spec.`);
  const model = await machinesOf(protocol, bug, options);
  const planted = bug === null ? "" : ` with the bug ${bug.name}`;
  return {
    unsafe: protocols[protocol].unsafe,
    names: { protocol, ...(bug !== null && { bug: bug.name }), budgets: budgetsOf(model) },
    words: `${protocol}${planted} can do with ${budgetWords(model)}`,
    search: (budget, progress) => exploreMachines(model, { ...budget, untilBroken: bug !== null }, progress),
  };
}

function specSubject(spec: SpecName, options: Options): Subject {
  if (options.trace !== undefined)
    throw usage("--trace is for the shipped machines: a specification has no processes to trace.");
  for (const option of machineOptions)
    if (options[option] !== undefined)
      throw usage(`--${option.replace(/[A-Z]/, "-$&").toLowerCase()} is for the shipped machines: --protocol.`);
  if (spec !== "paxos-commit")
    for (const option of ["acceptors", "ballots", "quorum"] as const)
      if (options[option] !== undefined) throw usage(`--${option}: ${spec} has no acceptors.`);
  const { rms = 3, acceptors = 3, ballots = 2, quorum = Math.floor(acceptors / 2) + 1 } = options;
  if (quorum > acceptors) throw usage(`--quorum ${quorum} is too large: there are ${acceptors} acceptors.`);
  const system = specNamed(spec, { rms, acceptors, ballots, quorum });
  return {
    unsafe: null,
    names: { spec },
    words: `${spec} can do`,
    search: (budget, progress) => explore(system, budget, progress),
  };
}

function exitOf({ violations, complete }: Exploration): ExitCode {
  if (violations.length > 0) return exit.failed;
  return complete ? exit.done : exit.unknown;
}

async function run(options: Options, shell: Shell): Promise<void> {
  const { output, signal } = shell;
  const { states, seconds = LARGEST_SECONDS } = options;
  const subject = await subjectOf(options);
  const started = performance.now();
  const elapsedSeconds = (): number => (performance.now() - started) / 1000;
  const exploration = await subject.search({ states, seconds, signal }, (reach) => {
    if (elapsedSeconds() >= PROGRESS_AFTER_SECONDS)
      output.status(`${reached(reach)}, ${elapsedSeconds().toFixed(0)} s`);
  });
  output.status("");
  const events = exploration.violations[0]?.events ?? [];
  if (options.trace !== undefined && events.length > 0) writeTrace(options.trace, mergeTraces([events]));
  if (output.json) output.document(documentOf(subject, exploration));
  else {
    tell(subject, exploration, elapsedSeconds(), output);
    tellTrace(options.trace, events.length > 0, output);
  }
  shell.exitCode = exitOf(exploration);
}

function tellTrace(file: string | undefined, isWritten: boolean, output: Output): void {
  if (file === undefined) return;
  if (isWritten) output.answer(`the first counterexample is in ${file}: nemcon check ${file}`);
  else output.note(`Nothing was written to ${file}: no rule is broken.`);
}

function documentOf({ names }: Subject, exploration: Exploration): Json {
  const { distinct, generated, depth, complete, violations, collisionProbability } = exploration;
  const shown = violations.map(({ rule, count, trace }) => ({
    rule,
    count,
    trace: trace.map(({ label, state }) => ({ label, state: { ...state } })),
  }));
  return { ...names, distinct, generated, depth, complete, violations: shown, collisionProbability };
}

function tell({ words, unsafe }: Subject, exploration: Exploration, seconds: number, output: Output): void {
  const { violations, complete, stopped, distinct, collisionProbability } = exploration;
  for (const broken of violations) output.answer(counterexample(output, broken));
  const how = complete
    ? `everything that ${words}; the probability that a state was missed is below ${collisionProbability.toExponential(0)}`
    : `stopped (${stopped}) before exploring everything that ${words}`;
  output.answer(`${reached(exploration)}: ${how}`);
  output.note(
    `${seconds.toFixed(1)} s, ${number(Math.round(distinct / Math.max(seconds, 0.001)))} distinct states a second`,
  );
  if (violations.length > 0) output.answer(`${output.style("red", "INVALID")}: broken rules: ${violations.length}`);
  else if (complete && unsafe !== null)
    output.answer(
      `${output.style("yellow", "HOLDS")}: within these budgets. Beyond them the protocol is not safe: ${unsafe}`,
    );
  else if (complete) output.answer(`${output.style("green", "VALID")}: no state and no step breaks a rule`);
  else output.answer(`${output.style("yellow", "UNKNOWN")}: no rule is broken in the explored part`);
}
