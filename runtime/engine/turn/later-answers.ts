/** Requests that a resource answers in a later turn, at most one for each branch. */

import type { TransactionId } from "../../../protocols/index.ts";
import type { PendingRequest } from "../locks/waits.ts";

export class LaterAnswers {
  private readonly awaited = new Map<TransactionId, PendingRequest>();
  private readonly ready = new Set<TransactionId>();

  get isEmpty(): boolean {
    return this.awaited.size === 0;
  }

  /** The resource has no answer to this request yet. */
  expect(pending: PendingRequest): void {
    if (!this.awaited.has(pending.transaction)) this.awaited.set(pending.transaction, pending);
  }

  /** The resource has an answer for this branch. */
  noteReady(transaction: TransactionId): void {
    if (this.awaited.has(transaction)) this.ready.add(transaction);
  }

  /** The requests that the resource is to be asked again for. */
  takeReady(): PendingRequest[] {
    const requests = [...this.ready].flatMap((transaction) => this.awaited.get(transaction) ?? []);
    this.ready.clear();
    return requests;
  }

  /** Whether the resource has yet to answer the branch's commit. */
  isCommitting(transaction: TransactionId): boolean {
    return !this.isEmpty && this.awaited.get(transaction)?.request.act === "commit";
  }

  /** The request was answered, or its branch has ended. */
  end(transaction: TransactionId): void {
    this.awaited.delete(transaction);
    this.ready.delete(transaction);
  }
}
