/** How much of something each caller uses, and what its fair share is. */

import { assert } from "../../protocols/index.ts";
interface Use {
  readonly caller: string;
  amount: number;
}

export class Shares {
  /** Callers that use nothing are not in it. */
  private readonly used = new Map<string, Use>();
  /** The one that was looked up last: under load the same caller comes again and again. */
  private last: Use = { caller: "", amount: 0 };

  add(caller: string, amount: number): void {
    const use = this.useOf(caller);
    const before = use.amount;
    use.amount += amount;
    assert(use.amount >= 0, "no caller gives back more than it has taken");
    if (use.amount === 0) this.used.delete(caller);
    else if (before === 0) this.used.set(caller, use);
  }

  of(caller: string): number {
    return this.useOf(caller).amount;
  }

  /** Whether somebody else uses some of it. */
  isShared(caller: string): boolean {
    return this.used.size > (this.of(caller) === 0 ? 0 : 1);
  }

  /** The fair share of a caller if there is so much: equal parts, of which the callers who need less leave the rest to others. */
  shareOf(caller: string, limit: number): number {
    const more = this.of(caller) === 0 ? 1 : 0;
    let share = limit / (this.used.size + more);
    for (;;) {
      let [left, callers] = [limit, more];
      for (const { amount } of this.used.values()) {
        if (amount < share) left -= amount;
        else callers += 1;
      }
      if (callers === 0 || left / callers <= share) return share;
      share = left / callers;
    }
  }

  /** Whether a caller uses less than its fair share of `limit`, while others use the rest. */
  isBelowShare(caller: string, limit: number): boolean {
    return this.isShared(caller) && this.of(caller) < this.shareOf(caller, limit);
  }

  private useOf(caller: string): Use {
    if (this.last.caller !== caller) this.last = this.used.get(caller) ?? { caller, amount: 0 };
    return this.last;
  }
}
