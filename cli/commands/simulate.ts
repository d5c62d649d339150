/** `nemcon simulate`: runs whole clusters in virtual time, under random faults that a seed repeats. */

import { Option, type Command } from "commander";
import {
  loadBugs,
  protocolNames,
  replay,
  safeRuns,
  simulate,
  hasExternalDatabases,
  storageKinds,
  type BrokenSchedule,
  type Bug,
  type FaultClass,
  type Protocols,
  type StorageKind,
  type Tally,
} from "../../lab/index.ts";
import { protocolNamed, protocols as shipped, type ProtocolName } from "../../protocols/index.ts";
import { exit, usage, type ExitCode } from "../../runtime/base/errors/index.ts";
import { between, positive } from "../arguments.ts";
import type { Json } from "../../runtime/api/index.ts";
import { type Output, counted } from "../output.ts";
import { withExamples, type Shell } from "../shell.ts";
import { commandFor, tellFaults, tellReplay } from "../simulate/tell.ts";

/** The choices of `--workload`. The soak runs each of them. */
export const workloads = ["operations", "money", "messages", "tickets", "convoys", "takeovers"] as const;

type WorkloadKind = Exclude<(typeof workloads)[number], "takeovers">;

interface Options {
  readonly protocol?: string;
  readonly seed: number;
  readonly schedules: number;
  readonly faults?: FaultClass;
  readonly workload?: WorkloadKind | "takeovers";
  readonly storage?: StorageKind;
  readonly workers?: number;
  readonly bug?: string;
  readonly trace?: string;
}

const LARGEST_SEED = 2 ** 31 - 1;
const LARGEST_SCHEDULES = 1_000_000_000;
const DEFAULT_SCHEDULES = 1_000;
/** Each of these opens real journals, and takes far longer. */
const DEFAULT_TAKEOVERS = 100;

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Runs the shipped coordinators, participants and acceptors in one process and in virtual time, under crashes, " +
        "lost and late messages, partitions, false suspicions, and faulty disks and clocks: docs/internals/lab.md. The same seed " +
        "gives the same run and the same hash. Exit codes: 0: no rule is broken; 1: a rule is broken, and a shortened schedule is shown; " +
        "2: no verdict, since it was stopped, or since no schedule showed the known error of the protocol.",
    )
    .addOption(
      new Option(
        "--protocol <name>",
        "the protocol; mixed: all safe protocols together in each schedule; safe: each safe protocol alone, then mixed (default)",
      ).choices(["safe", "mixed", ...protocolNames]),
    )
    .option("--seed <number>", "seed of the first schedule", between(0, LARGEST_SEED), 1)
    .option(
      "--schedules <number>",
      "number of schedules, for each protocol and for mixed",
      between(1, LARGEST_SCHEDULES),
      DEFAULT_SCHEDULES,
    )
    .addOption(
      new Option(
        "--faults <class>",
        "crashes: processes crash, but every message arrives in time; power-cut: all crash, and one restarts with an older " +
          "copy of its journal; all: every fault except power-cut (default: all)",
      ).choices(["all", "crashes", "power-cut"]),
    )
    .addOption(
      new Option(
        "--workload <name>",
        "operations: operations that can conflict; money: transfers between accounts, whose sum never changes; " +
          "messages: idempotency keys, messages and locks too, which only some schedules of the other workloads have; " +
          "tickets: services that join, and are late, die or get a request twice; implies --storage external-databases; " +
          "convoys: bursts of submits, with and without keys, that run as one transaction; also implies external databases; " +
          `takeovers: replicas share journals, and paused ones wake beside their successors; ${DEFAULT_TAKEOVERS} schedules by default ` +
          "(default: operations; mixed: either)",
      ).choices(workloads),
    )
    .addOption(
      new Option(
        "--storage <kind>",
        "local: one disk for each node (default); external-databases: participants use database servers that answer late " +
          "and lose connections; later-journals: rows of coordinators become durable some time after they were written; " +
          "shared-journals: both of these, and the rows of participants also become durable late",
      ).choices(storageKinds),
    )
    .option("--workers <number>", "threads (default: one for each processor)", positive)
    // Planted bugs are for those who work on nemcon: docs/internals/lab.md has their names, and the published package none.
    .addOption(new Option("--bug <name>").hideHelp())
    .option("--trace <file>", "write the trace of the broken schedule, or of the only one, for nemcon check")
    .action(() => {
      const { workload, ...options } = command.opts<Options>();
      if (workload !== "takeovers") return run({ ...options, ...(workload && { workload }) }, shell);
      const isGiven = command.getOptionValueSource("schedules") !== "default";
      return runTakeovers(isGiven ? options : { ...options, schedules: DEFAULT_TAKEOVERS }, shell);
    });
  withExamples(command, [
    ["nemcon simulate", "a thousand schedules for each safe protocol, and a thousand with all of them together"],
    [
      "nemcon simulate --protocol 3pc-plain",
      "how three-phase commit breaks when a slow node is mistaken for a crashed node",
    ],
    [
      "nemcon simulate --protocol 3pc-plain --faults crashes",
      "… and that it is correct when every message arrives in time",
    ],
    ["nemcon simulate --protocol 2pc --seed 7 --schedules 1 --trace run.ndjson", "one run, with its trace"],
  ]);
}

