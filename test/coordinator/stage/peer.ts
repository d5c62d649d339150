/** A participant or acceptor that answers as a test has told it. By default it does all work, votes yes and knows no key. */

import type { AbortReason, Message, NodeId } from "../../../protocols/index.ts";
import type { Envelope } from "../../../runtime/engine/index.ts";
import { packResults, ticketAnswer, unpackWork } from "../../../runtime/base/values/index.ts";
import { RESULT, stored, TOKEN } from "./values.ts";

interface Refusal {
  readonly reason: AbortReason;
  readonly detail: string;
}

/** null: the peer says nothing. */
type WorkReply = Uint8Array | (Refusal & { readonly usable: boolean }) | null;

const NO_RESULT: Uint8Array = new Uint8Array(0);

export class ScriptedPeer {
  readonly node: NodeId;
  private readonly send: (envelope: Envelope) => void;
  private readonly unanswered: Envelope[] = [];
  private workReply: WorkReply = RESULT;
  private ticketReply: Uint8Array = packResults([ticketAnswer(false)]);
  private keyReply: WorkReply = stored();
  private vote: Uint8Array | Refusal | null = NO_RESULT;
  private acknowledgement: { readonly heuristic: string | null } | null = { heuristic: null };

  constructor(node: NodeId, send: (envelope: Envelope) => void) {
    this.node = node;
    this.send = send;
  }

  works(result = RESULT): void {
    this.workReply = result;
  }

  /** Each statement fails, and its branch can go on. */
  failsWork(reason: AbortReason): void {
    this.workReply = { reason, detail: "why", usable: true };
  }

  losesBranch(reason: AbortReason, detail = "why"): void {
    this.workReply = { reason, detail, usable: false };
  }

  neverWorks(): void {
    this.workReply = null;
  }

  joinsInSql(isAble = true): void {
    this.answersTickets(packResults([ticketAnswer(isAble)]));
  }

  answersTickets(result: Uint8Array): void {
    this.ticketReply = result;
  }

  /** Questions for a key get this result, which `stored` makes. */
  recalls(result: Uint8Array): void {
    this.keyReply = result;
  }

  failsRecall(reason: AbortReason, detail = "why"): void {
    this.keyReply = { reason, detail, usable: true };
  }

  neverRecalls(): void {
    this.keyReply = null;
  }

  votesYes(result = NO_RESULT): void {
    this.vote = result;
  }

  votesNo(reason: AbortReason): void {
    this.vote = { reason, detail: "why" };
  }

  neverVotes(): void {
    this.vote = null;
  }

  /** @param heuristic what the branch has done against the decision; null: it has followed */
  acknowledges(heuristic: string | null = null): void {
    this.acknowledgement = { heuristic };
  }

  neverAcknowledges(): void {
    this.acknowledgement = null;
  }

  /** Answers, by its present script, the messages about which it has been silent. */
  catchUp(): void {
    for (const envelope of this.unanswered.splice(0)) this.receive(envelope);
  }

  receive(envelope: Envelope): void {
    const body = this.replyTo(envelope.body);
    if (body === null) this.unanswered.push(envelope);
    else this.send({ transaction: envelope.transaction, protocol: envelope.protocol, body });
  }

  private replyTo(body: Message): Message | null {
    const { vote, acknowledgement } = this;
    switch (body.kind) {
      case "work":
        return body.work.length === 0 ? null : this.replyToWork(body);
      case "prepare":
      case "last-work":
        if (vote instanceof Uint8Array) return { kind: "vote", vote: "yes", result: vote };
        return vote && { kind: "vote", vote: "no", ...vote };
      case "commit-one-phase":
        if (vote instanceof Uint8Array) return { kind: "one-phase-result", outcome: "committed", result: vote };
        return vote && { kind: "one-phase-result", outcome: "aborted", ...vote };
      case "precommit":
      case "preabort":
        return { kind: "attempt-ack", election: body.election };
      case "decision":
        return acknowledgement && { kind: "ack", decision: body.decision, ...acknowledgement };
      default:
        return null;
    }
  }

  private replyToWork({ item, work }: Message & { kind: "work" }): Message | null {
    const { heading, operations } = unpackWork(work);
    const reply = heading.kind === "recall" ? this.keyReply : this.workReply;
    if (!(reply instanceof Uint8Array)) return reply && { kind: "work-failed", token: TOKEN, item, ...reply };
    return { kind: "worked", token: TOKEN, item, result: operations[0]?.kind === "ticket" ? this.ticketReply : reply };
  }
}
