/**
 * Finds the branches and parts that somebody has committed in the database before the journal had their vote. No recovery
 * asks for them, since they are neither open nor prepared. Only their marks show it, until those are deleted.
 */

import type { TransactionId } from "../../../protocols/index.ts";
import { transactionOf } from "../external/parts.ts";

export class ManualCommits {
  /** Whether the journal could account for a commit of the transaction when this process started. */
  mayHaveCommitted: (transaction: TransactionId) => boolean = () => true;
  private readonly report: (transaction: TransactionId, detail: string) => void;
  /** The marks of the first listing whose branches this process has not ended; null: there was no listing yet. */
  private unexplained: Set<string> | null = null;

  constructor(report: ManualCommits["report"]) {
    this.report = report;
  }

  /**
   * Only the first listing counts. A later one follows a reconnect, and may show marks again that this process has deleted.
   *
   * @param ended the marks of the branches that this process has ended so far
   */
  onListed(marks: readonly string[], ended: ReadonlySet<string>): void {
    this.unexplained ??= new Set(marks.filter((id) => !ended.has(id) && !this.mayHaveCommitted(transactionOf(id))));
  }

  /** Whoever has ended this branch or part knows of its commit, and reports it if the decision was another. */
  onEnded(id: string): void {
    this.unexplained?.delete(id);
  }

  /** @param marks of transactions that are not open, so no decision can explain them any more */
  beforeDeleting(marks: readonly string[]): void {
    for (const id of marks)
      if (this.unexplained?.delete(id) === true)
        this.report(
          transactionOf(id),
          `${id} was committed in the database without a decision, so somebody has committed it manually. Its transaction has aborted and its key is not stored, so a retry may have made the same changes again. Undo its changes here manually.`,
        );
  }
}
