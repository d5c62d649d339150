/** How a site answers without a state for an id. A missing record proves nothing, so never "aborted" (§B.3, §B.10). */

import { no, second } from "../effects.ts";
import { withoutState } from "../without-state.ts";
import { absentWork, impossible, lostMemory, WORK_MISSING, tombstone } from "../branch.ts";
import { didOf } from "../stored-texts.ts";
import type { Env, Input } from "../machine.ts";
import { unreachable } from "../machine.ts";
import type { Message, SiteState } from "../message.ts";
import type { NoStateReason, Decision, NodeId, TransactionId } from "../transaction.ts";
import { acknowledgement, ASKED, CANCELLED, init, type ParticipantStep } from "./participant-state.ts";
import { report } from "./termination.ts";

export function stepWithoutState(env: Env, id: TransactionId, absence: NoStateReason, input: Input): ParticipantStep {
  return input.kind === "message" ? absentMessage(env, id, absence, input.from, input.body) : withoutState(input);
}

function absentMessage(
  env: Env,
  id: TransactionId,
  absence: NoStateReason,
  from: NodeId,
  body: Message,
): ParticipantStep {
  switch (body.kind) {
    case "work":
      return absentWork(env, init(env, id), absence, from, body);
    case "prepare":
    case "last-work":
      return absentPrepare(absence, from);
    case "decision":
      return absentDecision(absence, from, body.decision);
    case "state-request":
    case "precommit":
    case "preabort":
      return absentState(absence, from, body);
    case "forget":
      return { state: null, ignored: "nothing-to-do" };
    case "ack":
    case "attempt-ack":
      return { state: null, ignored: "late-acknowledgement" };
    case "state-report":
      return { state: null, ignored: "late-report" };
    case "refused":
      return { state: null, ignored: "late-refusal" };
    default:
      return { state: null, effects: [impossible(from, body)] };
  }
}

/** There is no branch to prepare, even if the request holds its work: one-shot mode is off (§B.1). */
function absentPrepare(absence: NoStateReason, from: NodeId): ParticipantStep {
  if (absence.kind === "fresh") return { state: null, sends: [no(from, "BRANCH_LOST", WORK_MISSING)] };
  if (absence.kind !== "closed" || absence.closed.outcome !== "aborted")
    return { state: null, ignored: "late-prepare" };
  const { reason, detail } = absence.closed;
  return { state: null, sends: [no(from, reason ?? "VOTED_NO", detail)] };
}

function absentDecision(absence: NoStateReason, from: NodeId, decision: Decision): ParticipantStep {
  const acknowledged: ParticipantStep = { state: null, sends: [acknowledgement(from, decision)] };
  switch (absence.kind) {
    case "closed": {
      const { outcome, detail } = absence.closed;
      // An operator ended the branch and has acknowledged the outcome; the decision must still be answered.
      if (outcome === "heuristic")
        return didOf(detail) === (decision === "commit" ? "committed" : "rolled back")
          ? acknowledged
          : { state: null, sends: [acknowledgement(from, decision, detail)] };
      const known = absence.closed.outcome === "aborted" ? "abort" : "commit";
      return known === decision ? acknowledged : { state: null, effects: [second(from, decision, known)] };
    }
    // Every site has acknowledged, this one included (§B.10).
    case "forgotten":
      return acknowledged;
    case "fresh":
      if (decision === "abort")
        return { ...acknowledged, closed: { outcome: tombstone("CANCELLED", CANCELLED), force: true } };
      // Not acknowledged: that would hide that this journal has lost the branch's vote.
      return { state: null, effects: [lostMemory(from, "commit")] };
    case "lost":
    case "foreign":
      return { state: null, effects: [impossible(from, { kind: "decision", decision })] };
    default:
      return unreachable(absence);
  }
}

function absentState(
  absence: NoStateReason,
  from: NodeId,
  body: Message & { kind: "state-request" | "precommit" | "preabort" },
): ParticipantStep {
  // An operator ended the branch and its state was deleted. It had voted yes, and may not know the decision.
  if (absence.kind === "closed" && absence.closed.outcome === "heuristic")
    return { state: null, sends: [report(from, body, "unknown")] };
  if (absence.kind === "closed") {
    const state: SiteState = absence.closed.outcome === "aborted" ? "aborted" : "committed";
    return { state: null, sends: [report(from, body, state)] };
  }
  if (absence.kind !== "fresh") return { state: null, sends: [report(from, body, "unknown")] };
  // PRECOMMIT is sent only after every YES, so the journal has lost this branch's vote.
  if (body.kind === "precommit") return { state: null, effects: [lostMemory(from, body.kind)] };
  // The id was never used here, so no YES was sent. The abort is forced before it is reported (§B.3).
  return {
    state: null,
    closed: { outcome: tombstone("TIMEOUT", ASKED), force: true },
    sends: [report(from, body, "aborted")],
  };
}
