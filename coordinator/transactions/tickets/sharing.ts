/**
 * The participants at which the calls of a transaction share one database session (docs/use/calls.md). Its caller names
 * them, or a service has asked for it in an earlier attempt. Nothing here is durable: what is forgotten costs one more attempt.
 */

import type { Cause, NodeId } from "../../../protocols/index.ts";
import type { Session } from "../sessions.ts";

const MOST_REMEMBERED = 4_096;

export class SessionSharing {
  /** By `attemptsOf`, the oldest first. */
  private readonly requested = new Map<string, ReadonlySet<NodeId>>();
  private readonly bySession = new WeakMap<Session, ReadonlySet<NodeId>>();

  /** The choice is made at the begin, so that all tickets of an attempt at one participant are of one kind. */
  begin(session: Session, named: readonly NodeId[]): void {
    const requested = session.isRetry || session.key !== null ? this.requested.get(attemptsOf(session)) : undefined;
    if (named.length > 0 || requested !== undefined)
      this.bySession.set(session, new Set([...named, ...(requested ?? [])]));
  }

  has(session: Session, participant: NodeId): boolean {
    return this.bySession.get(session)?.has(participant) === true;
  }

  /**
   * Grants a service's request, unless the participant has named a cause that a shared session would not remove.
   *
   * @param cause the participant's answer to the service's failure. STATEMENT_REFUSED: one call has waited for another
   * @returns the cause with which this attempt aborts. Every client runs a transaction again after a conflict
   */
  request(session: Session, cause: Cause, service: string): Cause {
    const { reason, participant } = cause;
    if (participant === null || (reason !== "NOT_JOINED" && reason !== "STATEMENT_REFUSED")) return cause;
    const attempts = attemptsOf(session);
    this.requested.set(attempts, new Set([...(this.requested.get(attempts) ?? []), participant]));
    const [oldest = ""] = this.requested.keys();
    if (this.requested.size > MOST_REMEMBERED) this.requested.delete(oldest);
    const detail = `Two calls to ${service} depend on each other, and need one database session. transact runs again with one; a retry over HTTP needs the field since. To save that run, begin with shared: ["${service}"].`;
    return { reason: "CONFLICT", detail, participant };
  }
}

/** All attempts of a transaction have the start time of the first. A request that its client repeats has only its key. */
function attemptsOf({ began, caller, key }: Session): string {
  return JSON.stringify([caller, key?.key ?? began]);
}
