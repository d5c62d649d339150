/**
 * Paxos Commit for a branch that an operator ended, because fewer than F+1 acceptors are left, or that could not apply
 * its commit (heuristic-branch.ts).
 */

import { secondDecision } from "../effects.ts";
import { resource } from "../branch.ts";
import { reportText } from "../stored-texts.ts";
import { lockReleaseEffects, hasFollowed, reportOf, reportTo, wentAgainst } from "../heuristic-branch.ts";
import type { Effect, Env, ResourceRequest } from "../machine.ts";
import type { Decision, NodeId } from "../transaction.ts";
import { acknowledgement, rowOf, type ParticipantStep, type State } from "./participant-state.ts";

/** A branch that wrote nothing needs no request: the resource holds nothing of it. */
export function applying({ readOnly }: State, request: ResourceRequest): Effect[] {
  return readOnly ? [] : [resource(request)];
}

/** Somebody outside nemcon wrote to a row that was to be committed: recorded, reported, and left to an operator. */
export function onDamaged(state: State, detail: string): ParticipantStep {
  const isForced = state.phase === "heuristic";
  return {
    state: { ...state, phase: isForced ? "heuristic" : "damaged", damage: detail },
    records: [{ record: { kind: "damaged", decision: "commit", detail }, force: true }],
    sends: isForced ? [] : [acknowledgement(state.coordinator, "commit", reportText("rolled back", detail))],
    effects: [{ kind: "alarm", alarm: "outside-write", detail }],
    timers: isForced ? [] : [{ cancel: "decision" }],
  };
}

/** The decision arrives for such a branch. */
export function onTold(env: Env, state: State, from: NodeId, decision: Decision): ParticipantStep {
  const report = reportTo(from, state, decision);
  const known = state.phase === "damaged" ? "commit" : state.told;
  if (known !== null)
    return known === decision
      ? { state, sends: [report] }
      : { state, effects: [secondDecision(`${from} sent ${decision} after ${known}`)] };
  if (!hasFollowed(state, decision)) return wentAgainst(env, { ...state, coordinator: from }, decision, [report]);
  // The operator's act agrees with the decision: the branch is forgotten like any other.
  return {
    state: null,
    closed: { outcome: rowOf(state, decision, reportOf(state)), force: true },
    sends: [acknowledgement(from, decision, null)],
    effects: lockReleaseEffects(state),
  };
}
