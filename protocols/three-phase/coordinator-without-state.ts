/** How a coordinator answers without a state for an id: clients as answer.ts says, other sites with the presumed state. */

import { second, reply } from "../effects.ts";
import { answerFor } from "../answer.ts";
import { impossible } from "../branch.ts";
import { decisionOfRow, heuristicRow, isForced } from "../heuristic.ts";
import { reportText, type HeuristicReport } from "../stored-texts.ts";
import { lookedAfter, reported } from "../heuristic-coordinator.ts";
import type { Env, Input, ReplyId } from "../machine.ts";
import { unreachable } from "../machine.ts";
import type { Message } from "../message.ts";
import type { NoStateReason, OutcomeRow, Decision, NodeId } from "../transaction.ts";
import { withoutState } from "../without-state.ts";
import { acknowledgement, type CoordinatorStep } from "./coordinator-state.ts";
import { report } from "./termination.ts";

export function stepWithoutState(env: Env, absence: NoStateReason, input: Input): CoordinatorStep {
  switch (input.kind) {
    case "start":
      return answered(input.reply, absence);
    case "ask":
      return answered(input.reply, absence);
    case "operator":
      if (input.act === "acknowledge" && absence.kind === "closed")
        return lookedAfter(absence.closed, answered(input.reply, absence).effects ?? []);
      return answered(input.reply, absence);
    case "message":
      return absentMessage(env, absence, input.from, input.body);
    default:
      return withoutState(input);
  }
}

function absentMessage(env: Env, absence: NoStateReason, from: NodeId, body: Message): CoordinatorStep {
  switch (body.kind) {
    case "state-request":
    case "preabort":
    case "precommit":
      return { state: null, sends: [report(from, body, knownOf(absence) ?? "unknown")] };
    case "decision": {
      if (absence.kind === "closed" && isForced(absence.closed))
        return decidedAfterAll(env, absence.closed, from, body.decision);
      const known = knownOf(absence);
      if (absence.kind === "forgotten" || known === stateAfter(body.decision))
        return { state: null, sends: [acknowledgement(from, body.decision)] };
      if (known === null) return { state: null, effects: [impossible(from, body)] };
      return { state: null, effects: [second(from, body.decision, known === "committed" ? "commit" : "abort")] };
    }
    case "vote":
      // The sender has voted yes (state w), but no votes are collected any more.
      if (body.vote === "no" || absence.kind !== "lost") return { state: null, ignored: "late-vote" };
      return { state: null, sends: [{ to: from, body: { kind: "decision", decision: "abort" } }] };
    case "ack":
      return body.heuristic === null
        ? { state: null, ignored: "late-acknowledgement" }
        : onReport(env, absence, { from, text: body.heuristic }, body.decision);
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

/**
 * The state that a missing or finished transaction implies for a site that asks. "lost" means abort: a decision would
 * still be stored, since the asking site has not acknowledged it (§B.1). null: unknown here. A forgotten transaction
 * may have been committed (§B.10): an operator may have answered for this node, and the sites decided without it.
 */
function knownOf(absence: NoStateReason): "committed" | "aborted" | null {
  switch (absence.kind) {
    case "closed":
      return isForced(absence.closed) ? null : stateAfter(decisionOfRow(absence.closed));
    case "lost":
      return "aborted";
    case "forgotten":
    case "fresh":
    case "foreign":
      return null;
    default:
      return unreachable(absence);
  }
}

/** The sites decide after an operator forced the client's answer. If that was wrong, the outcome is heuristic. */
function decidedAfterAll(env: Env, closed: OutcomeRow, from: NodeId, decision: Decision): CoordinatorStep {
  const outcome = settled(env, closed, decision);
  return {
    state: null,
    closed: { outcome, force: true },
    sends: [acknowledgement(from, decision)],
    effects: outcome.outcome === "heuristic" ? [{ kind: "alarm", alarm: "heuristic", detail: outcome.detail }] : [],
  };
}

function settled(env: Env, closed: OutcomeRow, decision: Decision): OutcomeRow {
  const { participants, reason, detail } = closed;
  const said = decisionOfRow(closed);
  if (said === decision)
    return { ...closed, outcome: decision === "commit" ? "committed" : "aborted", until: "retention" };
  const text = reportText(said === "commit" ? "committed" : "rolled back", `as it told its client (${detail})`);
  return heuristicRow({ decision, reason: decision === "commit" ? null : reason, detail: "" }, participants, [
    { from: env.self, text },
  ]);
}

/** A branch's heuristic report. Where an operator had forced the client's answer, the decision may be new here. */
function onReport(env: Env, absence: NoStateReason, report: HeuristicReport, decision: Decision): CoordinatorStep {
  const isNews = absence.kind === "closed" && isForced(absence.closed);
  return reported(isNews ? { ...absence, closed: settled(env, absence.closed, decision) } : absence, report, decision);
}

function stateAfter(decision: Decision): "committed" | "aborted" {
  return decision === "commit" ? "committed" : "aborted";
}

function answered(to: ReplyId | null, absence: NoStateReason): CoordinatorStep {
  if (to === null) return { state: null, ignored: "already-decided" };
  return { state: null, effects: [reply(to, answerFor(absence))] };
}
