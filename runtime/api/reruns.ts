/** When the work of an aborted transaction runs again (docs/reference/joined-requests.md#reruns), for all who repeat work. */

import type { AbortReason } from "../../protocols/index.ts";
import { backoffMs, pauseMs, type Backoff } from "../base/timers/index.ts";
import type { Aborted } from "./outcome.ts";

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

/** How often a transaction runs again for a call that the application has repeated. Each run resets that client's own count. */
const MOST_RERUNS_FOR_CALLS = 3;

const afterConflict: Backoff = { firstMs: 5, capMs: 100 };

/** @param conflicts in a row, at least 1 */
export function pauseAfterConflictMs(conflicts: number, random: number): number {
  return backoffMs(afterConflict, conflicts, random);
}

/** The aborted runs of one piece of work. */
export interface PastRuns {
  readonly runs: number;
  /** Those in which the work has begun. */
  readonly worked: number;
  /** When the first one began (`Begun.began`); 0: none has. */
  readonly since: number;
  readonly conflicts: number;
  readonly troubles: number;
  /** The detail of the latest conflict; null: there was none. */
  readonly conflict: string | null;
}

export const NO_RUNS: PastRuns = { runs: 0, worked: 0, since: 0, conflicts: 0, troubles: 0, conflict: null };

export interface AbortedRun {
  readonly began: number;
  /** Whether the connection to the coordinator was lost during a statement. */
  readonly wasLost: boolean;
  /** false: it has ended before any of the work ran, and so takes none of the attempts. */
  readonly hasWorked: boolean;
  /** Whether the application would have tried again after an outage of a callee or a database. */
  readonly isWanted: boolean;
}

/** How often the work may run. More than once is the application's promise that its work can be repeated. */
export interface Attempts {
  readonly most: number;
  /** How its user sets that number; null: there is no way. */
  readonly option: string | null;
}

export interface Rerun {
  readonly past: PastRuns;
  /** Whether it is no sign of overload, and so takes nothing from a budget of retries. */
  readonly isFree: boolean;
  /** @param random from 0 up to, but not including, 1 */
  readonly pauseMs: (random: number) => number;
}

/** @returns the outcome to report if no further run follows, and the rerun; null: there is none */
export function afterAbort(
  before: PastRuns,
  aborted: Aborted,
  { began, wasLost, hasWorked, isWanted }: AbortedRun,
  attempts: Attempts,
): { readonly outcome: Aborted; readonly rerun: Rerun | null } {
  const { reason } = aborted;
  const isConflict = reason === "CONFLICT";
  const past = {
    runs: before.runs + 1,
    worked: before.worked + (hasWorked ? 1 : 0),
    since: before.since === 0 ? began : before.since,
    conflicts: before.conflicts + (isConflict ? 1 : 0),
    troubles: before.troubles + (isConflict ? 0 : 1),
    conflict: isConflict ? aborted.detail : before.conflict,
  };
  const outcome = withEarlierRuns(aborted, past);
  const isForCall =
    aborted.isUnavailable && !aborted.isOverloaded && before.troubles < MOST_RERUNS_FOR_CALLS && isWanted;
  if (!isConflict && !wasLost && !isForCall && !shouldRetry(reason)) return { outcome, rerun: null };
  if (past.worked >= attempts.most) return { outcome: withRemedy(outcome, attempts), rerun: null };
  const rerun: Rerun = {
    past,
    // Waiting for an earlier request with the same key is no sign of overload, either.
    isFree: isConflict || wasLost || isOfRestart(reason) || reason === "KEY_IN_PROGRESS",
    pauseMs: (random) =>
      isConflict ? pauseAfterConflictMs(past.conflicts, random) : pauseMs(past.troubles, null, random),
  };
  return { outcome, rerun };
}

/** Under lasting contention the deadline cuts the last run off, so its own detail does not name the cause. */
function withEarlierRuns(last: Aborted, { runs, conflict }: PastRuns): Aborted {
  if (runs === 1 || conflict === null || !endingsOfContention.has(last.reason)) return last;
  const cause = last.reason === "CONFLICT" ? "." : `, and an earlier run aborted with CONFLICT: ${conflict}`;
  return { ...last, detail: `${asSentence(last.detail)} The transaction ran ${runs} times${cause}`.trim() };
}

function withRemedy(aborted: Aborted, { most, option }: Attempts): Aborted {
  if (option === null) return aborted;
  const remedy = most > 1 ? `Raise ${option} for more runs.` : `If the work can be repeated, set ${option}.`;
  return { ...aborted, detail: `${asSentence(aborted.detail)} ${remedy}`.trim() };
}

function asSentence(text: string): string {
  return text.replace(/[^.?!]$/, "$&.");
}
