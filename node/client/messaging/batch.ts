/** Runs one transaction of a consumer, and says whose fault it was if that did not commit. */

import { aborts, NemconError, shorten } from "../../../runtime/base/errors/index.ts";
import type { WorkWaits } from "../../../runtime/base/values/index.ts";
import type { Time } from "../time.ts";
import type { Transacted } from "../transact.ts";
import type { Transaction } from "../transaction.ts";

export interface BatchOptions {
  readonly timeoutMs: number;
  readonly protocol?: string;
}

export interface BatchPorts {
  readonly time: Time;
  transact<T>(
    work: (transaction: Transaction, waits?: WorkWaits) => Promise<T>,
    options: BatchOptions,
  ): Promise<Transacted<T>>;
}

/** @param signal aborts when the time is over */
export type BatchWork = (transaction: Transaction, signal: AbortSignal) => Promise<void>;

/** What became of a batch, or of one of its messages. */
export type Handled =
  | { readonly kind: "taken" }
  /** Another worker has taken messages of the lane. */
  | { readonly kind: "moved" }
  /** isTooLarge: the transaction has exceeded a limit, such as that of its tickets. */
  | { readonly kind: "failed"; readonly reason: string; readonly isTooLarge?: boolean }
  /** Nothing is wrong with the messages: a node was down, or rows were locked. isLate: it took much of its time. */
  | { readonly kind: "again"; readonly why: string; readonly isLate: boolean; readonly retryAfterMs: number | null };

/** The work is not blamed for a timeout if this share of its time has gone by in one wait, or in earlier runs. */
const EXCUSED_SHARE = 1 / 4;
/** Servers end a transaction a little before its client's time is over. */
const TIMED_OUT_SHARE = 0.9;

/** Never throws. @param pause waits, unless the consumer is stopped */
export async function runBatch(
  ports: BatchPorts,
  options: BatchOptions,
  work: BatchWork,
  pause: (ms: number) => Promise<void>,
): Promise<Handled> {
  const { time } = ports;
  const { timeoutMs } = options;
  const startMs = time.nowMs();
  const tooLate = new Error(`The messages were not handled within ${timeoutMs} ms (timeoutMs)`);
  /** The last run of the work, which `transact` repeats after a conflict or a restart. */
  let run: { readonly waits: WorkWaits; readonly sinceMs: number; isDone: boolean } | null = null;
  let running: Promise<unknown> = Promise.resolve();
  const again = (why: string, retryAfterMs: number | null = null): Handled => {
    return { kind: "again", why, isLate: time.nowMs() - startMs >= timeoutMs / 2, retryAfterMs };
  };
  const timedOut = (why: string): Handled => {
    const isOwnFault =
      run?.isDone === false &&
      time.nowMs() - startMs >= timeoutMs * TIMED_OUT_SHARE &&
      Math.max(run.sinceMs - startMs, run.waits.longestWaitMs) < timeoutMs * EXCUSED_SHARE;
    return isOwnFault ? { kind: "failed", reason: String(tooLate) } : again(why);
  };
  const late = new AbortController();
  const isLate = new Promise<never>((_resolve, reject) => {
    late.signal.addEventListener("abort", () => reject(tooLate));
  });
  isLate.catch(() => undefined);
  const timer = time.after(timeoutMs, () => {
    // A wait for a participant ends by itself.
    if (run?.waits.isBusy === false) late.abort(tooLate);
  });
  try {
    const outcome = await ports.transact(async (transaction, waits = transaction) => {
      const own = { waits, sinceMs: time.nowMs(), isDone: false };
      run = own;
      const worked = work(transaction, late.signal);
      running = worked.catch(() => undefined);
      await Promise.race([worked, isLate]);
      own.isDone = true;
    }, options);
    if (outcome.kind === "committed") return { kind: "taken" };
    if (outcome.kind !== "aborted") return again("The outcome of its transaction is not known yet.");
    const { reason, detail } = outcome;
    if (reason === "CURSOR_MOVED") return { kind: "moved" };
    if (reason === "TIMEOUT") return timedOut(`${reason}: ${detail}`);
    // A transaction that somebody has cancelled, or whose callee is busy or down, says nothing about its messages.
    const isPassing =
      reason === "CANCELLED" || outcome.isOverloaded || outcome.isUnavailable || aborts[reason]?.retryable !== false;
    return isPassing ? again(`${reason}: ${detail}`) : { kind: "failed", reason: `${reason}: ${detail}` };
  } catch (thrown) {
    if (thrown === tooLate) return timedOut("A node is down, or rows are locked.");
    if (NemconError.is(thrown, "DEADLINE_EXCEEDED")) return timedOut(thrown.message);
    if (NemconError.is(thrown) && isPassingError(thrown)) return again(thrown.message, thrown.retryAfterMs);
    return {
      kind: "failed",
      reason: shorten(textOf(thrown)),
      ...(NemconError.is(thrown, "TOO_MANY_OPERATIONS") && { isTooLarge: true }),
    };
  } finally {
    timer.cancel();
    // Work that is late must not run beside the next try. But it may never end.
    if (late.signal.aborted) await Promise.race([running, pause(timeoutMs)]);
  }
}

/** A statement that takes too long is the message's fault, and a full disk is not. */
function isPassingError({ retryable, reason, details }: NemconError): boolean {
  if (reason !== "OPERATION_FAILED") return retryable;
  return ["DISK_FULL", "STORE_FULL", "RESOURCE_FAILED"].includes(details["abortReason"] ?? "");
}

/** Programs may throw what has no text. */
export function textOf(thrown: unknown): string {
  try {
    return String(thrown);
  } catch {
    return "The handler threw a value that is not an Error.";
  }
}
