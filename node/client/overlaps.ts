/**
 * Decides which PREPAREs may be under way while a transaction goes on (protocols §A.23). No service's word counts as a vote:
 * only a participant's look says that a part is prepared.
 */

import type { CallProgress, PrepareOverlaps } from "../../runtime/base/values/index.ts";
import type { BroughtTicket } from "./invite.ts";
import type { Outcome } from "./outcome.ts";

interface SentTicket extends BroughtTicket {
  /** Whether it was the last of the tickets that came with the begin. */
  readonly isLastBrought: boolean;
  hasAnswered: boolean;
  isAlone: boolean;
}

export class Overlaps implements PrepareOverlaps {
  /** The tickets whose parts may have closed after their service had gone on. */
  private readonly closing = new Set<SentTicket>();
  private readonly mayOverlap: boolean;
  private readonly sent = new Map<string, SentTicket>();
  /** The one call that may be answered early, until its part is known to have closed. */
  private early: SentTicket | null = null;

  constructor(brought: readonly BroughtTicket[]) {
    this.mayOverlap = brought.some(({ awaitsClosing }) => awaitsClosing);
  }

  /** Whether the votes have to wait for closing parts. */
  get isClosing(): boolean {
    return this.closing.size > 0;
  }

  noteSent(taken: BroughtTicket, isLastBrought: boolean): void {
    this.sent.set(taken.ticket, { ...taken, isLastBrought, hasAnswered: false, isAlone: false });
  }

  /** After the last brought ticket each call asks the coordinator for its own, so it can wait there at little cost. */
  askCallee(ticket: string): CallProgress["part"] {
    const sent = this.sent.get(ticket);
    if (!this.mayOverlap) return undefined;
    if (sent?.isLastBrought !== true || !this.mayClose(sent)) return "asked";
    this.early = sent;
    this.closing.add(sent);
    return "early";
  }

  noteAnswer(ticket: string, isAlone: boolean): void {
    const sent = this.sent.get(ticket);
    if (sent !== undefined) [sent.hasAnswered, sent.isAlone] = [true, isAlone];
  }

  /**
   * A part notices the writes of earlier parts only if those are prepared. This rests on having allowed the early answer, since
   * a gateway may strip any header. A call that begins before that answer has no order with it, and does not wait.
   *
   * @returns the ticket for whose part the next ticket has to wait; empty: none
   */
  get closingTicket(): string {
    return this.early?.hasAnswered === true ? this.early.ticket : "";
  }

  noteClosed(ticket: string): void {
    if (this.early?.ticket === ticket) this.early = null;
  }

  /** A callee that has invited others may have called back, which the caller can check only after its PREPARE. */
  closeBesideCommit(ticket: string): boolean {
    const own = this.sent.get(ticket);
    const areOthersAlone = this.sent.values().every((each) => each === own || each.isAlone);
    if (own === undefined || !this.mayClose(own) || !areOthersAlone) return false;
    // The caller knows of its own part what a callee says by its header.
    own.isAlone = true;
    this.closing.add(own);
    return true;
  }

  /**
   * A service that is known to have sent its PREPARE has lost its connection, or its database was slow. One that had awaited
   * the PREPARE would have reported an outage. A gateway in its place does not say that it is alone.
   */
  explained(outcome: Outcome): Outcome {
    if (outcome.kind !== "aborted" || outcome.reason !== "NOT_JOINED") return outcome;
    const hasFailed = this.closing
      .values()
      .some(({ participant, isAlone }) => isAlone && participant === outcome.participant);
    if (!hasFailed) return outcome;
    const detail = `${outcome.participant}: The service had sent its PREPARE, which has failed or was too slow. ${outcome.detail}`;
    return { ...outcome, detail, isUnavailable: true, retryable: true };
  }

  private mayClose(part: SentTicket): boolean {
    const isOnlyOne = this.sent.values().every((each) => each === part || each.participant !== part.participant);
    return part.awaitsClosing === true && isOnlyOne;
  }
}
