/**
 * Ends deadlocks over several databases, which no server can see. While statements take long, the server is asked who
 * waits for whom, and the order of runtime/engine/locks/order.ts is applied to this participant's branches and their parts.
 */

import { BRIEF_MS, decideLockConflict, type LockHolder } from "../../../runtime/engine/index.ts";
import { overtakenBy, type BranchFailure } from "../external/resource.ts";
import type { ServerLockWait } from "./server.ts";

/** A branch's own transaction on the server, or a part that has joined it with a ticket. */
export interface LockUser extends LockHolder {
  /** Its name on the server. */
  readonly name: string;
  /** It runs on a service's connection, and may wait at any time until it votes. */
  readonly isPart?: boolean;
  readonly connection: { readonly id: number } | null;
  /** The call whose statements the server is running. */
  readonly running: { readonly sinceMs: number; readonly isAtOnce: boolean } | null;
  readonly stopped: BranchFailure | null;
  stop(why: BranchFailure): void;
}

export interface LockWatchOptions {
  readonly branches: () => Iterable<LockUser>;
  readonly lockWaits: () => Promise<readonly ServerLockWait[]>;
  readonly lookMs: number;
  /** How long a part may wait for a lock. The server itself ends the waits of branches. */
  readonly lockWaitMs: number;
}

export class LockWatch {
  private readonly options: LockWatchOptions;
  private isWatching = false;
  /** Since when the parts that waited at the last look have been waiting, by name. */
  private waitingSinceMs = new Map<string, number>();

  constructor(options: LockWatchOptions) {
    this.options = options;
  }

  /** Watches until no branch works any more. */
  begin(): void {
    if (this.isWatching) return;
    this.isWatching = true;
    setTimeout(() => {
      // If the server does not tell, its own limit for lock waits ends the deadlock.
      void this.look()
        .catch(() => undefined)
        .finally(() => {
          this.isWatching = false;
          if ([...this.options.branches()].some(({ phase }) => phase === "working")) this.begin();
        });
    }, this.options.lookMs).unref();
  }

  private async look(): Promise<void> {
    const { branches, lockWaits, lookMs, lockWaitMs } = this.options;
    // Taken before the server is asked: a connection may serve another branch by the time of the answer.
    const all = [...branches()].map((branch) => ({ branch, session: branch.connection?.id, running: branch.running }));
    const slow = all.filter(({ running }) => running !== null && performance.now() - running.sinceMs >= lookMs);
    const before = this.waitingSinceMs;
    this.waitingSinceMs = new Map();
    if (slow.length === 0) return;
    const waits = await lockWaits();
    const current = new Set([...branches()].map(({ name }) => name));
    for (const { branch, session, running } of slow) {
      if (running === null || branch.running !== running) continue;
      // A request to cancel does nothing if it arrives between two statements.
      if (branch.stopped !== null) branch.stop(branch.stopped);
      const own = waits.filter(({ waiter }) => waiter === session || waiter === branch.name);
      if (own.length === 0) continue;
      const sinceMs = branch.isPart === true ? (before.get(branch.name) ?? performance.now()) : running.sinceMs;
      const inTheWay = new Set(own.map(({ holder }) => holder));
      for (const { branch: holder, session: other = -1 } of all)
        if (current.has(holder.name) && (inTheWay.has(other) || inTheWay.has(holder.name)))
          decide(branch, { ...running, sinceMs }, holder);
      if (branch.isPart !== true) continue;
      this.waitingSinceMs.set(branch.name, sinceMs);
      if (performance.now() - sinceMs < lockWaitMs) continue;
      const detail = `The service that joined with a ticket waited for a lock for longer than times.lockWaitMs, ${lockWaitMs} ms.`;
      branch.stop({ reason: "CONFLICT", detail });
    }
  }
}

const OWN_LOCK: BranchFailure = {
  reason: "STATEMENT_REFUSED",
  detail:
    "The transaction waits for its own earlier call, which has locked the same row. Each ticket is a database transaction of its own, beside the participant's statements: change a row in one call only (docs/use/tickets.md).",
};

function decide(waiter: LockUser, { isAtOnce, sinceMs }: NonNullable<LockUser["running"]>, holder: LockUser): void {
  if (waiter.stopped !== null) return;
  if (waiter.transaction === holder.transaction) return waiter.stop(OWN_LOCK);
  const decision = decideLockConflict(waiter, isAtOnce, [holder]);
  if (decision === "holders-give-way") holder.stop(overtakenBy(waiter.transaction));
  else if (decision === "conflict" || (decision === "wait-briefly" && performance.now() - sinceMs > BRIEF_MS))
    waiter.stop({
      reason: "CONFLICT",
      detail: `${holder.transaction} is prepared, and holds a row that this transaction needs.`,
    });
}
