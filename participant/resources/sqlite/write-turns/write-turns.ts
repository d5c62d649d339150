/**
 * Keeps branches and the application's own writers from starving each other (docs/use/sqlite.md#taking-turns). The
 * participant claims the next turn while it waits for the write lock, and for a transaction that runs again after an outside
 * write. While the application claims it, or a gap is due (hold-budget.ts), new votes and new reruns are postponed, so that
 * the prepared branches drain.
 */

import { realpathSync } from "node:fs";
import type { TransactionId } from "../../../../protocols/index.ts";
import type { ResourceAnswer, ResourceCall, ResourceHost } from "../../../../runtime/engine/index.ts";
import { isLockedOut, WriteClaim, type WriteLock } from "../../../../runtime/databases/write-turns/index.ts";
import { LockedOutCalls } from "./locked-out.ts";
import type { WriteHold } from "./write-hold.ts";

/** How long a claim lasts unless it is renewed. */
const CLAIM_MS = 250;
/** How long one rerun may keep the application's writers waiting. */
export const LONGEST_RERUN_MS = 2_000;
export const LONGEST_POSTPONEMENT_MS = 1_000;
/** A loser whose rerun has not come within this time may come back as a new transaction, as with an Idempotency-Key. */
export const RERUN_DUE_MS = 250;
/** For so long after such a loss, every open transaction counts as a rerun. */
export const CONTENDED_MS = 5_000;
/** The busy timeout of connections that set triggers up within a turn, which blocks the thread. */
export const BRIEF_BUSY_MS = 10;
const POLL_MS = 2;
export const REMEMBERED_LOSERS = 1_024;
const SLEEPER = new Int32Array(new SharedArrayBuffer(4));

function isYes(answer: ResourceAnswer | null): boolean {
  return answer?.kind === "prepared" && answer.vote === "yes";
}

export class WriteTurns {
  /** null: no engine would repeat a postponed call. */
  host: Pick<ResourceHost, "ready"> | null = null;
  /** null: the write lock is free between the participant's writes. */
  hold: WriteHold | null = null;
  /** Whether any outside write would abort the transaction, which therefore leaves no gap. */
  hasPart: (transaction: TransactionId) => boolean = () => false;
  private lockedOut: LockedOutCalls | null = null;
  /** Whether the participant claims the turn because its last try of the lock has failed. */
  private wantsLock = false;
  private readonly own: WriteClaim;
  private readonly application: WriteClaim;
  private readonly oldestPrepared: () => TransactionId | undefined;
  /** The start times of transactions that have lost to an outside write. A rerun has the same one. */
  private readonly losers = new Set<number>();
  /** Those whose rerun has not come yet, each with the time of its loss. */
  private readonly awaited = new Map<number, number>();
  private contendedUntilMs = 0;
  /** The reruns that claim the turn, each with the time at which it stops claiming. */
  private readonly reruns = new Map<TransactionId, number>();
  /** The branches that claim no turn any more: their time is over, or they have lost their work. */
  private readonly spent = new Set<TransactionId>();
  private postponed = new Set<TransactionId>();
  private postponedSinceMs = 0;
  /** The calls that were postponed last, and pass now. */
  private resumed = new Set<TransactionId>();
  /** The start time of the youngest transaction that was allowed to vote. */
  private youngestVoter = 0;
  /** A prepared branch that has outlasted a postponement. Until it ends, postponing would not help the application. */
  private inDoubt: TransactionId | undefined;
  private timer: NodeJS.Timeout | undefined;

  constructor(file: string, oldestPrepared: () => TransactionId | undefined) {
    this.own = new WriteClaim(realpathSync(file), "participant");
    this.application = new WriteClaim(realpathSync(file), "application");
    this.oldestPrepared = oldestPrepared;
  }

  /**
   * Lets work wait for another program's lock from now on.
   *
   * @param probe begins a write transaction by `beginAtOnce`, and rolls it back
   */
  attach(host: Pick<ResourceHost, "ready">, limitMs: number, probe: () => void): void {
    this.host = host;
    const isLockFree = (): boolean => {
      try {
        probe();
      } catch (thrown) {
        // The repeated calls report any other trouble.
        return !isLockedOut(thrown);
      }
      this.hold?.reserve();
      this.claimLock();
      return true;
    };
    this.lockedOut = new LockedOutCalls({ limitMs, isLockFree, repeat: (transaction) => host.ready(transaction) });
  }

