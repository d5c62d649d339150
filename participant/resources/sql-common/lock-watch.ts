/**
 * Ends deadlocks over several databases, which no server can see. While statements take long, the server is asked who
 * waits for whom, and lock-look.ts judges the answer for this participant's branches and their parts.
 */

import type { TransactionId } from "../../../protocols/index.ts";
import type { ConflictReports } from "../../../runtime/engine/index.ts";
import type { BranchFailure } from "../external/resource.ts";
import { LockLook, NO_WAITS, type LookedUser } from "./lock-look.ts";
import type { ServerLockWait } from "./server.ts";
import { WaitGraph, type Locker } from "./wait-graph.ts";

/** A branch's own transaction on the server, or a part that has joined it with a ticket. */
export interface LockUser extends LookedUser {
  /** It runs on a service's connection, and may wait at any time until it votes. */
  readonly isPart?: boolean;
  /** It has the work of a service on the branch route. */
  readonly isEnlisted?: boolean;
  readonly connection: { readonly id: number } | null;
  /** The call whose statements the server is running. */
  readonly running: { readonly sinceMs: number; readonly isAtOnce: boolean } | null;
  stop(why: BranchFailure): void;
}

interface WatchTime {
  nowMs(): number;
  after(ms: number, run: () => void): unknown;
}

export interface LockWatchOptions {
  readonly branches: () => Iterable<LockUser>;
  readonly lockWaits: () => Promise<readonly ServerLockWait[]>;
  readonly lookMs: number;
  /** How long a part may wait for one holder. The server itself ends the waits of branches. */
  readonly lockWaitMs: number;
  /** Default: the system's. */
  readonly time?: WatchTime;
}

interface PartWait {
  readonly firstMs: number;
  /** Since when it waits for one of these holders. */
  readonly sinceMs: number;
  readonly heads: readonly Locker[];
}

/** In a queue that moves, a part waits for at most this many times `lockWaitMs`. */
export const QUEUE_WAITS = 10;
/**
 * Nobody sees when a part sends a statement, so a busy service would keep the server answering. After so many looks
 * without a wait that lasts, only one in `CALM_EVERY` asks on account of parts.
 */
const CALM_LOOKS = 60;
const CALM_EVERY = 4;
const systemTime: WatchTime = { nowMs: () => performance.now(), after: (ms, run) => setTimeout(run, ms).unref() };

export class LockWatch {
  /** undefined: no coordinator is told anything. */
  coordinators: ConflictReports | undefined;
  private readonly options: LockWatchOptions;
  private readonly time: WatchTime;
  private isWatching = false;
  /** The parts that waited at the last look, by name. */
  private partWaits = new Map<string, PartWait>();
  private calmLooks = 0;
  private reported: readonly TransactionId[] = [];

  constructor(options: LockWatchOptions) {
    this.options = options;
    this.time = options.time ?? systemTime;
  }

  /** Watches until no branch works any more. */
  begin(): void {
    if (this.isWatching) return;
    this.isWatching = true;
    this.time.after(this.options.lookMs, () => {
      // If the server does not tell, its own limit for lock waits ends the deadlock.
      void this.look()
        .catch(() => undefined)
        .finally(() => {
          this.isWatching = false;
          if ([...this.options.branches()].some(({ phase }) => phase === "working")) this.begin();
        });
    });
  }

  private async look(): Promise<void> {
    const { branches, lockWaits, lookMs } = this.options;
    // Taken before the server is asked: a connection may serve another branch by the time of the answer.
    const all = [...branches()].map((user) => ({ user, session: user.connection?.id, running: user.running }));
    const slow = all.filter(({ running }) => running !== null && this.time.nowMs() - running.sinceMs >= lookMs);
    this.calmLooks += 1;
    const maySkip = this.calmLooks > CALM_LOOKS && this.calmLooks % CALM_EVERY !== 0;
    if (maySkip && slow.length > 0 && slow.every(({ user }) => user.isPart === true)) return;
    const before = this.partWaits;
    this.partWaits = new Map();
    const waits = slow.length === 0 ? [] : await lockWaits();
    const names = new Map<Locker | undefined, Locker>(all.map(({ user, session }) => [session, user.name]));
    const nameOf = (locker: Locker): Locker => names.get(locker) ?? locker;
    const graph = new WaitGraph(
      waits.map((wait) => ({ ...wait, waiter: nameOf(wait.waiter), holder: nameOf(wait.holder) })),
    );
    const look = new LockLook<LockUser>({
      graph,
      users: new Map(Array.from(waits.length === 0 ? [] : branches(), (user) => [user.name, user])),
      isDeferred: (user) => this.isDeferred(user),
      stop: (user, why) => this.stop(user, why),
    });
    for (const { user, running } of slow) {
      if (running === null || user.running !== running) continue;
      // A request to cancel does nothing if it arrives between two statements.
      if (user.stopped !== null) user.stop(user.stopped);
      if (user.stopped !== null || graph.holdersOf(user.name).length === 0) continue;
      const sinceMs = user.isPart === true ? this.noteWait(user, graph, before.get(user.name)) : running.sinceMs;
      const waitedMs = this.time.nowMs() - sinceMs;
      look.judge(user, { isAtOnce: running.isAtOnce, waitedMs });
      if (user.isPart === true) this.limitWait(user, waitedMs);
    }
    for (const id of this.reported) if (!look.reports.has(id)) this.coordinators?.send(id, NO_WAITS);
    for (const [id, report] of look.reports) this.coordinators?.send(id, report);
    this.reported = [...look.reports.keys()];
  }

  /** A queue that moves is no deadlock, so a wait counts anew for each holder. @returns since when it counts */
  private noteWait({ name }: LockUser, graph: WaitGraph, before: PartWait | undefined): number {
    const heads = graph.headsOf(name);
    const hasMoved = heads.length > 0 && !heads.some((head) => before?.heads.includes(head));
    const sinceMs = before === undefined || hasMoved ? this.time.nowMs() : before.sinceMs;
    if (sinceMs === before?.sinceMs) this.calmLooks = 0;
    this.partWaits.set(name, { firstMs: before?.firstMs ?? sinceMs, sinceMs, heads });
    return sinceMs;
  }

  private limitWait(part: LockUser, waitedMs: number): void {
    const { lockWaitMs } = this.options;
    const wholeMs = this.time.nowMs() - (this.partWaits.get(part.name)?.firstMs ?? 0);
    if (waitedMs < lockWaitMs && wholeMs < lockWaitMs * QUEUE_WAITS) return;
    const detail = `The service that joined with a ticket waited for a lock for longer than times.lockWaitMs, ${lockWaitMs} ms.`;
    this.stop(part, { reason: "CONFLICT", detail });
  }

  private isDeferred({ isPart = false, isEnlisted = false, phase, transaction }: LockUser): boolean {
    return (isPart || isEnlisted) && phase === "working" && this.coordinators?.reaches(transaction) === true;
  }

  /** The loser may be waiting at another participant, with locks that it would keep until that wait ends. */
  private stop(user: LockUser, why: BranchFailure): void {
    if (why.reason === "CONFLICT" && user.phase === "working" && user.stopped === null)
      this.coordinators?.send(user.transaction, { kind: "conflict", detail: why.detail });
    user.stop(why);
  }
}
