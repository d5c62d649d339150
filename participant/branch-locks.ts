/** What a branch holds, and who waits for whom. The console, `nemcon tx show` and `nemcon operator locks` all show this. */

import { setTimeout as delay } from "node:timers/promises";
import type { TransactionId } from "../protocols/index.ts";
import type { OperatedNode } from "../runtime/server/operator/index.ts";
import type { OpenResource } from "./open-resource.ts";
import { IN_DATABASE } from "./resources/external/own-tables.ts";

interface BranchLocks {
  readonly locks: string[];
  readonly waitsFor: TransactionId[];
  readonly waiters: TransactionId[];
  /** Sessions of the database server that wait, and are no branch of this participant, in words. */
  readonly waitingSessions: string[];
  /** Why the database server has not told its share; empty: it has, or there is none. */
  readonly locksUnknown: string;
}

interface LockSources extends Pick<OpenResource, "resource" | "outage" | "server"> {
  readonly engine: OperatedNode["engine"];
}

/** How long a server may take to tell of locks, in milliseconds. The console waits a little longer for the participant. */
const LOCKS_MS = 1_000;

/**
 * Joins what the participant knows with what its database server tells. The server is asked about one branch at a time,
 * and about none after `LOCKS_MS`, since the participant needs that connection for its own work.
 *
 * @param transactions the most wanted first
 * @returns the locks of those that have a branch here
 */
export async function locksOfBranches(
  sources: LockSources,
  transactions: readonly TransactionId[],
): Promise<Map<TransactionId, BranchLocks>> {
  const { engine, resource } = sources;
  const endMs = performance.now() + LOCKS_MS;
  const told = new Map<TransactionId, Partial<BranchLocks>>();
  for (const transaction of transactions)
    if (engine.isLive(transaction)) told.set(transaction, await locksInServer(sources, transaction, endMs));
  const waits = [...engine.liveIds()].flatMap((waiter) =>
    engine.waitsFor(waiter).map((holder) => ({ waiter, holder })),
  );
  const behind = Map.groupBy(waits, ({ holder }) => holder);
  return new Map(
    Array.from(told, ([transaction, inServer]) => {
      const { locks = [], waitsFor = [], waiters = [], waitingSessions = [], locksUnknown = "" } = inServer;
      const own = resource.locks(transaction).filter((lock) => lock !== IN_DATABASE || locks.length === 0);
      const joined = {
        locks: [...locks, ...own],
        waitsFor: [...new Set([...engine.waitsFor(transaction), ...waitsFor])],
        waiters: [...new Set([...(behind.get(transaction) ?? []).map(({ waiter }) => waiter), ...waiters])],
      };
      return [transaction, { ...joined, waitingSessions, locksUnknown }];
    }),
  );
}

async function locksInServer(
  { server, outage }: LockSources,
  transaction: TransactionId,
  endMs: number,
): Promise<Partial<BranchLocks>> {
  if (server === null) return {};
  const down = outage();
  if (down !== null) return { locksUnknown: down.why };
  if (performance.now() > endMs) return { locksUnknown: "The time ran out while the database told of other branches." };
  return Promise.race([
    server.locksOf(transaction).catch((error: unknown) => ({ locksUnknown: (error as Error).message })),
    delay(LOCKS_MS, { locksUnknown: "The database did not answer in time." }, { ref: false }),
  ]);
}