  /** Begins a write transaction. @throws SQLite's error if another program has the lock */
  beginAtOnce(lock: WriteLock): void {
    const busy = lock.tryBegin(this.hold ?? undefined);
    if (busy === null) return this.endLockClaim();
    this.hold?.noteLockedOut();
    this.claimLock();
    throw busy;
  }

  /** As `beginAtOnce`, but it blocks the thread for up to the connection's busy timeout. */
  begin(lock: WriteLock): void {
    this.outwait(lock.timeoutMs, () => this.beginAtOnce(lock));
  }

  /** Repeats what needs the lock, and blocks the thread meanwhile. For a start, or a write that can't be postponed. */
  outwait(limitMs: number, act: () => unknown): void {
    const startMs = performance.now();
    for (;;) {
      try {
        act();
        return this.endLockClaim();
      } catch (thrown) {
        const waitedMs = performance.now() - startMs;
        if (!isLockedOut(thrown) || waitedMs >= limitMs) {
          this.endLockClaim();
          throw thrown;
        }
        this.claimLock();
        Atomics.wait(SLEEPER, 0, 0, Math.min(0.5 + waitedMs / 10, 20));
      }
    }
  }

  /** @returns whether the call has failed for another program's lock, and the host will hear when to repeat it */
  waitsAfter(error: unknown, { transaction }: ResourceCall): boolean {
    return isLockedOut(error) && this.lockedOut?.add(transaction) === true;
  }

  /** To be called after calls have run, and no connection is in a transaction. */
  noteAnswers(calls: readonly ResourceCall[], answers: readonly (ResourceAnswer | null)[]): void {
    if (this.hold?.budget.hasBusyWriter === true && answers.some(isYes)) this.hold.reserve();
    else this.hold?.resume();
    if (this.lockedOut?.isEmpty !== false) return;
    for (const [at, { transaction }] of calls.entries())
      if (answers[at]?.kind !== "later") this.lockedOut.delete(transaction);
    if (!this.lockedOut.isWaiting) this.endLockClaim();
  }

  /** @returns the calls that may run now. The host hears when the others are to be repeated */
  admit(calls: readonly ResourceCall[]): readonly ResourceCall[] {
    let isClaimed: boolean | undefined;
    const isContended = this.isContended();
    return calls.filter((call) => {
      const { transaction, began, request } = call;
      // Work keeps its order, and a locked file is not tried for each call.
      const hasWork = "work" in request && request.work !== null;
      if (hasWork && this.lockedOut?.isWaiting === true && this.lockedOut.add(transaction)) return false;
      const isNewRerun =
        (this.losers.has(began) || (isContended && request.act === "work")) &&
        !this.isRerun(transaction) &&
        !this.spent.has(transaction);
      if (isNewRerun) this.awaited.delete(began);
      if (this.mayPostpone(call, isNewRerun) && (isClaimed ??= this.isOthersTurn())) {
        this.postpone(transaction);
        return false;
      }
      if (request.act === "prepare") this.youngestVoter = Math.max(this.youngestVoter, began);
      if (isNewRerun) this.claimFor(transaction);
      return !(hasWork && request.act === "prepare" && this.waitsBeforeReading(transaction));
    });
  }

  /** A gap that is due comes before a part. @returns whether the host will hear when to repeat the call */
  postponesPart(transaction: TransactionId): boolean {
    if (this.host === null || this.resumed.delete(transaction) || !this.isOthersTurn()) return false;
    this.postpone(transaction);
    return true;
  }

  private postpone(transaction: TransactionId): void {
    if (this.postponed.size === 0) this.postponedSinceMs = performance.now();
    this.lockedOut?.delete(transaction);
    this.postponed.add(transaction);
    this.pollLater();
  }

