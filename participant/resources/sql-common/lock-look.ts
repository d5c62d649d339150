/**
 * What follows from one look at a server's waits. The order of runtime/engine/locks/order.ts applies, with one exception:
 * a service's work does not give way to an older transaction here, since a rerun would repeat its side effects. Its
 * coordinator gets a report instead, and aborts it only for a deadlock (coordinator/transactions/deadlocks.ts).
 */

import type { LockReport, TransactionId } from "../../../protocols/index.ts";
import { beganBefore, BRIEF_MS, decideLockConflict, type LockHolder } from "../../../runtime/engine/index.ts";
import { overtakenBy, type BranchFailure } from "../external/resource.ts";
import type { Locker, WaitGraph } from "./wait-graph.ts";

export interface LookedUser extends LockHolder {
  /** Its name on the server. */
  readonly name: string;
  readonly stopped: BranchFailure | null;
}

export interface LockLookOptions<User> {
  readonly graph: WaitGraph;
  readonly users: ReadonlyMap<Locker, User>;
  /** Whether its coordinator decides if it gives way. */
  readonly isDeferred: (user: User) => boolean;
  readonly stop: (user: User, why: BranchFailure) => void;
}

export interface SeenWait {
  readonly isAtOnce: boolean;
  readonly waitedMs: number;
}

export const NO_WAITS: LockReport = { kind: "lock-report", waitsFor: [], waitsForSubmit: false, blocks: null };

const OWN_LOCK: BranchFailure = {
  reason: "STATEMENT_REFUSED",
  detail:
    "The transaction waits for its own earlier call, which has locked the same row. Change the row in one call only, or let the calls share a session. In any language, the called service can send its SQL through the coordinator after POST /v1/transactions/join (docs/reference/tickets.md#without-the-library). On PostgreSQL, give enlist the options client and participant, or Python a sidecar (docs/use/calls.md#flows).",
};
const DEADLOCK: BranchFailure = {
  reason: "CONFLICT",
  detail: "The transaction was the youngest in a deadlock within one database. Try again.",
};

export class LockLook<User extends LookedUser> {
  readonly reports = new Map<TransactionId, LockReport>();
  private readonly options: LockLookOptions<User>;

  constructor(options: LockLookOptions<User>) {
    this.options = options;
  }

  judge(waiter: User, wait: SeenWait): void {
    const { graph, isDeferred, stop } = this.options;
    const direct = this.usersAmong(graph.holdersOf(waiter.name));
    const holders = this.usersAmong(graph.holdersBehindQueue(waiter.name)).filter((each) => each !== waiter);
    if (holders.some(({ transaction }) => transaction === waiter.transaction)) return stop(waiter, OWN_LOCK);
    const reached = this.usersAmong(graph.reachedFrom(waiter.name));
    const heads = this.usersAmong(graph.headsOf(waiter.name));
    const meetsService = reached.some(isDeferred);
    if (meetsService && this.endsCycle(waiter, reached)) return;
    // A service's work keeps its place in a queue, so the order has to reach past it.
    for (const holder of new Set(meetsService ? [...direct, ...heads] : direct))
      if (!isDeferred(holder) && waiter.stopped === null) this.applyOrder(waiter, wait, holder);
    if (waiter.stopped === null) for (const head of heads) this.report(waiter, head);
  }

  private usersAmong(lockers: readonly Locker[]): User[] {
    return lockers.flatMap((locker) => this.options.users.get(locker) ?? []);
  }

  /** @returns whether the waiter's transaction waits for itself, through others */
  private endsCycle(waiter: User, reached: readonly User[]): boolean {
    const isOwn = ({ transaction }: User): boolean => transaction === waiter.transaction;
    if (!reached.some(isOwn)) return false;
    const cycle = reached.filter(({ name }) => this.usersAmong(this.options.graph.reachedFrom(name)).some(isOwn));
    const youngest = cycle.reduce((found, each) => (beganBefore(found, each) ? each : found), waiter);
    this.options.stop(youngest, DEADLOCK);
    return true;
  }

  private applyOrder(waiter: User, { isAtOnce, waitedMs }: SeenWait, holder: User): void {
    const { stop } = this.options;
    const decision = decideLockConflict(waiter, isAtOnce, [holder]);
    if (decision === "holders-give-way") stop(holder, overtakenBy(waiter.transaction));
    else if (decision === "conflict" || (decision === "wait-briefly" && waitedMs > BRIEF_MS))
      stop(waiter, {
        reason: "CONFLICT",
        detail: `${holder.transaction} is prepared, and holds a row that this transaction needs.`,
      });
  }

  /** A holder that is stopped, or has voted after all its work, waits for no lock, and so is in no deadlock. */
  private report(waiter: User, head: User): void {
    if (head.phase === "voted" || head.stopped !== null) return;
    const { waitsFor } = this.reports.get(waiter.transaction) ?? NO_WAITS;
    if (head.phase === "voted-at-once") this.amend(waiter, { waitsForSubmit: true });
    else this.amend(waiter, { waitsFor: [...waitsFor, head.transaction] });
    if (this.options.isDeferred(head) && beganBefore(waiter, head)) this.amend(head, { blocks: waiter.transaction });
  }

  private amend({ transaction }: User, change: Partial<LockReport>): void {
    this.reports.set(transaction, { ...(this.reports.get(transaction) ?? NO_WAITS), ...change });
  }
}
