/** Outcomes with results in the form that applications use. */

import { shareAcrossCopies } from "../../runtime/base/errors/index.ts";
import {
  aborted,
  withResults,
  type Aborted,
  type CommittedOutcome,
  type TransactionOutcome,
} from "../../runtime/api/index.ts";
import type { OperationResult, Result } from "../../runtime/base/values/index.ts";
import type { ResultReader } from "./results.ts";

export type Committed = CommittedOutcome<readonly Result[]>;
export type Outcome = TransactionOutcome<readonly Result[]>;

/** Thrown by calls in a transaction that has aborted. `transact` catches it and returns the outcome. */
export class TransactionAborted extends Error {
  static {
    shareAcrossCopies(this, "TransactionAborted");
  }

  override readonly name = "TransactionAborted";
  readonly outcome: Aborted;

  /** @param outcome without `retryable`, that follows from its reason */
  constructor(outcome: Aborted | Omit<Aborted, "retryable">, options?: ErrorOptions) {
    const { transaction, reason, detail, participant } = outcome;
    super(`${transaction} aborted: ${reason}${detail === "" ? "" : ` (${detail})`}`, options);
    this.outcome = "retryable" in outcome ? outcome : aborted(transaction, reason, detail, participant);
  }
}

/**
 * Thrown by calls in a transaction if another one has used its idempotency key: that one's outcome counts. `transact`
 * catches it and returns the outcome.
 */
export class AlreadyCommitted extends Error {
  static {
    shareAcrossCopies(this, "AlreadyCommitted");
  }

  override readonly name = "AlreadyCommitted";
  readonly outcome: Committed;

  constructor(outcome: Committed) {
    super(`${outcome.transaction} has committed with the same idempotency key. Nothing more is done.`);
    this.outcome = outcome;
  }
}

/**
 * @param branches those of the request, in whose order the results are to be
 */
export function outcomeOf(
  outcome: TransactionOutcome,
  read: ResultReader,
  branches: readonly { readonly participant: string }[] = [],
): Outcome {
  const change = (results: readonly OperationResult[]) => results.map(read);
  return withResults(outcome, change, branches);
}
