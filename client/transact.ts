/** Runs a function in a transaction, and again from its start if the transaction aborted for a temporary reason. */

import { isError } from "../runtime/errors/index.ts";
import { backoffMs, type Backoff } from "../runtime/net/index.ts";
import { announced, parseJsonForProgram, RERUNS, type RerunOption, type TransactRun } from "../runtime/values/index.ts";
import { unknown, type Aborted, type AbortReason } from "../service/index.ts";
import { AlreadyCommitted, TransactionAborted, type Committed, type Outcome } from "./outcome.ts";
import { pauseMs } from "./connection/pace.ts";
import type { Transaction } from "./transaction.ts";

/** The outcome of `transact`. If committed, it includes the value that the function returned. */
export type Transacted<T> = (Committed & { readonly value: T }) | Exclude<Outcome, Committed>;

/** After these aborts nothing was committed, and another run may succeed. */
const retryableAborts: ReadonlySet<AbortReason> = new Set<AbortReason>([
  "COORDINATOR_RESTARTED",
  "BRANCH_LOST",
  "IDLE_TIMEOUT",
  "PARTICIPANT_UNREACHABLE",
  "KEY_IN_PROGRESS",
]);

/** A keyed run that is cut off ends with KEY_IN_PROGRESS if no time is left to ask for its key. */
const endingsOfContention: ReadonlySet<AbortReason> = new Set<AbortReason>(["CONFLICT", "TIMEOUT", "KEY_IN_PROGRESS"]);

/** @param reason null: there was no abort */
export function shouldRetry(reason: AbortReason | null): boolean {
  return reason !== null && retryableAborts.has(reason);
}

/**
 * Whether a restarted process caused the abort. These retries take nothing from the budget: each running transaction is
 * repeated only once, so the load does not grow, while many at once would use up the budget.
 */
export function isOfRestart(reason: AbortReason | null): boolean {
  return reason === "COORDINATOR_RESTARTED" || reason === "BRANCH_LOST";
}

/** How long to wait for the abort after the function threw, in milliseconds. */
const ABORT_MS = 1_000;

/** Runs `work` once and commits. @throws what `work` throws, after the abort */
export async function runOnce<T>(
  transaction: Transaction,
  work: (transaction: Transaction) => Promise<T>,
  run: TransactRun,
): Promise<Transacted<T>> {
  let value: T;
  try {
    value = await announced(run, () => work(transaction));
  } catch (thrown) {
    const error = withoutQueryError(thrown);
    if (error instanceof TransactionAborted && error.outcome.transaction === transaction.id) return error.outcome;
    if (error instanceof AlreadyCommitted) return returnedBefore(error.outcome);
    // The function's error is what the caller gets. If the abort fails, the idle timeout ends the transaction.
    const { isLastLost } = transaction;
    const ended = await transaction.abort({ timeoutMs: ABORT_MS }).catch(() => null);
    if (isLastLost && ended?.kind !== "aborted")
      return unknown(transaction.id, "its last statement began the commit, and the answer did not come");
    throw thrown;
  } finally {
    run.isOver = true;
    transaction.releaseResponses();
  }
  const outcome = await transaction.commit({ value }).catch(async (thrown: unknown) => {
    // A signal that has aborted after the last statement stops the commit before it is sent.
    await transaction.abort({ timeoutMs: ABORT_MS }).catch(() => null);
    throw thrown;
  });
  if (outcome.kind !== "committed") return outcome;
  return outcome.transaction === transaction.id ? { ...outcome, value } : returnedBefore(outcome);
}

/**
 * Drizzle wraps whatever its driver throws, also a conflict that must be retried. Other wrappers are the application's
 * own errors, which its caller gets.
 */
function withoutQueryError(thrown: unknown): unknown {
  return isError(thrown) && "query" in thrown && "params" in thrown ? thrown.cause : thrown;
}

/** If the key was used before, the function counts as if it had returned what its first run returned. */
export function returnedBefore(outcome: Committed): Committed & { readonly value: never } {
  const { returned } = outcome;
  return { ...outcome, value: (returned === undefined ? undefined : parseJsonForProgram(returned)) as never };
}

/** What an attempt takes over from earlier attempts. */
export interface Earlier {
  /** When the first attempt began (`Begun.began`); 0: there was none. */
  readonly since: number;
  /**
   * Whether an attempt ended in a conflict. The next ones lock rows when they read them, as if they wrote them, so that
   * none has to abort after a read.
   */
  readonly forUpdate: boolean;
}

export const FIRST: Earlier = { since: 0, forUpdate: false };

export interface Attempt<T> {
  readonly outcome: Transacted<T>;
  readonly began: number;
  /** Whether the connection was lost during a statement. The whole work may then run again. */
  readonly wasLost: boolean;
  /** As `RerunRules.obstacle`, for the calls that the client itself has made. */
  readonly obstacle?: () => Promise<string | null>;
}

