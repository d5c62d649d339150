/** Effects and messages that the machines of several protocols make. */

import type { Answer, Effect, ReplyId, Send } from "./machine.ts";
import type { AbortReason, Decision, NodeId } from "./transaction.ts";

export function reply(to: ReplyId, answer: Answer): Effect {
  return { kind: "reply", to, answer };
}

export function no(to: NodeId, reason: AbortReason, detail: string): Send {
  return { to, body: { kind: "vote", vote: "no", reason, detail } };
}

export function secondDecision(detail: string): Effect {
  return { kind: "alarm", alarm: "second-decision", detail };
}

/** The alarm for a decision that contradicts the known one. */
export function second(from: NodeId, sent: Decision, known: Decision): Effect {
  return secondDecision(`${from} sent ${sent} after ${known}`);
}
