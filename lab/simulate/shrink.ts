/**
 * Makes a schedule that breaks a rule as small as possible: it removes what is not needed (delta debugging: Zeller,
 * Hildebrandt 2002, "Simplifying and Isolating Failure-Inducing Input"), and simplifies the rest.
 */

import { needsAcceptors } from "./capabilities.ts";
import type { ByHandAct } from "./actors/operator.ts";
import type { Fault } from "./world/faults.ts";
import { found, type RuleName } from "./checks/judges.ts";
import { runSchedule, type ScheduleOutcome, type RunOptions } from "./run.ts";
import { isBalanced } from "./actors/transfers.ts";
import { nodesOf, replacedIn } from "./schedule/schedule.ts";
import type { ClientRetry, KeyedRequest, PlannedTransaction, PlannedWorker, Schedule } from "./schedule/scheduled.ts";

export interface Shrunk {
  readonly schedule: Schedule;
  readonly outcome: ScheduleOutcome;
  /** How many runs it took. */
  readonly runs: number;
}

/** The highest number of runs that are tried. */
const RUNS = 3_000;

/** A part that can be removed from a schedule. */
type Part =
  | { readonly is: "transaction"; readonly what: PlannedTransaction; readonly number: number }
  | { readonly is: "client retry"; readonly what: ClientRetry }
  | { readonly is: "keyed"; readonly what: KeyedRequest }
  | { readonly is: "worker"; readonly what: PlannedWorker }
  | { readonly is: "relayed"; readonly atMs: number }
  | { readonly is: "act"; readonly what: ByHandAct }
  | { readonly is: "fault"; readonly what: Fault };

/**
 * @param schedule a schedule that breaks the rule
 * @param options the options that it was run with, including a planted bug
 * @returns a part of the schedule that breaks the same rule, and from which nothing more can be removed
 */
export async function shrink(schedule: Schedule, rule: RuleName, options: RunOptions = {}): Promise<Shrunk> {
  const shrinker = new Shrinker(rule, options);
  return shrinker.shrink(schedule);
}

class Shrinker {
  private readonly rule: RuleName;
  private readonly options: RunOptions;
  private runs = 0;

  constructor(rule: RuleName, options: RunOptions) {
    this.rule = rule;
    this.options = options;
  }

  async shrink(first: Schedule): Promise<Shrunk> {
    const whole = await runSchedule(first, { ...this.options, until: [this.rule] });
    if (found(whole.violations, [this.rule]) === null) throw new Error(`the schedule does not break "${this.rule}"`);
    // Lists exactly the faults that happened, message by message. If the rule is not broken then, the schedule stays as
    // it was drawn.
    const explicit = explicitOf(first, whole);
    let schedule = (await this.breaks(explicit)) ? explicit : first;
    for (let size = Number.POSITIVE_INFINITY; sizeOf(schedule) < size && this.runs < RUNS;) {
      size = sizeOf(schedule);
      schedule = await this.without(schedule);
      schedule = await this.plainer(schedule);
    }
    const outcome = await runSchedule(schedule, { ...this.options, until: [this.rule] });
    return { schedule, outcome, runs: this.runs };
  }

  private async breaks(schedule: Schedule): Promise<boolean> {
    if (this.runs >= RUNS || !isWhole(schedule)) return false;
    this.runs += 1;
    const { violations } = await runSchedule(schedule, { ...this.options, until: [this.rule] });
    return found(violations, [this.rule]) !== null;
  }

  /** Removes as many parts as possible: half of them at a time at first, single ones at the end. */
  private async without(schedule: Schedule): Promise<Schedule> {
    let parts = partsOf(schedule);
    for (let chunk = Math.ceil(parts.length / 2); chunk >= 1; chunk = chunk === 1 ? 0 : Math.ceil(chunk / 2)) {
      for (let at = 0; at < parts.length;) {
        const fewer = [...parts.slice(0, at), ...parts.slice(at + chunk)];
        if (await this.breaks(scheduleOf(schedule, fewer))) parts = fewer;
        else at += chunk;
      }
    }
    return scheduleOf(schedule, parts);
  }

