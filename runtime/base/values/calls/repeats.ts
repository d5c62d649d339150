/** Notices when the application's HTTP or gRPC client repeats a call that was not served (docs/use/calls.md#retries). */

import { FailedCall } from "./failed-call.ts";

/** The method, address and path suffice here: if another call is taken for a repeat, all work runs again and none is lost. */
export class CallRepeats {
  /** Whether a call was repeated that has kept the transaction from committing. Only a new run can honour that. */
  wantsRerun = false;
  private readonly unavailable = new Set<string>();
  private readonly refused = new Map<string, number>();

  noteStart(call: string): void {
    this.wantsRerun ||= this.unavailable.has(call);
  }

  /** @param status one after which clients send the call again */
  noteRefusal(call: string, status: number): void {
    this.refused.set(call, status);
  }

  /** @throws FailedCall if the call repeats a refused one, which may have written, or whose ticket nobody has used */
  checkIsNew(call: string): void {
    const status = this.refused.get(call);
    if (status === undefined) return;
    const failure = new FailedCall(`${call} answered ${status}, and its repeat needs a new run of the transaction.`);
    failure.isUnavailable = true;
    failure.wasRepeated = true;
    throw failure;
  }

  noteFailure(call: string, thrown: unknown): void {
    if (!(thrown instanceof FailedCall) || !thrown.isUnavailable) return;
    this.unavailable.add(call);
    this.wantsRerun ||= thrown.wasRepeated;
  }
}
