/** Bounds how many repeated requests wait for one transaction. */

import type { Answer, TransactionId } from "../../protocols/index.ts";
import { limits } from "../../runtime/base/values/index.ts";
import type { OnOutcome } from "./enlistment.ts";

/** No refusal, which would say that nothing was begun. */
const NOT_YET: Answer = { outcome: "pending", state: "preparing", participants: [] };

export class WaitingRetries {
  private readonly counts = new Map<TransactionId, number>();

  /** @returns what to call with the outcome; null: too many wait, and this one was told that it is not known yet */
  admit(id: TransactionId, onOutcome: OnOutcome): OnOutcome | null {
    const count = this.counts.get(id) ?? 0;
    if (count >= limits.waitingRetries) {
      onOutcome(NOT_YET, id);
      return null;
    }
    this.counts.set(id, count + 1);
    return (answer, transaction) => {
      const left = (this.counts.get(id) ?? 0) - 1;
      if (left > 0) this.counts.set(id, left);
      else this.counts.delete(id);
      onOutcome(answer, transaction);
    };
  }
}
