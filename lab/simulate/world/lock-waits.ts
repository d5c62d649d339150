/** The waits in a simulated database server with tickets, under the shipped `LockWatch`. */

import type { WatchedPart } from "../../../participant/resources/external/tickets.ts";
import { LockWatch, type LockUser } from "../../../participant/resources/sql-common/lock-watch.ts";
import type { TransactionId } from "../../../protocols/index.ts";
import type { ResourceAnswer, ResourceCall, Scheduler } from "../../../runtime/engine/index.ts";
import type { FakeResource } from "./resource.ts";

export interface WatchSetting {
  readonly scheduler: Pick<Scheduler, "after">;
  readonly nowMs: () => number;
  readonly lockWaitMs: number;
  readonly parts: () => Iterable<WatchedPart>;
}

type WatchedBranch = { -readonly [Key in keyof LockUser]: LockUser[Key] };

const LOOK_MS = 10;
const AT_WORK = { sinceMs: Number.NEGATIVE_INFINITY, isAtOnce: false };

export class SimulatedLockWaits {
  /** null: the database has no tickets, and its store applies the order of locks itself. */
  watch: LockWatch | null = null;
  /** The holders for which each branch or part waits. */
  private readonly waits = new Map<string, readonly string[]>();
  private readonly branches = new Map<TransactionId, WatchedBranch>();
  private readonly enlisted = new Set<TransactionId>();
  private readonly store: FakeResource;
  private nowMs = (): number => 0;

  constructor(store: FakeResource) {
    this.store = store;
  }

  /** Starts the watch of a new process of the participant. */
  connect({ scheduler, nowMs, lockWaitMs, parts }: WatchSetting): LockWatch {
    const asUser = (part: WatchedPart): LockUser =>
      Object.assign(part, { name: part.id, isPart: true, connection: null, running: AT_WORK });
    this.nowMs = nowMs;
    this.store.overtakes = false;
    this.branches.clear();
    this.watch = new LockWatch({
      // Looks that find nothing would be most of a run's events.
      branches: () => (this.waits.size === 0 ? [] : [...this.branches.values(), ...Array.from(parts(), asUser)]),
      lockWaits: async () => [...this.waits].flatMap(([waiter, by]) => by.map((holder) => ({ waiter, holder }))),
      lookMs: LOOK_MS,
      lockWaitMs,
      time: { nowMs, after: (ms, run) => scheduler.after(ms, run) },
    });
    return this.watch;
  }

  /** A service sends its statements through the branch. */
  enlist(transaction: TransactionId): void {
    this.enlisted.add(transaction);
  }

  noteAnswer(id: string, answer: ResourceAnswer | null): void {
    if (answer?.kind !== "blocked") return void this.waits.delete(id);
    this.waits.set(id, answer.by);
    this.watch?.begin();
  }

  noteBranch({ transaction, began, request }: ResourceCall, answer: ResourceAnswer | null): void {
    if (this.watch === null) return;
    const branch = this.branches.get(transaction) ?? this.open(transaction, began);
    const isAtOnce = request.act === "prepare" && request.work !== null;
    branch.isEnlisted = this.enlisted.has(transaction);
    branch.running = answer?.kind === "blocked" ? (branch.running ?? { sinceMs: this.nowMs(), isAtOnce }) : null;
    if (answer?.kind === "prepared") branch.phase = isAtOnce ? "voted-at-once" : "voted";
    this.noteAnswer(transaction, answer);
  }

  noteEnd(transaction: TransactionId): void {
    this.branches.delete(transaction);
    this.enlisted.delete(transaction);
    this.waits.delete(transaction);
  }

  private open(transaction: TransactionId, began: number): WatchedBranch {
    const branch: WatchedBranch = {
      name: transaction,
      transaction,
      began,
      phase: "working",
      connection: null,
      running: null,
      stopped: null,
      stop: (why) => {
        if (branch.phase !== "working" || branch.stopped !== null) return;
        branch.stopped = why;
        this.store.giveWay(transaction);
      },
    };
    this.branches.set(transaction, branch);
    return branch;
  }
}
