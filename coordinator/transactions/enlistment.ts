/**
 * A submit under a protocol whose PREPARE can't carry work (protocols §0.3). The work is sent first, under tokens, to
 * all branches at once; the commit follows when all have answered. The caller sees no difference: one request, and one
 * outcome with the results of all branches.
 */

import type { Answer, NodeId, TransactionId } from "../../protocols/index.ts";
import type { OpenTransaction } from "./open-transactions.ts";

/** @param transaction the one whose outcome the answer is: another than the caller's if that has used its idempotency key before */
export type OnOutcome = (answer: Answer, transaction: TransactionId) => void;

export class WorkFirstSubmit {
  readonly open: OpenTransaction;
  /** When work and votes should have arrived, in milliseconds of the monotonic clock. */
  readonly deadlineMs: number;
  private readonly results = new Map<NodeId, Uint8Array>();
  private readonly callers: OnOutcome[];
  private missing: number;

  constructor(open: OpenTransaction, branches: number, deadlineMs: number, onOutcome: OnOutcome) {
    this.open = open;
    this.missing = branches;
    this.deadlineMs = deadlineMs;
    this.callers = [onOutcome];
  }

  /** Adds the caller of a retry, who gets the same outcome. */
  join(onOutcome: OnOutcome): void {
    this.callers.push(onOutcome);
  }

  /** A branch has done its work. @param service the name that the caller uses @returns whether it was the last one */
  worked(service: NodeId, result: Uint8Array): boolean {
    if (result.length > 0) this.results.set(service, result);
    this.missing -= 1;
    return this.missing === 0;
  }

  /** Tells every caller the outcome of the commit, with the results of the work. */
  readonly committed: OnOutcome = (answer, transaction) => {
    // The answer's own results are empty here: statements ran before the vote.
    this.onOutcome(
      answer.outcome === "committed" ? { ...answer, results: new Map([...answer.results, ...this.results]) } : answer,
      transaction,
    );
  };

  /** Tells every caller this answer. */
  readonly onOutcome: OnOutcome = (answer, transaction) => {
    for (const onOutcome of this.callers) onOutcome(answer, transaction);
  };
}