/** @throws NemconError USAGE */
function protocolsOf({ protocol }: Options, bug: Bug | null): readonly Protocols[] {
  if (bug !== null) {
    if (protocol === "mixed" || (protocol === undefined && bug.mixed === true)) return ["mixed"];
    if (protocol !== undefined && protocol !== bug.protocol)
      throw usage(`"${bug.name}" is a bug of ${bug.protocol}, not of ${protocol}: leave --protocol out.`);
    return [bug.protocol];
  }
  if (protocol !== undefined && protocol !== "safe") return [protocol as Protocols];
  return safeRuns;
}

/** @throws NemconError USAGE */
async function runTakeovers(options: Options, shell: Shell): Promise<void> {
  const other = (["protocol", "faults", "storage", "workers", "trace"] as const).find((name) => name in options);
  if (other !== undefined) throw usage(`--workload takeovers takes only --seed and --schedules: leave out --${other}.`);
  await (await import("../simulate/takeovers.ts")).simulateTakeovers(options, shell);
}

async function run(options: Options & { readonly workload?: WorkloadKind }, shell: Shell): Promise<void> {
  const { output, signal } = shell;
  const { seed, schedules, workers, bug = null, trace } = options;
  const planted = bug === null ? null : (await loadBugs()).bugNamed(bug);
  const faults = options.faults ?? planted?.faults ?? "all";
  const workload = options.workload ?? planted?.workload;
  const storage =
    options.storage ?? (workload === "tickets" || workload === "convoys" ? "external-databases" : "local");
  if (workload === "convoys" && !hasExternalDatabases(storage))
    throw usage("--workload convoys needs --storage external-databases or shared-journals.");
  if (workload === "tickets" && (storage !== "external-databases" || faults === "power-cut"))
    throw usage("--workload tickets runs over external databases: leave out --storage, and --faults power-cut.");
  if (storage !== "local" && faults === "power-cut") throw usage("--faults power-cut needs --storage local.");
  const isRefused = (name: string): boolean =>
    hasExternalDatabases(storage) && protocolNamed(name)?.needsSharedLog === true;
  if (options.protocol !== undefined && isRefused(options.protocol))
    throw usage(`Participants with an external database refuse ${options.protocol}: name another protocol.`);
  const started = performance.now();
  const seconds = (): number => (performance.now() - started) / 1000;
  const protocols = protocolsOf(options, planted).filter((name) => !isRefused(name));
  const total = protocols.length * schedules;
  const counts = await simulate(
    protocols.map((protocol) => ({ protocol, seed, schedules, faults, storage, ...(workload && { workload }) })),
    {
      bug,
      signal,
      stopAtFirst: true,
      ...(workers === undefined ? {} : { workers }),
      progress: (so) =>
        output.status(`${number(so.schedules)} of ${counted(total, "schedule")}, ${rate(so.events, seconds())}`),
    },
  );
  const tallies = protocols.flatMap((protocol, at) => {
    const tally = counts[at];
    return tally === undefined || tally.schedules === 0 ? [] : [{ protocol, tally }];
  });
  output.status("");
  const elapsed = seconds();
  const first = tallies.flatMap(({ tally }) => tally.broken)[0];
  const shown = first ?? (schedules === 1 && tallies.length === 1 ? onlyOf(tallies, seed) : undefined);
  const replayed =
    shown === undefined
      ? null
      : await replay(shown, { faults, storage, workload: workload ?? null, bug, trace: trace ?? null });
  const isWhole = tallies.reduce((sum, { tally }) => sum + tally.schedules, 0) === total;
  const verdict = verdictOf({ broken: first, isWhole, faults, unsafe: unsafeIn(protocols) });
  if (output.json) output.document(documentOf(options, tallies, elapsed, replayed));
  else {
    for (const { protocol, tally } of tallies) tellTally(protocol, tally, output);
    output.note(`${elapsed.toFixed(1)} s, ${rate(eventsOf(tallies), elapsed)}`);
    if (replayed !== null && first !== undefined) tellReplay(first, options, replayed, output);
    if (trace !== undefined && replayed !== null) output.answer(`the trace is in ${trace}: nemcon check ${trace}`);
    output.answer(`${output.style(verdict.color, verdict.word)}: ${verdict.why}`);
  }
  shell.exitCode = verdict.code;
}

