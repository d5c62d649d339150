/** Runs a function in a transaction, and again from its start if the transaction aborted for a temporary reason. */

import { isError } from "../../runtime/base/errors/index.ts";
import { announced, ATTEMPTS_OPTION, type RerunRules, type TransactRun } from "../../runtime/base/values/index.ts";
import { afterAbort, NO_RUNS, unknown } from "../../runtime/api/index.ts";
import { AlreadyCommitted, TransactionAborted, type Committed, type Outcome } from "./outcome.ts";
import { resultIn } from "./stored-result.ts";
import type { Transaction } from "./transaction.ts";

/** The outcome of `transact`. If committed, it includes the value that the function returned. */
export type Transacted<T> = (Committed & { readonly value: T }) | Exclude<Outcome, Committed>;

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
  return { ...outcome, value: (returned === undefined ? undefined : resultIn(returned)) as never };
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
  /** Whether it has ended at its begin, so that the work was not called. */
  readonly isUnstarted?: boolean;
}

type Run<T> = (earlier: Earlier) => Promise<Attempt<T> | null>;

export interface Repetition {
  readonly reruns?: RerunRules | undefined;
  /** Default: 1 with `reruns`, and otherwise no limit but the timeout. */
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

/**
 * Runs a transaction until it commits, aborts for a permanent reason, or the time is over.
 *
 * @param run runs one attempt; null: the time was over before it could commit
 */
export async function repeat<T>(run: Run<T>, repetition: Repetition): Promise<Transacted<T>> {
  const { retryConflicts = true, withdraw, pause, reruns: rules } = repetition;
  const most = repetition.attempts ?? (rules === undefined ? Number.POSITIVE_INFINITY : 1);
  const attempts = { most, option: rules === undefined ? ATTEMPTS_OPTION : rules.option };
  let past = NO_RUNS;
  let last: Transacted<T> = unknown(null, "there was no time to begin a transaction");
  for (;;) {
    const ran = await run(past.runs === 0 ? FIRST : { since: past.since, forUpdate: past.conflicts > 0 });
    if (ran === null) return last;
    const { outcome, began, wasLost } = ran;
    if (outcome.kind !== "aborted") return outcome;
    const hasWorked = ran.isUnstarted !== true && rules?.hasWorked() !== false;
    const isWanted = rules?.isWanted() === true;
    const after = afterAbort(past, outcome, { began, wasLost, hasWorked, isWanted }, attempts);
    const { rerun } = after;
    last = after.outcome;
    if (rerun === null || (outcome.reason === "CONFLICT" && !retryConflicts)) return last;
    if (!rerun.isFree && !withdraw()) return last;
    if (!(await pause(rerun.pauseMs(repetition.random())))) return last;
    past = rerun.past;
  }
}