  /** Simplifies the cluster, the times and the transactions, as long as the rule is still broken. */
  private async plainer(schedule: Schedule): Promise<Schedule> {
    let plain = schedule;
    for (const change of changesOf(schedule)) {
      const next = change(plain);
      if (JSON.stringify(next) !== JSON.stringify(plain) && (await this.breaks(next))) plain = next;
    }
    return plain;
  }
}

function explicitOf(schedule: Schedule, { faults }: ScheduleOutcome): Schedule {
  const isMessage = (fault: Fault): fault is Fault & { kind: "message" } => fault.kind === "message";
  return {
    ...schedule,
    faults: faults.filter((fault) => !isMessage(fault)),
    messages: faults.filter(isMessage),
  };
}

function partsOf({ transactions, clientRetries, keyed, workers, relay, acts, faults, messages }: Schedule): Part[] {
  return [
    ...faults.map((what): Part => ({ is: "fault", what })),
    ...(messages ?? []).map((what): Part => ({ is: "fault", what })),
    ...clientRetries.map((what): Part => ({ is: "client retry", what })),
    ...keyed.map((what): Part => ({ is: "keyed", what })),
    ...workers.map((what): Part => ({ is: "worker", what })),
    ...(relay?.sentAtMs ?? []).map((atMs): Part => ({ is: "relayed", atMs })),
    ...acts.map((what): Part => ({ is: "act", what })),
    ...transactions.map((what, number): Part => ({ is: "transaction", what, number })),
  ];
}

function scheduleOf(schedule: Schedule, parts: readonly Part[]): Schedule {
  const kept = parts.filter((part) => part.is === "transaction");
  const numbers = new Map(kept.map(({ number }, at) => [number, at]));
  const faults = parts.filter((part) => part.is === "fault").map(({ what }) => what);
  const messages = faults.filter((fault): fault is Fault & { kind: "message" } => fault.kind === "message");
  const clientRetries: ClientRetry[] = [];
  const acts: ByHandAct[] = [];
  const sentAtMs = parts.filter((part) => part.is === "relayed").map(({ atMs }) => atMs);
  for (const part of parts) {
    const of = part.is === "client retry" || part.is === "act" ? numbers.get(part.what.of) : undefined;
    if (part.is === "client retry" && of !== undefined) clientRetries.push({ ...part.what, of });
    if (part.is === "act" && of !== undefined) acts.push({ ...part.what, of });
  }
  return {
    ...schedule,
    transactions: kept.map(({ what }) => what),
    clientRetries,
    keyed: parts.filter((part) => part.is === "keyed").map(({ what }) => what),
    workers: parts.filter((part) => part.is === "worker").map(({ what }) => what),
    relay: schedule.relay === undefined || sentAtMs.length === 0 ? undefined : { ...schedule.relay, sentAtMs },
    acts,
    faults: faults.filter((fault) => fault.kind !== "message"),
    messages: schedule.messages === null ? null : messages,
  };
}

/** Whether all nodes that the schedule names exist, and its transactions can run on them. */
function isWhole(schedule: Schedule): boolean {
  const nodes = new Set([...nodesOf(schedule.setup), ...replacedIn(schedule.setup)]);
  const { transactions, keyed, workers, acts, faults, messages, setup } = schedule;
  return (
    transactions.every(({ work }) => schedule.workload !== "money" || isBalanced(work)) &&
    [...transactions, ...keyed].every(
      ({ protocol, coordinator, work }) =>
        coordinator < setup.coordinators &&
        (setup.acceptors > 0 || !needsAcceptors(protocol)) &&
        Object.keys(work).every((node) => nodes.has(node)),
    ) &&
    keyed.every(({ keyAt }) => keyAt === undefined || nodes.has(keyAt)) &&
    // Only a node that serves can be replaced.
    faults.filter((fault) => fault.kind === "replaced").every(({ node }, at) => node === `R${at + 1}`) &&
    workers.every(({ home, effectAt }) => nodes.has(home) && nodes.has(effectAt)) &&
    faults.filter(({ kind }) => kind === "lost for good").length * 2 < Math.max(1, setup.acceptors) &&
    [...acts, ...faults, ...(messages ?? [])].flatMap(namedBy).every((node) => nodes.has(node))
  );
}

