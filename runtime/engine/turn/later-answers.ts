/**
 * Requests that a resource answers in a later turn, at most one for each branch.
 *
 * While the commit of a branch is under way, the branch's other inputs wait here. So no machine can forget a branch, or
 * answer for it, before its resource has said whether it is committed.
 */

import type { Input, TransactionId } from "../../../protocols/index.ts";
import type { PendingRequest } from "../locks/waits.ts";

interface Awaited {
  readonly pending: PendingRequest;
  /** By `sourceOf`, so that their number is bounded however long the resource is away. */
  readonly inputs: Map<unknown, Input>;
}

export class LaterAnswers {
  private readonly awaited = new Map<TransactionId, Awaited>();
  private readonly ready = new Set<TransactionId>();

  get isEmpty(): boolean {
    return this.awaited.size === 0;
  }

  /** The resource has no answer to this request yet. */
  expect(pending: PendingRequest): void {
    if (!this.awaited.has(pending.transaction)) this.awaited.set(pending.transaction, { pending, inputs: new Map() });
  }

  /** The resource has an answer for this branch. */
  noteReady(transaction: TransactionId): void {
    if (this.awaited.has(transaction)) this.ready.add(transaction);
  }

  /** The requests that the resource is to be asked again for. */
  takeReady(): PendingRequest[] {
    const requests = [...this.ready].flatMap((transaction) => this.awaited.get(transaction)?.pending ?? []);
    this.ready.clear();
    return requests;
  }

  /** Keeps the input if it has to wait for the branch's commit. @returns whether it has to */
  keeps(transaction: TransactionId, input: Input): boolean {
    const awaited = this.awaited.get(transaction);
    if (awaited?.pending.request.act !== "commit" || input.kind === "ask") return false;
    awaited.inputs.set(sourceOf(input), input);
    return true;
  }

  /** The request was answered, or its branch has ended. @returns the inputs that have waited */
  end(transaction: TransactionId): Iterable<Input> {
    const inputs = this.awaited.get(transaction)?.inputs.values() ?? [];
    this.awaited.delete(transaction);
    this.ready.delete(transaction);
    return inputs;
  }
}

/** An input replaces an earlier input of the same source. */
function sourceOf(input: Input): unknown {
  switch (input.kind) {
    case "message":
      return `${input.body.kind} from ${input.from}`;
    case "suspicion":
      return `link to ${input.node}`;
    case "closed":
      return input.kind;
    default:
      return input;
  }
}