interface Verdict {
  readonly word: string;
  readonly color: "red" | "yellow" | "green";
  readonly why: string;
  readonly code: ExitCode;
}

interface Seen {
  readonly broken: BrokenSchedule | undefined;
  readonly isWhole: boolean;
  readonly faults: FaultClass;
  readonly unsafe: readonly string[];
}

function verdictOf({ broken, isWhole, faults, unsafe }: Seen): Verdict {
  if (broken !== undefined) {
    const why = `${broken.protocol} breaks "${broken.violations[0]?.rule ?? ""}"`;
    return { word: "INVALID", color: "red", why, code: exit.failed };
  }
  if (!isWhole)
    return {
      word: "UNKNOWN",
      color: "yellow",
      why: "stopped early; no rule was broken until then",
      code: exit.unknown,
    };
  if (unsafe.length === 0) return { word: "VALID", color: "green", why: "no rule is broken", code: exit.done };
  // A protocol that is known to be unsafe is not called valid because these schedules broke no rule.
  return faults === "crashes"
    ? {
        word: "HOLDS",
        color: "yellow",
        why: `as long as every message arrives in time. ${unsafe.join(". ")}`,
        code: exit.done,
      }
    : {
        word: "UNSAFE",
        color: "yellow",
        why: `${unsafe.join(". ")}. These schedules did not show it: try more`,
        code: exit.unknown,
      };
}

/** Says of each unsafe protocol why it is unsafe. */
function unsafeIn(runs: readonly Protocols[]): string[] {
  return runs.flatMap((run) => {
    const why = run === "mixed" ? null : shipped[run satisfies ProtocolName].unsafe;
    return why === null ? [] : [`${run} is not safe: ${why}`];
  });
}

function onlyOf(tallies: readonly { readonly protocol: Protocols }[], seed: number): BrokenSchedule | undefined {
  const only = tallies[0];
  return only && { protocol: only.protocol, seed, violations: [] };
}

function tellTally(protocol: Protocols, tally: Tally, output: Output): void {
  const { schedules, events, hash } = tally;
  output.answer(`${protocol}: ${counted(schedules, "schedule")}, ${counted(events, "event")}, hash ${hash}`);
  output.note(tellFaults(tally));
}

function eventsOf(tallies: readonly { readonly tally: Tally }[]): number {
  return tallies.reduce((sum, { tally }) => sum + tally.events, 0);
}

function number(count: number): string {
  return Math.round(count).toLocaleString("en-US");
}

function rate(events: number, seconds: number): string {
  return `${number(events / Math.max(seconds, 0.001))} events a second`;
}

type Replayed = Awaited<ReturnType<typeof replay>>;

function documentOf(
  options: Options,
  tallies: readonly { readonly protocol: Protocols; readonly tally: Tally }[],
  seconds: number,
  replayed: Replayed | null,
): Json {
  const events = eventsOf(tallies);
  const faults: Record<string, number> = {};
  for (const { tally } of tallies)
    for (const [name, count] of Object.entries(tally.faults)) faults[name] = (faults[name] ?? 0) + count;
  return {
    seed: options.seed,
    schedules: tallies.reduce((sum, { tally }) => sum + tally.schedules, 0),
    events,
    seconds,
    eventsPerSecond: Math.round(events / Math.max(seconds, 0.001)),
    faults,
    protocols: tallies.map(({ protocol, tally }) => ({
      protocol,
      schedules: tally.schedules,
      events: tally.events,
      hash: tally.hash,
    })),
    violations: tallies
      .flatMap(({ tally }) => tally.broken)
      .map((broken, at) => ({
        protocol: broken.protocol,
        seed: broken.seed,
        rules: broken.violations.map(({ rule, what }) => ({ rule, what })),
        command: commandFor(broken, options),
        shrunk: at === 0 && replayed !== null ? { schedule: replayed.schedule, diagram: replayed.diagram } : null,
      })),
    hash: tallies.map(({ tally }) => tally.hash).join(" "),
  };
}
