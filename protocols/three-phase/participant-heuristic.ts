/**
 * Three-phase commit for a branch that an operator ended because no rule could (protocols §0.4), or that could not
 * apply its commit (heuristic-branch.ts).
 *
 * The operator decides nothing for other sites. This site keeps following elections and answers their leaders, so that
 * there is still only one decision; that tells whether the operator's act contradicts it. The site leads no election
 * itself. Only under the plain rules it concludes from all sites' states after a total failure, like any restarted site.
 */

import { second } from "../effects.ts";
import { tombstone } from "../branch.ts";
import {
  lockReleaseEffects,
  hasFollowed,
  reportedAgain,
  reportOf,
  reportTo,
  wentAgainst,
} from "../heuristic-branch.ts";
import type { Env } from "../machine.ts";
import type { Message } from "../message.ts";
import type { Decision, NodeId } from "../transaction.ts";
import { acknowledge, committed, type ParticipantStep, type State } from "./participant-state.ts";
import { ask, doings, onMessage, onSuspicion, report, isTermination, type TerminationStep } from "./termination.ts";
import type { Rules } from "./rules.ts";

/** The state after an operator ended the branch: it stops leading an election. */
export function endedByHand(state: State, did: Decision, reason: string): State {
  const { doubt } = state;
  return { ...state, phase: "heuristic", did, reason, doubt: doubt === null ? null : { ...doubt, leading: null } };
}

export function onHeuristicMessage(env: Env, rules: Rules, state: State, from: NodeId, body: Message): ParticipantStep {
  const { told, doubt } = state;
  if (told === null) return doubt === null ? { state } : turn(env, state, onMessage(env, rules, doubt, from, body));
  if (isTermination(body)) return { state, sends: [report(from, body, told === "commit" ? "committed" : "aborted")] };
  switch (body.kind) {
    case "decision":
      return onTold(env, state, from, body.decision);
    case "state-report":
      return { state, ignored: "late-report" };
    default:
      return { state, ignored: "late-acknowledgement" };
  }
}

/**
 * Asks for the decision without leading. Once known, repeats the heuristic report until an operator acknowledges it.
 */
export function onHeuristicTimeout(env: Env, rules: Rules, state: State): ParticipantStep {
  const { told, doubt } = state;
  if (told === null)
    return doubt === null ? { state } : turn(env, state, ask(env, rules, { ...doubt, tries: doubt.tries + 1 }));
  return reportedAgain(env, state, told);
}

export function onHeuristicSuspicion(
  env: Env,
  rules: Rules,
  state: State,
  node: NodeId,
  suspected: boolean,
): ParticipantStep {
  const { told, doubt, coordinator } = state;
  if (told === null)
    return doubt === null ? { state } : turn(env, state, onSuspicion(env, rules, doubt, node, suspected));
  if (suspected || node !== coordinator) return { state, ignored: "nothing-to-do" };
  return { state, sends: [reportTo(coordinator, state, told)] };
}

/** Applies a step of the termination to a branch that an operator ended. */
export function turn(env: Env, state: State, done: TerminationStep): ParticipantStep {
  if (done.ignored !== undefined) return { state, ignored: done.ignored };
  const { doubt, settled } = done;
  const next = { ...state, doubt };
  return settled === undefined ? { state: next, ...doings(done) } : onTold(env, next, settled.from, settled.decision);
}

/**
 * The decision arrives for such a branch.
 *
 * @param from the site that sent it and waits for an acknowledgement; null: another site's state contained it
 */
function onTold(env: Env, state: State, from: NodeId | null, decision: Decision): ParticipantStep {
  const { told, coordinator } = state;
  if (told !== null)
    return told === decision
      ? { state, sends: acknowledge(from, decision, reportOf(state)) }
      : { state, effects: [second(from ?? "a peer", decision, told)] };
  if (!hasFollowed(state, decision)) {
    const announcer = from === null || from === coordinator ? [] : [reportTo(from, state, decision)];
    return wentAgainst(env, state, decision, [...announcer, reportTo(coordinator, state, decision)]);
  }
  // The operator's act agrees with the decision: the branch is forgotten like any other.
  const words = reportOf(state);
  const outcome = decision === "commit" ? committed(state, words) : tombstone("CANCELLED", words, state.participants);
  return {
    state: null,
    closed: { outcome, force: true },
    sends: acknowledge(from, decision),
    timers: [{ cancel: "decision" }],
    effects: lockReleaseEffects(state),
  };
}
