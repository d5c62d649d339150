/** The calls of a scope that a gateway may have refused. Their tickets prevent a commit until the calls are repeated. */

import { FailedCall } from "../../../runtime/values/index.ts";
import type { TransactionScope } from "../core/scope-ports.ts";
import { samenessOf, type CallContent, type Sameness } from "./content.ts";

/** A gateway answers with these statuses before the service gets the call, and clients then try again. */
const GATEWAY_REFUSALS: ReadonlySet<number> = new Set([401, 408, 429]);

interface AnsweredCall {
  readonly name: string;
  readonly content: CallContent;
  readonly ticket: string;
  readonly status: number;
}

const byScope = new WeakMap<TransactionScope, RefusedCalls>();

export class RefusedCalls {
  private readonly calls = new Set<AnsweredCall>();

  static of(scope: TransactionScope): RefusedCalls {
    const refused = byScope.get(scope) ?? new RefusedCalls();
    byScope.set(scope, refused);
    return refused;
  }

  noteAnswer(call: AnsweredCall): void {
    if (GATEWAY_REFUSALS.has(call.status)) this.calls.add(call);
  }

  /** @returns the ticket of the refused call that this one repeats */
  takeTicket(name: string, content: CallContent): string | undefined {
    const repeated = this.find(name, content, "same");
    if (repeated !== undefined) this.calls.delete(repeated);
    return repeated?.ticket;
  }

  /** Only a new run is right both for a repeat and for another request. @returns the failure of a call that may be either */
  doubtAbout(name: string, content: CallContent): FailedCall | null {
    const similar = this.find(name, content, "unknown");
    if (similar === undefined) return null;
    const failure = new FailedCall(
      `${name} answered ${similar.status}, and the next call may not be its repeat: its headers differ, or its body can't be compared.`,
    );
    failure.isUnavailable = true;
    failure.wasRepeated = true;
    return failure;
  }

  private find(name: string, content: CallContent, sameness: Sameness): AnsweredCall | undefined {
    return [...this.calls].find(
      (call) => call.name === name && samenessOf(call.content, call.status, content) === sameness,
    );
  }
}
