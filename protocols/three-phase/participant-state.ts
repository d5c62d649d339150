/** A participant's state, and functions that its files share. */

import { openBranch, resource, tombstone } from "../branch.ts";
import { heuristicView, type HeuristicBranch } from "../heuristic-branch.ts";
import type { Answer, Env, Send, Step, View } from "../machine.ts";
import type { ParticipantRecord } from "../record.ts";
import type { AbortReason, OutcomeRow, Decision, NodeId, TransactionId } from "../transaction.ts";
import type { Announcement } from "./announcement.ts";
import type { TerminationState } from "./doubt.ts";
import type { Settled } from "./termination.ts";

export interface State extends HeuristicBranch {
  /**
   * damaged: commit was decided, but somebody outside nemcon had written to its rows. heuristic: an operator ended it
   * (§0.4). Until such a branch knows the decision, it takes part in the termination, but leads nothing.
   */
  readonly phase: "active" | "preparing" | "doubt" | "committing" | "announcing" | "damaged" | "heuristic";
  /** Set in phases doubt and heuristic, and in committing until the commit is applied. */
  readonly doubt: TerminationState | null;
  /** committing: the decision, and the site that sent it. */
  readonly settled: Settled | null;
  readonly announcement: Announcement | null;
  /** false: the branch only read, so there is nothing to apply. */
  readonly writes: boolean;
}

export type ParticipantStep = Step<State, ParticipantRecord>;

export const CANCELLED = "the coordinator aborted";
export const ASKED = "asked for its state before it had voted";

export function init(env: Env, id: TransactionId): State {
  return {
    ...openBranch(env, id),
    phase: "active",
    doubt: null,
    settled: null,
    announcement: null,
    damage: "",
    did: "abort",
    reason: "",
    told: null,
    attempt: 0,
    writes: true,
  };
}

export function undo(state: State, reason: AbortReason, detail: string, isForced = false): ParticipantStep {
  return {
    state: null,
    closed: { outcome: tombstone(reason, detail, state.participants), force: isForced },
    effects: [resource({ act: "abort" })],
  };
}

export function committed({ participants }: State, detail: string): OutcomeRow {
  return { outcome: "committed", reason: null, detail, result: null, participants, until: "closed" };
}

export function acknowledge(to: NodeId | null, decision: Decision, heuristic: string | null = null): Send[] {
  return to === null ? [] : [acknowledgement(to, decision, heuristic)];
}

/** @param heuristic what the branch did instead of following the decision; null: it followed */
export function acknowledgement(to: NodeId, decision: Decision, heuristic: string | null = null): Send {
  return { to, body: { kind: "ack", decision, heuristic } };
}

export function answerOf(state: State): Answer {
  return { outcome: "pending", state: view(state).state, participants: state.participants };
}

export function view(state: State): View {
  const { phase, announcement, participants, coordinator } = state;
  const shown = {
    active: "active",
    preparing: "preparing",
    doubt: "in-doubt",
    committing: "committing",
    announcing: announcement?.decision === "abort" ? "aborting" : "committing",
    damaged: "heuristic",
    heuristic: "heuristic",
  } as const;
  return { state: shown[phase], participants, coordinator, ...heuristicView(state) };
}
