/** What services have asked of a transaction's next attempts. Nothing here is durable: what is forgotten costs one more attempt. */

import type { NodeId } from "../../../protocols/index.ts";
import type { OpenTransaction } from "../open-transactions.ts";

const MOST_REMEMBERED = 4_096;

/** One kind of wish, by the participants of the services that have it. */
export class Wishes {
  /** By `attemptsOf`, the oldest first. */
  private readonly byAttempts = new Map<string, ReadonlySet<NodeId>>();

  add(open: OpenTransaction, participant: NodeId): void {
    const attempts = attemptsOf(open);
    this.byAttempts.set(attempts, new Set([...(this.byAttempts.get(attempts) ?? []), participant]));
    const [oldest = ""] = this.byAttempts.keys();
    if (this.byAttempts.size > MOST_REMEMBERED) this.byAttempts.delete(oldest);
  }

  of(open: OpenTransaction): ReadonlySet<NodeId> | undefined {
    return open.isRetry || open.key !== null ? this.byAttempts.get(attemptsOf(open)) : undefined;
  }
}

/** All attempts of a transaction have the start time of the first. A request that its client repeats has only its key. */
function attemptsOf({ began, caller, key }: OpenTransaction): string {
  return JSON.stringify([caller, key?.key ?? began]);
}
