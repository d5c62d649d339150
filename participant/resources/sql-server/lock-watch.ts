/**
 * Ends deadlocks over several databases, which no server can see. While statements take long, the server is asked who
 * waits for whom, and the order of runtime/engine/locks/order.ts is applied to this participant's branches.
 */

import { BRIEF_MS, decideLockConflict } from "../../../runtime/engine/index.ts";
import { overtakenBy } from "../external/resource.ts";
import type { SqlBranch } from "./branch.ts";
import type { ServerLockWait } from "./server.ts";

export interface LockWatchOptions {
  readonly branches: () => Iterable<SqlBranch>;
  readonly lockWaits: () => Promise<readonly ServerLockWait[]>;
  readonly lookMs: number;
}

export class LockWatch {
  private readonly options: LockWatchOptions;
  private isWatching = false;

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
    const { branches, lockWaits, lookMs } = this.options;
    // Taken before the server is asked: a connection may serve another branch by the time of the answer.
    const all = [...branches()].map((branch) => ({ branch, session: branch.connection?.id, running: branch.running }));
    const slow = all.filter(({ running }) => running !== null && performance.now() - running.sinceMs >= lookMs);
    if (slow.length === 0) return;
    const waits = await lockWaits();
    const current = new Set(branches());
    for (const { branch, session, running } of slow) {
      if (running === null || branch.running !== running) continue;
      // A request to cancel does nothing if it arrives between two statements.
      if (branch.stopped !== null) branch.stop(branch.stopped);
      const inTheWay = new Set(waits.filter(({ waiter }) => waiter === session).map(({ holder }) => holder));
      for (const { branch: holder, session: other = -1 } of all)
        if (current.has(holder) && (inTheWay.has(other) || inTheWay.has(holder.name))) decide(branch, running, holder);
    }
  }
}

function decide(waiter: SqlBranch, { isAtOnce, sinceMs }: NonNullable<SqlBranch["running"]>, holder: SqlBranch): void {
  if (waiter.stopped !== null) return;
  const decision = decideLockConflict(waiter, isAtOnce, [holder]);
  if (decision === "holders-give-way") holder.stop(overtakenBy(waiter.transaction));
  else if (decision === "conflict" || (decision === "wait-briefly" && performance.now() - sinceMs > BRIEF_MS))
    waiter.stop({
      reason: "CONFLICT",
      detail: `${holder.transaction} is prepared, and holds a row that this transaction needs.`,
    });
}
