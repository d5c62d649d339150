/**
 * The demonstration: runs a workload over the banks, kills the coordinator meanwhile, and compares every answer with
 * the databases.
 */

import { connect, NemconError, type Client } from "../../node/client/index.ts";
import type { Bank, Judge, Verdict, Workload } from "../index.ts";
import { DevBranches, type ListedBranch, type DevLayout, type Supervisor } from "../cluster/index.ts";
import { Load, pause, TRANSACTION_MS } from "./load.ts";
import { leave, type Left } from "./coordinator-loss.ts";

export interface DemoOptions {
  /** How long the load runs before the kill, and again after the recovery. */
  readonly seconds: number;
  readonly concurrency: number;
}

/** Everything that was measured. Times in milliseconds, money in cents. */
export interface DemoFigures {
  readonly workload: string;
  readonly seed: number;
  readonly submitted: number;
  readonly committed: number;
  readonly aborted: Readonly<Record<string, number>>;
  readonly refused: Readonly<Record<string, number>>;
  readonly unknown: number;
  /** Transactions whose first answer was unknown, so that the client asked for the outcome by the id. */
  readonly asked: number;
  readonly types: Readonly<Record<string, number>>;
  /** Transactions a second in the first act, including the outage. */
  readonly perSecond: number;
  /** The last kill of the first act, and how many kills there were. */
  readonly killed: Killed & { readonly kills: number };
  /** Results of the second act; empty where the cluster has one coordinator, or fewer than three acceptors. */
  readonly left: readonly Left[];
  readonly branchesLeft: number;
  readonly verdict: Verdict;
}

export interface Killed {
  readonly name: string;
  /** Transactions that clients waited for at the moment of the kill. */
  readonly underway: number;
  /** Branches in doubt while the coordinator was down, and the locks that they held. */
  readonly inDoubt: number;
  readonly locks: number;
  /** Answers that clients got from the other coordinators while this one was down. */
  readonly answeredMeanwhile: number;
  readonly downMs: number;
  /** From the coordinator's restart until all these branches had ended; null: it took longer than a minute. */
  readonly resolvedMs: number | null;
  /** From the kill until all these branches had ended; null: as for `resolvedMs`. */
  readonly inDoubtMs: number | null;
}

/** Reports the progress of the demonstration to the user. */
export interface DemoTeller {
  loading(): void;
  killed(name: string, pid: number | null, underway: number): void;
  inDoubt(branches: readonly ListedBranch[], downMs: number, answered: number): void;
  back(killed: Killed): void;
  secondAct(): void;
  left(left: Left): void;
  working<T>(label: string, work: Promise<T>): Promise<T>;
}

/** How long the coordinator stays down, so that the branches in doubt can be shown. */
const DOWN_MS = 1_000;
const RECOVERY_BOUND_MS = 60_000;
/** How long the kill waits for a branch in doubt, so that there is one to show. */
const MOMENT_BOUND_MS = 2_000;
const MOST_KILLS = 3;

export interface DemoStage {
  readonly layout: DevLayout;
  readonly supervisor: Supervisor;
  /** Its databases have been filled with `prepare`. */
  readonly workload: Workload;
}

export function banksOf({ participants }: DevLayout): Bank[] {
  return participants.map(({ name, database }) => ({ name, file: database }));
}

export async function demonstrate(
  { layout, supervisor, workload }: DemoStage,
  options: DemoOptions,
  tell: DemoTeller,
): Promise<DemoFigures> {
  const [target] = layout.coordinators;
  if (target === undefined) throw new NemconError("USAGE", "The demonstration needs a coordinator.");
  const banks = banksOf(layout);
  const settings = {
    defaultTimeoutMs: TRANSACTION_MS,
    protocol: "2pc",
    retryBudget: { ratio: 0.1, reserve: options.concurrency * 4 },
  };
  const addresses = layout.coordinators.map(({ address }) => address);
  const everyone = connect(addresses, settings);
  // Most clients use the coordinator that will be killed. The others go on meanwhile, as far as locks let them.
  const mostly = connect(target.address, settings);
  const elsewhere = connect(addresses.slice(1).concat(addresses.length === 1 ? addresses : []), settings);
  const branches = new DevBranches(layout.participants);
  try {
    await tell.working("Waiting for the banks", linked(everyone, banks));
    // Branches that an earlier run left in doubt must end before the databases are read.
    const clean = await branches.until((open) => open.length === 0, RECOVERY_BOUND_MS);
    if (!clean)
      throw new NemconError("OVERLOADED", "The banks still have open branches of other transactions. Try again later.");
    const judge = workload.begin(banks);
    const load = new Load({ everyone, mostly, elsewhere }, { workload, judge }, options.concurrency);
    tell.loading();
    load.start();
    await tell.working("Running", pause(options.seconds * 1_000));

    const killed = await killInDoubt(target.name, { supervisor, branches, load, tell });

    await tell.working("Running", pause(options.seconds * 1_000));
    await tell.working("Finishing the transactions in flight", load.stop());
    const acts = await secondAct({ layout, supervisor, workload }, { judge, branches }, options, tell);
    await branches.until((open) => open.length === 0, RECOVERY_BOUND_MS);
    const open = await branches.open();
    return figures(workload, [load, ...acts.loads], judge.verdict(), { killed, left: acts.left }, open.length);
  } finally {
    branches.close();
    for (const client of [everyone, mostly, elsewhere]) client.close();
  }
}