  /** Beside a busy writer, a submit has the lock from its first read to its vote, or one insert could abort a whole turn. */
  private waitsBeforeReading(transaction: TransactionId): boolean {
    if (this.hold?.budget.hasBusyWriter !== true || this.hold.isLent || this.hold.reserve()) return false;
    return this.lockedOut?.add(transaction) === true;
  }

  isRerun(transaction: TransactionId): boolean {
    return this.reruns.has(transaction);
  }

  /** The transaction has lost to an outside write. */
  noteLoser(began: number): void {
    if (began === 0) return;
    this.losers.add(began);
    this.awaited.set(began, performance.now());
    for (const oldest of this.losers) {
      if (this.losers.size <= REMEMBERED_LOSERS) break;
      this.losers.delete(oldest);
    }
  }

  noteSpent(transaction: TransactionId): void {
    if (transaction === this.inDoubt) this.inDoubt = undefined;
    if (this.isRerun(transaction)) this.endClaim(transaction);
    this.spent.add(transaction);
  }

  /** The branch has ended, and none of its calls waits for an answer. */
  noteEnd(transaction: TransactionId): void {
    if (transaction === this.inDoubt) this.inDoubt = undefined;
    this.lockedOut?.delete(transaction);
    this.spent.delete(transaction);
    if (this.isRerun(transaction)) this.endClaim(transaction);
  }

  close(): void {
    clearTimeout(this.timer);
    this.lockedOut?.close();
    this.hold?.close();
    this.hold = null;
    this.own.withdraw();
  }

  private isOthersTurn(): boolean {
    if (!this.application.isActive) return this.hold?.budget.wantsGap() === true;
    this.hold?.budget.noteClaim();
    return true;
  }

  private claimLock(): void {
    this.wantsLock = true;
    this.own.extend(CLAIM_MS);
  }

  private endLockClaim(): void {
    if (this.wantsLock && this.reruns.size === 0) this.own.withdraw();
    this.wantsLock = false;
  }

  /**
   * A vote waits only for older transactions, or two participants could each postpone the vote that the other's prepared
   * branch needs. It does not wait during a rerun either, which may need its locks.
   */
  private mayPostpone({ transaction, began, request }: ResourceCall, isNewRerun: boolean): boolean {
    const isNewVote = request.act === "prepare" && began > this.youngestVoter && this.reruns.size === 0;
    if (this.host === null || this.inDoubt !== undefined || !(isNewRerun || isNewVote)) return false;
    return !this.resumed.delete(transaction) && !this.hasPart(transaction);
  }

  private isContended(): boolean {
    const nowMs = performance.now();
    for (const [began, lostMs] of this.awaited) {
      if (nowMs - lostMs < RERUN_DUE_MS) break;
      this.awaited.delete(began);
      this.contendedUntilMs = lostMs + CONTENDED_MS;
    }
    return nowMs < this.contendedUntilMs;
  }

  private claimFor(transaction: TransactionId): void {
    this.reruns.set(transaction, performance.now() + LONGEST_RERUN_MS);
    this.own.extend(CLAIM_MS);
    this.pollLater();
  }

  private endClaim(transaction: TransactionId): void {
    this.reruns.delete(transaction);
    if (this.reruns.size === 0) this.own.withdraw();
  }

  private pollLater(): void {
    this.timer ??= setTimeout(() => this.poll(), POLL_MS).unref();
  }

  private poll(): void {
    this.timer = undefined;
    const nowMs = performance.now();
    for (const [transaction, untilMs] of this.reruns) {
      if (nowMs >= untilMs) this.noteSpent(transaction);
    }
    if (this.reruns.size > 0) this.own.extend(CLAIM_MS);
    if (this.postponed.size > 0) this.resumeIfDue(nowMs);
    if (this.reruns.size + this.postponed.size > 0) this.pollLater();
  }

  private resumeIfDue(nowMs: number): void {
    if (this.isOthersTurn()) {
      if (nowMs - this.postponedSinceMs < LONGEST_POSTPONEMENT_MS) return;
      this.inDoubt = this.oldestPrepared();
    }
    this.resumed = this.postponed;
    this.postponed = new Set();
    for (const transaction of this.resumed) this.host?.ready(transaction);
  }
}
