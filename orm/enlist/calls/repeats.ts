/** Notices when the application's HTTP or gRPC client repeats a call whose callee is down (docs/use/calls.md#retries). */

import { FailedCall } from "../../../runtime/values/index.ts";
import type { TransactionScope } from "../core/scope-ports.ts";

/** All copies of this module must find the same record: one copy intercepts the calls, and another may run `transact`. */
const KEY = Symbol.for("nemcon.repeats");

/** The method, address and path suffice here: if another call is taken for a repeat, all work runs again and none is lost. */
export class CallRepeats {
  /** Whether a call was repeated after its callee's outage had aborted the transaction. Only a new run can honour that. */
  wantsRerun = false;
  private readonly unavailable = new Set<string>();

  static of(scope: TransactionScope & { [KEY]?: CallRepeats }): CallRepeats {
    scope[KEY] ??= new CallRepeats();
    return scope[KEY];
  }

  noteStart(call: string): void {
    this.wantsRerun ||= this.unavailable.has(call);
  }

  /** Copies of other releases call this too, so its parameters stay. @throws what `answer` throws */
  async noteAnswer(call: string, _ticket: string, answer: Promise<unknown>): Promise<void> {
    try {
      await answer;
    } catch (thrown) {
      if (thrown instanceof FailedCall && thrown.isUnavailable) {
        this.unavailable.add(call);
        this.wantsRerun ||= thrown.wasRepeated;
      }
      throw thrown;
    }
  }
}
