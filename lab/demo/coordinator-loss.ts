/**
 * The demonstration's second act: the coordinator is killed under two protocols. Two-phase commit waits until it is
 * back. Under Paxos Commit another coordinator finds the votes at the acceptors and decides, even if one of three
 * acceptors is down too.
 */

import type { DevBranches, ListedBranch, Supervisor } from "../cluster/index.ts";
import { pause, type Load } from "./load.ts";

/** How the branches ended that a killed coordinator left in doubt. Times are in milliseconds from the kill. */
export interface Left {
  readonly protocol: string;
  /** The coordinator that was killed. */
  readonly coordinator: string;
  /** The acceptor that was down at the same time; null: none. */
  readonly acceptor: string | null;
  readonly inDoubt: number;
  readonly locks: number;
  /** One of these branches, to show as an example. */
  readonly example: ListedBranch | null;
  /** How long the branches were watched while the coordinator was down. */
  readonly watchedMs: number;
  /** Branches that were still in doubt when the coordinator was started again. */
  readonly blocked: number;
  /** When the last of these branches had ended; null: it took longer than a minute. */
  readonly resolvedMs: number | null;
}

export interface Play {
  readonly supervisor: Supervisor;
  readonly branches: DevBranches;
  readonly coordinator: string;
}

/** How long the branches are watched: longer than Paxos Commit needs to end them. */
const WATCH_MS = 3_000;
const LONGER_WATCH_MS = 20_000;
const UNDERWAY_MS = 100;
const RECOVERY_BOUND_MS = 60_000;
const MOMENT_BOUND_MS = 2_000;

/**
 * Runs the load until a branch is in doubt, then kills its coordinator. Starts the coordinator again when none of these
 * branches is in doubt any more, or after WATCH_MS.
 *
 * @param load runs under `protocol`; this function starts and stops it
 */
export async function leave(
  protocol: string,
  acceptor: string | null,
  load: Load,
  { supervisor, branches, coordinator }: Play,
  seconds: number,
): Promise<Left> {
  const mine = ({ transaction, state }: ListedBranch): boolean =>
    state === "in-doubt" && transaction.startsWith(`${coordinator}.`);
  if (acceptor !== null) await supervisor.hold(acceptor);
  load.start();
  await pause((seconds * 1_000) / 4);
  await branches.until((open) => open.some(mine), MOMENT_BOUND_MS);
  load.beginNoMore();
  const killedMs = performance.now();
  await supervisor.hold(coordinator);
  // Messages that were on their way when the coordinator died arrive first.
  await pause(UNDERWAY_MS);
  const stuck = (await branches.open()).filter(mine);
  const ids = new Set(stuck.map(({ transaction }) => transaction));
  const isOver = (open: readonly ListedBranch[]): boolean => !open.some(({ transaction }) => ids.has(transaction));
  // Where acceptors decide, the branches end by themselves, and this returns then; on a busy machine that takes longer.
  const alone = await branches.until(isOver, acceptor === null ? WATCH_MS : LONGER_WATCH_MS);
  const watchedMs = performance.now() - killedMs;
  const blocked = alone ? 0 : (await branches.open()).filter(({ transaction }) => ids.has(transaction)).length;
  await Promise.all([supervisor.release(coordinator), ...(acceptor === null ? [] : [supervisor.release(acceptor)])]);
  const resolved = alone || (await branches.until(isOver, RECOVERY_BOUND_MS));
  const resolvedMs = alone ? watchedMs : performance.now() - killedMs;
  await load.stop();
  return {
    protocol,
    coordinator,
    acceptor,
    inDoubt: stuck.length,
    locks: stuck.reduce((sum, { locks }) => sum + locks.length, 0),
    example: stuck[0] ?? null,
    watchedMs,
    blocked,
    resolvedMs: resolved ? resolvedMs : null,
  };
}
