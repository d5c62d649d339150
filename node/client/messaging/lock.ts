/**
 * Locks that end by themselves (docs/use/messaging.md): taken at a participant, renewed while a function runs, and given
 * back. The holder judges by its own clock how long it can be sure of a lock.
 */

import { hostname } from "node:os";
import { aborts, NemconError } from "../../../runtime/base/errors/index.ts";
import { pauseMs } from "../../../runtime/base/timers/index.ts";
import { timeForServer } from "../../../runtime/api/grpc/index.ts";
import type { AwaitLockRequest } from "../../../runtime/api/index.ts";
import type { Deadline } from "../deadline.ts";
import { TransactionAborted, type Outcome } from "../outcome.ts";
import type { Time } from "../time.ts";
import type { CallOptions } from "../transaction.ts";
import type { Fence, Operation } from "../values.ts";

export interface LockOptions extends CallOptions {
  /** The participant that keeps the lock. */
  readonly at: string;
  /** How long to wait while somebody else holds the lock, in milliseconds; 0: not at all. Default: the client's timeout. */
  readonly timeoutMs?: number;
  /** Ends the wait for the lock. */
  readonly signal?: AbortSignal;
  /** After how many milliseconds the lock is free if this process dies. Default 10,000. */
  readonly keepMs?: number;
  /** Who holds the lock, for people. Default: the host's name and the process id. */
  readonly holder?: string;
}

/** A lock that is held. Pass it to `fence`, of a transaction or among the operations of a submit. */
export interface HeldLock extends Required<Fence> {
  /** The name of the lock. */
  readonly lock: string;
  /** The participant that keeps it. */
  readonly at: string;
  /** Higher than that of every earlier holder. */
  readonly token: number;
  /**
   * Aborts as soon as somebody else may hold the lock, with a NemconError LOCK_LOST: stop what the lock protects. A
   * process that was suspended learns it late; only `fence` protects data from it.
   */
  readonly signal: AbortSignal;
}

/** What a lock needs from its client. */
export interface LockSurroundings {
  readonly time: Time;
  submit(participant: string, operation: Operation, options: CallOptions): Promise<Outcome>;
  /** Waits until the lock is free, or the request's time is over. */
  awaitLock(request: AwaitLockRequest, deadline: Deadline): Promise<void>;
}

const KEEP_MS = 10_000;
/** Renewals in the time that a lock is kept: two of them may fail. */
const RENEWALS = 3;
/** The clocks of two computers may run at different speeds: the holder counts on less time than the participant. */
const COUNTED_ON = 0.99;
/** How long a participant is asked to wait for a lock before it is asked again, in milliseconds. */
const WAIT_MS = 20_000;
/** With less time than this the lock is not asked for again, in milliseconds. */
const LAST_TRY_MS = 100;

/** Takes the lock, runs `work`, and gives the lock back. @throws what `work` throws; NemconError LOCK_HELD, … */
export async function withLock<T>(
  surroundings: LockSurroundings,
  name: string,
  { at, keepMs = KEEP_MS, holder = `${hostname()} process ${process.pid}`, timeoutMs }: LockOptions,
  deadline: Deadline,
  work: (lock: HeldLock) => Promise<T>,
): Promise<T> {
  // Two processes with the same name would count as one holder.
  const unique = `${holder} ${Math.floor(surroundings.time.random() * 36 ** 8).toString(36)}`;
  const lease = new Lease(surroundings, at, { lock: name, holder: unique, keepMs: Math.ceil(keepMs) });
  await lease.take(deadline, timeoutMs !== 0);
  try {
    const value = await work({ lock: name, at, token: lease.token, signal: lease.signal });
    lease.signal.throwIfAborted();
    return value;
  } finally {
    await lease.giveBack();
  }
}

class Lease {
  /** 0: not known. */
  token = 0;
  private readonly surroundings: LockSurroundings;
  private readonly at: string;
  private readonly wanted: { readonly lock: string; readonly holder: string; readonly keepMs: number };
  private readonly lost = new AbortController();
  /** Until when nobody else can have the lock, on this process's clock. */
  private untilMs = 0;
  private readonly timers: { end: Timer | null; renewal: Timer | null } = { end: null, renewal: null };
  private failures = 0;
  private isOver = false;

  constructor(surroundings: LockSurroundings, at: string, wanted: Lease["wanted"]) {
    this.surroundings = surroundings;
    this.at = at;
    this.wanted = wanted;
  }

  get signal(): AbortSignal {
    return this.lost.signal;
  }

  private get leftMs(): number {
    return this.untilMs - this.surroundings.time.nowMs();
  }

  /** @throws NemconError, TransactionAborted; the signal's reason */
  async take(deadline: Deadline, mayWait: boolean): Promise<void> {
    const { time } = this.surroundings;
    const beganMs = time.nowMs();
    for (let failures = 0; ;) {
      const sentMs = time.nowMs();
      const answer = await this.ask(this.wanted.keepMs, deadline.leftMs, deadline.signal);
      const isAborted = deadline.signal?.aborted === true;
      if (answer.kind === "granted" && answer.token > 0 && !isAborted && this.holdFrom(sentMs)) {
        this.token = answer.token;
        return;
      }
      const isHeld = answer.kind === "refused";
      failures = isHeld ? 0 : failures + 1;
      try {
        deadline.signal?.throwIfAborted();
        if (!mayWait || (answer.kind === "failed" && answer.isFinal)) throw this.errorOf(answer);
        const hasTime = isHeld
          ? await this.waitForTurn(time.nowMs() - beganMs, deadline)
          : await deadline.sleep(pauseMs(failures, null, time.random()));
        if (!hasTime) throw this.errorOf(answer);
      } catch (thrown) {
        // It may have been granted, and the answer was lost.
        if (!isHeld) void this.ask(0, this.wanted.keepMs, null);
        throw thrown;
      }
    }
  }

