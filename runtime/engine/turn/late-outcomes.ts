/**
 * Commits that a database has confirmed, and whose outcome rows wait to share one forced write (protocols §A.15-2). To
 * their machines the database is only slow: no ACK leaves before the row, so no coordinator forgets too early.
 */

import { assert, type TransactionId } from "../../../protocols/index.ts";
import type { TimerWheel, WheelTimer } from "../../base/timers/index.ts";

/** The longest wait for a write, in milliseconds: well below a coordinator's wait before it repeats a decision. */
const LATE_MS = 50;

export class LateOutcomes {
  private readonly wheel: TimerWheel;
  private readonly onDue: (transactions: readonly TransactionId[]) => void;
  private waiting: TransactionId[] = [];
  private timer: WheelTimer | null = null;

  constructor(wheel: TimerWheel, onDue: LateOutcomes["onDue"]) {
    this.wheel = wheel;
    this.onDue = onDue;
  }

  add(transaction: TransactionId): void {
    this.waiting.push(transaction);
    this.timer ??= this.wheel.set(LATE_MS, () => {
      this.timer = null;
      this.onDue(this.take());
    });
  }

  /** For a turn that writes anyway. */
  take(): readonly TransactionId[] {
    const { waiting, timer } = this;
    assert(timer === null || waiting.length > 0, "the timer runs only for waiting outcomes");
    if (timer !== null) this.wheel.cancel(timer);
    if (waiting.length > 0) [this.waiting, this.timer] = [[], null];
    return waiting;
  }
}