/** Kills the coordinator under two-phase commit, and again under Paxos Commit, to compare the two (coordinator-loss.ts). */
async function secondAct(
  { layout, supervisor, workload }: DemoStage,
  { judge, branches }: { readonly judge: Judge; readonly branches: DevBranches },
  { seconds, concurrency }: DemoOptions,
  tell: DemoTeller,
): Promise<{ readonly left: readonly Left[]; readonly loads: readonly Load[] }> {
  const [target, other] = layout.coordinators;
  const [acceptor] = layout.acceptors;
  if (target === undefined || other === undefined || layout.acceptors.length < 3) return { left: [], loads: [] };
  tell.secondAct();
  const left: Left[] = [];
  const loads: Load[] = [];
  for (const [protocol, down] of [
    ["2pc", null],
    ["paxos-commit", acceptor?.name ?? null],
  ] as const) {
    const reserve = concurrency * 4;
    const one = connect(target.address, {
      defaultTimeoutMs: TRANSACTION_MS,
      protocol,
      retryBudget: { ratio: 0.1, reserve },
    });
    try {
      const play = { supervisor, branches, coordinator: target.name };
      // Repeated where no branch was in doubt at the moment of the kill.
      for (let kills = 1; ; kills += 1) {
        const load = new Load({ everyone: one, mostly: one, elsewhere: one }, { workload, judge }, concurrency);
        loads.push(load);
        const seen = await tell.working(`Waiting under ${protocol}`, leave(protocol, down, load, play, seconds));
        if (seen.inDoubt === 0 && kills < MOST_KILLS) continue;
        tell.left(seen);
        left.push(seen);
        break;
      }
    } finally {
      one.close();
    }
  }
  return { left, loads };
}

interface Scene {
  readonly supervisor: Supervisor;
  readonly branches: DevBranches;
  readonly load: Load;
  readonly tell: DemoTeller;
}

/** Kills the coordinator, up to three times, until a kill leaves a branch in doubt. */
async function killInDoubt(name: string, scene: Scene): Promise<DemoFigures["killed"]> {
  for (let kills = 1; ; kills += 1) {
    const killed = await kill(name, scene);
    if (killed.inDoubt > 0 || kills === MOST_KILLS) return { ...killed, kills };
    await pause(DOWN_MS);
  }
}

/** Kills a coordinator under load, counts what it leaves in doubt, and starts it again. */
async function kill(name: string, { supervisor, branches, load, tell }: Scene): Promise<Killed> {
  // A transaction id begins with the name of the coordinator that gave it out.
  const inDoubt = ({ transaction, state }: ListedBranch): boolean =>
    state === "in-doubt" && transaction.startsWith(`${name}.`);
  await branches.until((open) => open.some(inDoubt), MOMENT_BOUND_MS);
  const { underway } = load;
  const answeredBefore = load.answers.length;
  const pid = supervisor.pid(name);
  const killedMs = performance.now();
  await supervisor.hold(name);
  tell.killed(name, pid, underway);
  await pause(DOWN_MS);
  const stuck = (await branches.open()).filter(inDoubt);
  const downMs = performance.now() - killedMs;
  const answeredMeanwhile = load.answers.length - answeredBefore;
  tell.inDoubt(stuck, downMs, answeredMeanwhile);
  const releasedMs = performance.now();
  await supervisor.release(name);
  const ids = new Set(stuck.map(({ transaction }) => transaction));
  const resolved = await branches.until(
    (open) => !open.some(({ transaction }) => ids.has(transaction)),
    RECOVERY_BOUND_MS,
  );
  const nowMs = performance.now();
  const killed = {
    name,
    underway,
    inDoubt: stuck.length,
    locks: stuck.reduce((sum, { locks }) => sum + locks.length, 0),
    answeredMeanwhile,
    downMs,
    resolvedMs: resolved ? nowMs - releasedMs : null,
    inDoubtMs: resolved ? nowMs - killedMs : null,
  };
  tell.back(killed);
  return killed;
}

function figures(
  workload: Workload,
  loads: readonly Load[],
  verdict: Verdict,
  { killed, left }: Pick<DemoFigures, "killed" | "left">,
  branchesLeft: number,
): DemoFigures {
  const aborted: Record<string, number> = {};
  const refused: Record<string, number> = {};
  let committed = 0;
  let unknown = 0;
  const [first] = loads;
  if (first === undefined) throw new Error("no load was run");
  const isResolved = killed.resolvedMs !== null && left.every(({ resolvedMs }) => resolvedMs !== null);
  const answers = loads.flatMap((load) => load.answers);
  const types = new Map<string, number>();
  for (const load of loads) for (const [type, count] of load.types) types.set(type, (types.get(type) ?? 0) + count);
  for (const { outcome } of answers) {
    if (outcome.kind === "committed") committed += 1;
    else if (outcome.kind === "aborted") aborted[outcome.reason] = (aborted[outcome.reason] ?? 0) + 1;
    else if (outcome.kind === "refused") refused[outcome.reason] = (refused[outcome.reason] ?? 0) + 1;
    else unknown += 1;
  }
  return {
    workload: workload.name,
    seed: workload.seed,
    submitted: answers.length,
    committed,
    aborted,
    refused,
    unknown,
    asked: loads.reduce((sum, { asked }) => sum + asked, 0),
    types: Object.fromEntries(types),
    perSecond: Math.round((first.answers.length / first.elapsedMs) * 1_000),
    killed,
    left,
    branchesLeft,
    verdict: branchesLeft === 0 && isResolved ? verdict : { ...verdict, valid: false },
  };
}

/** Waits until every bank answers a query through the coordinator, and so has a link to it. */
async function linked(client: Client, banks: readonly Bank[]): Promise<void> {
  const endMs = performance.now() + RECOVERY_BOUND_MS;
  for (const { name } of banks) {
    for (;;) {
      try {
        await client.query(name, "SELECT 1");
        break;
      } catch (thrown) {
        if (!NemconError.is(thrown) || performance.now() > endMs) throw thrown;
        await pause(25);
      }
    }
  }
}