  /** @returns false if there is no time left @throws the signal's reason */
  private async waitForTurn(waitedMs: number, deadline: Deadline): Promise<boolean> {
    const { surroundings, at: participant } = this;
    const timeoutMs = timeForServer(Math.min(deadline.leftMs, WAIT_MS));
    const request = { participant, lock: this.wanted.lock, waitedMs: Math.floor(waitedMs), timeoutMs };
    try {
      await surroundings.awaitLock(request, deadline);
    } catch (thrown) {
      if (!NemconError.is(thrown)) throw thrown;
      if (!(await deadline.sleep(pauseMs(1, null, surroundings.time.random())))) return false;
    }
    return deadline.leftMs > LAST_TRY_MS;
  }

  /** If that fails, the lock ends by itself. */
  async giveBack(): Promise<void> {
    const { leftMs, isOver } = this;
    this.end();
    if (!isOver && leftMs > 0) await this.ask(0, leftMs, null);
  }

  private async renew(): Promise<void> {
    const sentMs = this.surroundings.time.nowMs();
    const answer = await this.ask(this.wanted.keepMs, this.leftMs, null);
    if (this.isOver) return;
    if (answer.kind === "refused") this.lose(answer.why);
    else if (answer.kind === "failed") {
      this.failures += 1;
      this.renewIn(pauseMs(this.failures, null, this.surroundings.time.random()));
    } else if (this.holdFrom(sentMs)) this.failures = 0;
    else this.lose(TOO_LATE);
  }

  private renewIn(ms: number): void {
    this.timers.renewal = this.surroundings.time.after(ms, () => void this.renew());
  }

  /** @param sentMs when the request was sent that the participant has granted @returns false if the time is over */
  private holdFrom(sentMs: number): boolean {
    const { keepMs } = this.wanted;
    this.untilMs = sentMs + keepMs * COUNTED_ON;
    const { leftMs } = this;
    if (leftMs <= 0) return false;
    this.timers.end?.cancel();
    this.timers.end = this.surroundings.time.after(leftMs, () => this.lose(TOO_LATE));
    this.renewIn(Math.max(0, leftMs - keepMs * (1 - 1 / RENEWALS)));
    return true;
  }

  /** @param keepMs 0: gives the lock back */
  private async ask(keepMs: number, timeoutMs: number, signal: AbortSignal | null): Promise<Answer> {
    const operation = { lease: { ...this.wanted, keepMs, token: this.token } };
    const options = {
      // What is granted later is over.
      timeoutMs: Math.max(1, Math.min(timeoutMs, this.wanted.keepMs)),
      ...(signal === null ? {} : { signal }),
    };
    try {
      return answerIn(await this.surroundings.submit(this.at, operation, options), this.at);
    } catch (error) {
      if (NemconError.is(error)) return { kind: "failed", error, isFinal: !error.retryable };
      // The signal's reason, which `take` throws.
      return { kind: "failed", error: error as Error, isFinal: true };
    }
  }

  private errorOf(answer: Answer): Error {
    if (answer.kind === "failed") return answer.error;
    if (answer.kind === "refused") return new NemconError("LOCK_HELD", answer.why);
    return new NemconError("DEADLINE_EXCEEDED", `The lock ${this.wanted.lock} was granted too late.`);
  }

  private lose(why: string): void {
    this.end();
    this.lost.abort(new NemconError("LOCK_LOST", `The lock ${this.wanted.lock} is lost. ${why}`));
  }

  private end(): void {
    this.isOver = true;
    this.timers.end?.cancel();
    this.timers.renewal?.cancel();
  }
}

interface Timer {
  cancel(): void;
}

type Answer =
  /** token 0: the answer of a submit that was sent twice may lack it. The same holder is told it again. */
  | { readonly kind: "granted"; readonly token: number }
  /** Somebody else has the lock, or had it since. */
  | { readonly kind: "refused"; readonly why: string }
  /** isFinal: it is of no use to ask again. */
  | { readonly kind: "failed"; readonly error: Error; readonly isFinal: boolean };

const TOO_LATE = "It could not be renewed in time, and somebody else may hold it.";

function answerIn(outcome: Outcome, participant: string): Answer {
  if (outcome.kind === "committed")
    return { kind: "granted", token: Number(outcome.results[participant]?.[0]?.rows[0]?.[0] ?? 0) };
  if (outcome.kind !== "aborted") {
    const error = new NemconError("DEADLINE_EXCEEDED", `${participant} did not answer in time.`);
    return { kind: "failed", error, isFinal: false };
  }
  const { reason, detail } = outcome;
  if (reason === "LOCK_HELD" || reason === "LOCK_LOST") return { kind: "refused", why: detail };
  return { kind: "failed", error: new TransactionAborted(outcome), isFinal: aborts[reason]?.retryable !== true };
}