/** @returns the names in a fault or in an operator's act */
function namedBy(fault: Fault | ByHandAct): string[] {
  if ("by" in fault) return [fault.node, fault.by];
  if ("node" in fault) return [fault.node];
  if ("side" in fault) return [...fault.side];
  return "a" in fault ? [fault.a, fault.b] : [fault.from, fault.to];
}

/** Renames the nodes, so that those that transactions use have the first names of their role. */
function renamed(schedule: Schedule): Schedule {
  const nodes = nodesOf(schedule.setup);
  const coordinators = nodes.filter((node) => node.startsWith("C"));
  const participants = nodes.filter((node) => node.startsWith("P"));
  const all = [...schedule.transactions, ...schedule.keyed];
  const begins = (node: string): boolean => all.some(({ coordinator }) => coordinators[coordinator] === node);
  const works = (node: string): boolean =>
    all.some(({ work }) => node in work) ||
    schedule.workers.some(({ home, effectAt }) => node === home || node === effectAt);
  const names = new Map([...inOrder(coordinators, begins), ...inOrder(participants, works)]);
  const to = (node: string): string => names.get(node) ?? node;
  const fault = <F extends Fault>(each: F): F =>
    "node" in each
      ? { ...each, node: to(each.node) }
      : "side" in each
        ? { ...each, side: each.side.map(to) }
        : "a" in each
          ? { ...each, a: to(each.a), b: to(each.b) }
          : { ...each, from: to(each.from), to: to(each.to) };
  const places = ({ coordinator, work }: PlannedTransaction | KeyedRequest) => ({
    coordinator: coordinators.indexOf(to(coordinators[coordinator] ?? "")),
    work: Object.fromEntries(Object.entries(work).map(([node, items]) => [to(node), items])),
  });
  return {
    ...schedule,
    transactions: schedule.transactions.map((each) => ({
      ...each,
      ...places(each),
      initiator: each.initiator === null ? null : to(each.initiator),
    })),
    keyed: schedule.keyed.map((each) => ({
      ...each,
      ...places(each),
      ...(each.keyAt !== undefined && { keyAt: to(each.keyAt) }),
    })),
    workers: schedule.workers.map((each) => ({ ...each, home: to(each.home), effectAt: to(each.effectAt) })),
    acts: schedule.acts.map((each) => ({ ...each, node: to(each.node) })),
    faults: schedule.faults.map(fault),
    messages: schedule.messages?.map(fault) ?? null,
  };
}

/** @returns pairs of old and new names: nodes for which `isBusy` holds get the first names */
function inOrder(names: readonly string[], isBusy: (name: string) => boolean): (readonly [string, string])[] {
  const sorted = [...names.filter(isBusy), ...names.filter((name) => !isBusy(name))];
  return sorted.map((name, at) => [name, names[at] ?? name]);
}

function sizeOf(schedule: Schedule): number {
  const { setup, transactions, keyed } = schedule;
  const items = [...transactions, ...keyed].reduce((sum, { work }) => sum + Object.values(work).flat().length, 0);
  return partsOf(schedule).length + items + setup.participants + setup.spares + setup.acceptors + setup.coordinators;
}

type Change = (schedule: Schedule) => Schedule;

