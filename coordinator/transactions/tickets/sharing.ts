/**
 * The participants at which the calls of a transaction share one database session (docs/use/calls.md). Its caller names
 * them, or a service has asked for it in an earlier attempt.
 */

import type { Cause, NodeId } from "../../../protocols/index.ts";
import type { OpenTransaction } from "../open-transactions.ts";
import { Wishes } from "./wishes.ts";

export class SessionSharing {
  private readonly requested = new Wishes();
  private readonly byTransaction = new WeakMap<OpenTransaction, ReadonlySet<NodeId>>();

  /** The choice is made at the begin, so that all tickets of an attempt at one participant are of one kind. */
  begin(open: OpenTransaction, named: readonly NodeId[]): void {
    const requested = this.requested.of(open);
    if (named.length > 0 || requested !== undefined)
      this.byTransaction.set(open, new Set([...named, ...(requested ?? [])]));
  }

  has(open: OpenTransaction, participant: NodeId): boolean {
    return this.byTransaction.get(open)?.has(participant) === true;
  }

  /**
   * Grants a service's request, unless the participant has named a cause that a shared session would not remove.
   *
   * @param cause the participant's answer to the service's failure. STATEMENT_REFUSED: one call has waited for another
   * @returns the cause with which this attempt aborts. As a conflict, it lets a client try again
   */
  request(open: OpenTransaction, cause: Cause, service: string): Cause {
    const { reason, participant } = cause;
    if (participant === null || (reason !== "NOT_JOINED" && reason !== "STATEMENT_REFUSED")) return cause;
    this.requested.add(open, participant);
    const detail = `Two calls to ${service} depend on each other, and need one database session. A service on Node or Python has one in a second attempt, or if the transaction begins with shared: ["${service}"]. In any other service, let one call do both steps.`;
    return { reason: "CONFLICT", detail, participant };
  }
}
