/** Two-phase commit for a branch that an operator ended, or that could not apply its commit (heuristic-branch.ts). */

import { secondDecision } from "../effects.ts";
import { tombstone } from "../branch.ts";
import { lockReleaseEffects, hasFollowed, reportOf, reportTo, wentAgainst } from "../heuristic-branch.ts";
import type { Env } from "../machine.ts";
import type { Decision, NodeId } from "../transaction.ts";
import { participantsForTombstone } from "./cooperation.ts";
import { acknowledgement, committedRow, type ParticipantStep, type State } from "./participant-state.ts";
import type { Presumption } from "./presumption.ts";

/** The decision arrives for such a branch. */
export function onTold(rules: Presumption, env: Env, state: State, from: NodeId, decision: Decision): ParticipantStep {
  const report = reportTo(from, state, decision);
  if (state.phase === "damaged") return { state, sends: [report] };
  if (state.told !== null)
    return state.told === decision
      ? { state, sends: [report] }
      : { state, effects: [secondDecision(`${from} sent ${decision} after ${state.told}`)] };
  if (!hasFollowed(state, decision)) return wentAgainst(env, state, decision, [report]);
  // The operator's act agrees with the decision (XA_HEURCOM, XA_HEURRB): the branch is forgotten like any other.
  const detail = reportOf(state);
  const outcome =
    decision === "commit"
      ? { ...committedRow(state.participants), detail }
      : tombstone("CANCELLED", detail, participantsForTombstone(env, state));
  return {
    state: null,
    closed: { outcome, force: true },
    sends: rules.acknowledged[decision] ? [acknowledgement(from, decision, null)] : [],
    effects: lockReleaseEffects(state),
  };
}
