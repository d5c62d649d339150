/** Notices when the application's HTTP or gRPC client repeats a call that was refused (docs/use/calls.md#retries). */

import { FailedCall } from "../../../runtime/values/index.ts";
import type { TransactionScope } from "../scope-ports.ts";

/** A gateway answers with these statuses before the service gets the call, and clients then try again. */
const GATEWAY_REFUSALS: ReadonlySet<number> = new Set([401, 408, 429]);

/** All copies of this module must find the same record: one copy intercepts the calls, and another may run `transact`. */
const KEY = Symbol.for("nemcon.repeats");

/** Calls are the same if they have the same method, address and path. */
export class CallRepeats {
  /** Whether a call was repeated after its callee's outage had aborted the transaction. Only a new run can honour that. */
  wantsRerun = false;
  private readonly unavailable = new Set<string>();
  private readonly refusedTickets = new Map<string, string[]>();

  static of(scope: TransactionScope & { [KEY]?: CallRepeats }): CallRepeats {
    scope[KEY] ??= new CallRepeats();
    return scope[KEY];
  }

  /** @returns the ticket of an earlier try, with which perhaps nobody has joined */
  noteStart(call: string): string | undefined {
    this.wantsRerun ||= this.unavailable.has(call);
    return this.refusedTickets.get(call)?.pop();
  }

  /** @throws what `answer` throws */
  async noteAnswer(call: string, ticket: string, answer: Promise<number>): Promise<void> {
    try {
      if (GATEWAY_REFUSALS.has(await answer))
        this.refusedTickets.set(call, [...(this.refusedTickets.get(call) ?? []), ticket]);
    } catch (thrown) {
      if (thrown instanceof FailedCall && thrown.isUnavailable) {
        this.unavailable.add(call);
        this.wantsRerun ||= thrown.wasRepeated;
      }
      throw thrown;
    }
  }
}
