/** The outcome of a transaction: a union on `kind`, so that the compiler checks that a `switch` handles every case. */

import type { AbortReason } from "../../protocols/index.ts";
import { aborts, NemconError, shorten, sqlFailureIn, type SqlFailure } from "../base/errors/index.ts";
import { withoutTickets, type FailedCall, type OperationResult } from "../base/values/index.ts";

/** Every participant committed its branch. */
export interface CommittedOutcome<R = readonly OperationResult[]> {
  readonly kind: "committed";
  readonly transaction: string;
  /**
   * What the operations of a submit returned, by participant, in the order of the request. Empty if those of a branch are
   * lost, since neither coordinators nor acceptors store them, or the outcome was asked for again; also if the results are
   * larger than a message may be (docs/reference/limits.md).
   */
  readonly results: Readonly<Record<string, R>>;
  /** A branch contradicts the decision: see docs/operate/recovery.md. */
  readonly heuristic: boolean;
  /** Why results are missing, or that a participant has not committed yet, as text for people. */
  readonly detail?: string;
  /** For an idempotency key that was used before: the `CommitRequest.value` of that transaction. */
  readonly returned?: string;
}

/** No participant changed anything. Where a database server refused a statement, its codes are fields too. */
export interface Aborted extends SqlFailure {
  /** Set by the library if a service that it has called was overloaded (docs/use/calls.md#load). */
  readonly isOverloaded?: true;
  /** Set by the library if a service that it has called, or the database of that service, was down. */
  readonly isUnavailable?: true;
  readonly kind: "aborted";
  readonly transaction: string;
  /** docs/reference/errors.md explains each reason and what to do. */
  readonly reason: AbortReason;
  /** The message of the participant or the coordinator, as text for people. */
  readonly detail: string;
  /** The participant that voted no, or can't be reached; null: the reason is not a single participant's. */
  readonly participant: string | null;
  /** true: the same transaction may commit if it is run again from its beginning. */
  readonly retryable: boolean;
}

/** The timeout passed, or the connection broke, before the outcome was known. It may commit or abort: ask again. */
export interface Unknown {
  readonly kind: "unknown";
  /** null: nothing was sent, so the transaction does not exist. */
  readonly transaction: string | null;
  readonly detail: string;
  /** How to ask for the outcome, as text for people. */
  readonly howToAsk: string;
}

/** The transaction finished so long ago that the coordinator no longer keeps its outcome. */
export interface Forgotten {
  readonly kind: "forgotten";
  readonly transaction: string;
}

/** @typeParam R what the operations of a branch returned */
export type TransactionOutcome<R = readonly OperationResult[]> = KnownOutcome<R> | Unknown;

/** An outcome that will not change. */
export type KnownOutcome<R = readonly OperationResult[]> = CommittedOutcome<R> | Aborted | Forgotten;

export function aborted(
  transaction: string,
  reason: AbortReason,
  detail: string,
  participant: string | null = null,
): Aborted {
  // A newer coordinator may give a reason that is not known here.
  const retryable = aborts[reason]?.retryable ?? false;
  const codes = reason === "VOTED_NO" ? {} : sqlFailureIn(detail);
  return { kind: "aborted", transaction, reason, detail, participant, retryable, ...codes };
}

/** A holder that has left with a failure has told the coordinator less than its response says. */
export function withAnswer(outcome: Aborted, participant: string, failed: FailedCall): Aborted {
  if (outcome.reason !== "NOT_JOINED") return outcome;
  const said = withoutTickets(failed.message);
  const isNews = !outcome.detail.includes(said) && (outcome.participant ?? participant) === participant;
  return {
    ...outcome,
    ...(isNews && { detail: `${outcome.detail} ${said}` }),
    ...(failed.isUnavailable && { isUnavailable: true, retryable: true }),
    // The participant would add that nobody has joined, which reads like a mistake in the set-up.
    ...(failed.isOverloaded && {
      detail: `${participant}: The call with its ticket failed: ${said}`,
      isOverloaded: true,
    }),
  };
}

export function unknown(transaction: string | null, detail: string): Unknown {
  const howToAsk =
    transaction === null
      ? "Nothing was sent, so there is nothing to ask for: the transaction may be submitted again."
      : `client.transaction("${transaction}"), or: nemcon tx show ${transaction}`;
  return { kind: "unknown", transaction, detail, howToAsk };
}

/**
 * The outcome with its results converted by `change`.
 *
 * @param branches in whose order the results are to be, since participants answer in any; default: as they are
 */
export function withResults<A, B>(
  outcome: TransactionOutcome<A>,
  change: (results: A) => B,
  branches: readonly { readonly participant: string }[] = [],
): TransactionOutcome<B> {
  if (outcome.kind !== "committed") return outcome;
  const given = outcome.results;
  const results: Record<string, B> = {};
  let missing = Object.keys(given).length;
  for (const { participant } of branches) {
    if (!Object.hasOwn(given, participant) || Object.hasOwn(results, participant)) continue;
    results[participant] = change(given[participant] as A);
    missing -= 1;
  }
  if (missing > 0)
    for (const [participant, own] of Object.entries(given))
      if (!Object.hasOwn(results, participant)) results[participant] = change(own);
  return { ...outcome, results };
}

/**
 * When a commit is answered. `decided`: as soon as it can't be lost. `applied`: when every participant has committed its
 * branch, so that any later read sees it.
 */
export type AnswerWhen = "decided" | "applied";

/** Checks the option of a submit. @param text empty, or absent: the default @throws NemconError INVALID_REQUEST */
export function answerWhenOf(text: string | undefined): AnswerWhen | undefined {
  if (text === undefined || text === "") return undefined;
  if (text === "decided" || text === "applied") return text;
  throw new NemconError("INVALID_REQUEST", `answerWhen must be "decided" or "applied", not "${shorten(text)}".`);
}