type Run<T> = (earlier: Earlier) => Promise<Attempt<T> | null>;

export interface Repetition extends RerunOption {
  /** Default: no limit but the timeout. */
  readonly attempts?: number;
  /** Default true. */
  readonly retryConflicts?: boolean;
  /** Takes a retry from the budget. Not called after a conflict, which is no sign of overload. */
  readonly withdraw: () => boolean;
  /** Waits. Resolves to false if there is no time left. */
  readonly pause: (ms: number) => Promise<boolean>;
  /** A random number from 0 up to, but not including, 1. */
  readonly random: () => number;
}

/** How often a transaction runs again for a call that the application has repeated. Each run resets that client's own count. */
const MOST_RERUNS_FOR_CALLS = 3;

const afterConflict: Backoff = { firstMs: 5, capMs: 100 };

/** @param conflicts in a row, at least 1 */
export function pauseAfterConflictMs(conflicts: number, random: number): number {
  return backoffMs(afterConflict, conflicts, random);
}

/**
 * Runs a transaction until it commits, aborts for a permanent reason, or the time is over.
 *
 * @param run runs one attempt; null: the time was over before it could commit
 */
export async function repeat<T>(run: Run<T>, repetition: Repetition): Promise<Transacted<T>> {
  let runs = 0;
  let conflict: Aborted | null = null;
  const outcome = await runUntilFinal(async (earlier) => {
    const ran = await run(earlier);
    if (ran !== null) runs += 1;
    if (ran?.outcome.kind === "aborted" && ran.outcome.reason === "CONFLICT") conflict = ran.outcome;
    return ran;
  }, repetition);
  return outcome.kind === "aborted" && runs > 1 ? withEarlierRuns(outcome, runs, conflict) : outcome;
}

/** Under lasting contention the deadline cuts the last run off, so its own detail does not name the cause. */
function withEarlierRuns(last: Aborted, runs: number, conflict: Aborted | null): Aborted {
  if (conflict === null || !endingsOfContention.has(last.reason)) return last;
  const own = last.detail.replace(/[^.?!]$/, "$&.");
  const cause = last === conflict ? "." : `, and an earlier run aborted with CONFLICT: ${conflict.detail}`;
  return { ...last, detail: `${own} The transaction ran ${runs} times${cause}`.trim() };
}

/** The caller must not retry either, so nothing of the abort may say that it is passing. */
function withoutRetry(aborted: Aborted, obstacle: string): Aborted {
  const { isOverloaded: _overloaded, isUnavailable: _unavailable, ...outcome } = aborted;
  const own = outcome.detail.replace(/[^.?!]$/, "$&.");
  const remedy =
    "Put an effect into afterCommit, a call that may be repeated into outside, and load objects within the work.";
  const detail = `${own} The work does not run again, since no rollback undoes this: ${obstacle}. ${remedy}`.trim();
  return { ...outcome, detail, retryable: false };
}

async function runUntilFinal<T>(
  run: Run<T>,
  { attempts = Number.POSITIVE_INFINITY, retryConflicts = true, withdraw, pause, random, [RERUNS]: rules }: Repetition,
): Promise<Transacted<T>> {
  let earlier = FIRST;
  let [conflicts, troubles] = [0, 0];
  let last: Transacted<T> = unknown(null, "there was no time to begin a transaction");
  for (let attempt = 1; ; attempt += 1) {
    const ran = await run(earlier);
    if (ran === null) return last;
    const { outcome, began, wasLost } = ran;
    if (outcome.kind !== "aborted") return outcome;
    const mayBeRetried = outcome.retryable || outcome.isOverloaded === true || wasLost || shouldRetry(outcome.reason);
    const obstacle =
      mayBeRetried && rules?.isAlwaysRepeated !== true ? ((await rules?.obstacle()) ?? (await ran.obstacle?.())) : null;
    if (obstacle) return withoutRetry(outcome, obstacle);
    if (attempt >= attempts) return outcome;
    last = outcome;
    const { reason } = outcome;
    const isConflict = reason === "CONFLICT";
    const isForCall =
      outcome.isUnavailable && !outcome.isOverloaded && troubles < MOST_RERUNS_FOR_CALLS && rules?.isWanted();
    if (isConflict ? !retryConflicts : !wasLost && !isForCall && !shouldRetry(reason)) return outcome;
    // Waiting for an earlier request with the same key is no sign of overload, either.
    const isFree = isConflict || wasLost || isOfRestart(reason) || reason === "KEY_IN_PROGRESS";
    if (!isFree && !withdraw()) return outcome;
    if (isConflict) conflicts += 1;
    else troubles += 1;
    const ms = isConflict ? pauseAfterConflictMs(conflicts, random()) : pauseMs(troubles, null, random());
    if (!(await pause(ms))) return outcome;
    earlier = { since: earlier.since === 0 ? began : earlier.since, forUpdate: earlier.forUpdate || isConflict };
  }
}