function changesOf(schedule: Schedule): Change[] {
  const setup =
    (change: Partial<Schedule["setup"]>): Change =>
    (each) => ({ ...each, setup: { ...each.setup, ...change } });
  const { participants, coordinators, acceptors, spares } = schedule.setup;
  return [
    setup({ coordinators: 1 }),
    renamed,
    ...[1, 2, 3, 4].filter((count) => count < participants).map((count) => setup({ participants: count })),
    ...(schedule.protocol === "mixed" ? [setup({ acceptors: 0, defaultProtocol: "2pc" })] : []),
    ...[1, 3].filter((count) => count < acceptors).map((count) => setup({ acceptors: count })),
    setup({ coordinators: Math.min(coordinators, 2) }),
    ...[0, 1].filter((count) => count < spares).map((count) => setup({ spares: count })),
    setup({ successors: null }),
    setup({ turnMs: 0 }),
    setup({ noticeMs: 0 }),
    setup({ latencyMs: { min: 5, max: 5 } }),
    setup({ journalBytes: null }),
    setup({ lockWaitMs: 0 }),
    setup({ queue: 1_000 }),
    ...schedule.transactions.flatMap((planned, at) => smaller(planned, at)),
    ...schedule.transactions.map((_, at) => changed(at, (each) => ({ ...each, timeoutMs: 0 }))),
    ...schedule.transactions.map((_, at) => changed(at, (each) => ({ ...each, initiator: null }))),
    ...schedule.transactions.map((_, at) => changed(at, (each) => ({ ...each, manner: null }))),
    ...(schedule.protocol === "mixed" ? schedule.transactions.map((_, at) => changed(at, inTwoPhase)) : []),
    ...schedule.keyed.flatMap((_, at) => [
      keyedChanged(at, { coordinator: 0 }),
      keyedChanged(at, { timeoutMs: 0 }),
      keyedChanged(at, { id: null }),
      ...(schedule.protocol === "mixed" ? [keyedChanged(at, { protocol: "2pc" })] : []),
    ]),
    ...new Set(schedule.keyed.flatMap(({ work }) => Object.keys(work))).values().map(withoutKeyedBranch),
  ];
}

/** Two-phase commit instead of another protocol: it can do everything that a transaction may ask for. */
function inTwoPhase(planned: PlannedTransaction): PlannedTransaction {
  return { ...planned, protocol: "2pc" };
}

/** Changes that remove one branch from a transaction, or one item of work. */
function smaller({ work }: PlannedTransaction, at: number): Change[] {
  const nodes = Object.keys(work);
  return [
    ...nodes.map((node) =>
      changed(at, (each) => {
        const left = Object.entries(each.work).filter(([name]) => name !== node);
        if (left.length === 0) return each;
        return { ...each, work: Object.fromEntries(left), initiator: each.initiator === node ? null : each.initiator };
      }),
    ),
    ...nodes.flatMap((node) =>
      (work[node] ?? []).map((item) =>
        changed(at, (each) => {
          const left = (each.work[node] ?? []).filter((other) => other !== item);
          return left.length === 0 ? each : { ...each, work: { ...each.work, [node]: left } };
        }),
      ),
    ),
  ];
}

function keyedChanged(at: number, change: Partial<KeyedRequest>): Change {
  return (schedule) => ({
    ...schedule,
    keyed: schedule.keyed.map((each, index) => (index === at ? { ...each, ...change } : each)),
  });
}

/** Removes a participant from all requests with a key, so that those that are the same stay the same. */
function withoutKeyedBranch(node: string): Change {
  return (schedule) => ({
    ...schedule,
    keyed: schedule.keyed.map((each) => {
      const left = Object.entries(each.work).filter(([name]) => name !== node);
      return left.length === 0 ? each : { ...each, work: Object.fromEntries(left) };
    }),
  });
}

function changed(at: number, change: (planned: PlannedTransaction) => PlannedTransaction): Change {
  return (schedule) => ({
    ...schedule,
    transactions: schedule.transactions.map((each, index) => (index === at ? change(each) : each)),
  });
}
