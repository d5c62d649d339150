/**
 * How a coordinator answers when it has no state for an id: a prepared participant gets the presumed decision, a client
 * the outcome that follows from the journal (answer.ts), and a late report of a heuristic outcome is recorded.
 */

import { answerFor } from "../answer.ts";
import type { Input, ReplyId } from "../machine.ts";
import { unreachable } from "../machine.ts";
import type { Message } from "../message.ts";
import type { NoStateReason, Decision, NodeId } from "../transaction.ts";
import { withoutState } from "../without-state.ts";
import type { CoordinatorStep } from "./coordinator-state.ts";
import { lookedAfter, reported } from "../heuristic-coordinator.ts";
import type { Presumption } from "./presumption.ts";

export function stepWithoutState(rules: Presumption, absence: NoStateReason, input: Input): CoordinatorStep {
  switch (input.kind) {
    case "start":
      return input.reply === null ? { state: null, ignored: "already-decided" } : answered(input.reply, absence);
    case "ask":
      return answered(input.reply, absence);
    case "operator":
      if (input.act === "acknowledge") return acknowledge(absence, input.reply);
      return input.reply === null ? { state: null, ignored: "already-decided" } : answered(input.reply, absence);
    case "message":
      return absentMessage(rules, absence, input.from, input.body);
    default:
      return withoutState(input);
  }
}

function absentMessage(rules: Presumption, absence: NoStateReason, from: NodeId, body: Message): CoordinatorStep {
  switch (body.kind) {
    case "inquire":
      if (absence.kind === "foreign") return { state: null, sends: [{ to: from, body: { kind: "not-mine" } }] };
      return told(rules, absence, from, body);
    case "vote":
      // Presumed commit answers inquiries only: a late YES does not prove that the transaction committed (§A.2 d).
      if (body.vote !== "yes" || absence.kind === "foreign" || rules.silence === "commit")
        return { state: null, ignored: "late-vote" };
      return told(rules, absence, from, body);
    case "ack":
      return body.heuristic === null
        ? { state: null, ignored: "late-acknowledgement" }
        : reported(absence, { from, text: body.heuristic }, body.decision);
    case "one-phase-result":
      return { state: null, ignored: "late-one-phase-result" };
    default:
      return { state: null, effects: [impossible(from, body)] };
  }
}

/** Sends the decision of the outcome row; without one, the presumed decision (§A.5). The journal is proven complete. */
function told(rules: Presumption, absence: NoStateReason, from: NodeId, body: Message): CoordinatorStep {
  const decision = decisionFor(rules, absence, from);
  if (decision === null) return { state: null, effects: [impossible(from, body)] };
  return { state: null, sends: [{ to: from, body: { kind: "decision", decision } }] };
}

function decisionFor(rules: Presumption, absence: NoStateReason, from: NodeId): Decision | null {
  switch (absence.kind) {
    case "closed": {
      const { outcome, reason, participants } = absence.closed;
      const commits = outcome !== "aborted" && reason === null && participants.includes(from);
      return commits ? "commit" : "abort";
    }
    case "fresh":
      // This coordinator never gave out the id, yet a participant has prepared it: the id comes from another journal.
      return rules.silence === "abort" ? "abort" : null;
    case "lost":
    case "forgotten":
      return rules.silence;
    case "foreign":
      return null;
    default:
      return unreachable(absence);
  }
}

/** An operator acknowledged the heuristic outcome. */
function acknowledge(absence: NoStateReason, reply: ReplyId | null): CoordinatorStep {
  const told = reply === null ? [] : (answered(reply, absence).effects ?? []);
  if (absence.kind === "closed") return lookedAfter(absence.closed, told);
  return reply === null ? { state: null, ignored: "nothing-to-do" } : { state: null, effects: told };
}

function answered(to: ReplyId, absence: NoStateReason): CoordinatorStep {
  return { state: null, effects: [{ kind: "reply", to, answer: answerFor(absence) }] };
}

function impossible(from: NodeId, body: Message): { kind: "alarm"; alarm: "impossible-message"; detail: string } {
  return { kind: "alarm", alarm: "impossible-message", detail: `${from} sent ${body.kind} to a coordinator` };
}
