/** A participant's state, and functions and texts that its files share. */

import { backoff } from "../backoff.ts";
import { resource, tombstone } from "../branch.ts";
import { heuristicView, type HeuristicBranch } from "../heuristic-branch.ts";
import type { Effect, ReplyId, Send, Step, Times, TimerStep, View } from "../machine.ts";
import type { Message } from "../message.ts";
import type { ParticipantRecord } from "../record.ts";
import type { AbortReason, OutcomeRow, Decision, NodeId } from "../transaction.ts";

export interface State extends HeuristicBranch {
  /** last: the branch has voted "last". It may still abort on its own, so it is not in doubt (§A.16). */
  readonly phase: "active" | "preparing" | "last" | "prepared" | "committing" | "damaged" | "heuristic";
  /** In phase preparing or committing: the coordinator left the decision to this branch (§A.7-2). */
  readonly onePhase: boolean;
  /** false: the branch may have voted read-only before a restart, which lost that unforced row (cooperation.ts). */
  readonly neverRestarted: boolean;
  readonly attempt: number;
  /** Inquiries since the last message of the coordinator. */
  readonly unanswered: number;
}

export type ParticipantStep = Step<State, ParticipantRecord>;

/** Whether the branch waits for the decision: to follow it, or to learn whether an operator's act contradicts it. */
export function isInDoubt({ phase, told }: State): boolean {
  return phase === "prepared" || (phase === "heuristic" && told === null);
}

export function pendingReply(state: State, to: ReplyId): Effect {
  const { participants } = state;
  return { kind: "reply", to, answer: { outcome: "pending", state: view(state).state, participants } };
}

/** Detail of the refusal: presumed commit allows no vote without a PREPARE (§A.11-m6). */
export const UNASKED = "under presumed commit no branch prepares before it is asked";

const CANCEL_IDLE = [{ cancel: "idle" }] as const;

/**
 * Asks the resource to prepare.
 *
 * @param state in phase preparing
 * @param work executed before the prepare: all work of a one-shot branch, or the last item of the initiator; null: none
 */
export function startPreparing(state: State, work: Uint8Array | null, holds = false): ParticipantStep {
  if (state.onePhase)
    return { state, timers: CANCEL_IDLE, effects: [resource({ act: "prepare", work, isOnePhase: true })] };
  return {
    state,
    timers: CANCEL_IDLE,
    effects: [
      resource(holds ? { act: "prepare", work, holds, mayBeLast: true } : { act: "prepare", work, mayBeLast: true }),
    ],
  };
}

export function abortOnePhase(to: NodeId, reason: AbortReason, detail: string, undo: boolean): ParticipantStep {
  return {
    state: null,
    closed: { outcome: tombstone(reason, detail), force: true },
    sends: [{ to, body: { kind: "one-phase-result", outcome: "aborted", reason, detail } }],
    effects: undo ? [resource({ act: "abort" })] : [],
  };
}

const acknowledgements: Readonly<Record<Decision, Message>> = {
  commit: { kind: "ack", decision: "commit", heuristic: null },
  abort: { kind: "ack", decision: "abort", heuristic: null },
};

export function acknowledgement(to: NodeId, decision: Decision, heuristic: string | null): Send {
  return { to, body: heuristic === null ? acknowledgements[decision] : { kind: "ack", decision, heuristic } };
}

export function committedRow(participants: readonly NodeId[]): OutcomeRow {
  return { outcome: "committed", reason: null, detail: "", result: null, participants, until: "closed" };
}

export function view(state: State): View {
  const shown = {
    active: "active",
    preparing: "preparing",
    // A participant aborts its active branches when their coordinator is lost, and this branch with them.
    last: "active",
    prepared: "in-doubt",
    committing: "committing",
    damaged: "heuristic",
    heuristic: "heuristic",
  } as const;
  return {
    state: shown[state.phase],
    participants: state.participants,
    coordinator: state.coordinator,
    ...heuristicView(state),
  };
}

export function whileInDoubt({ decisionMs, retryCapMs }: Times): readonly TimerStep[] {
  return [{ set: "decision", ...backoff(decisionMs, retryCapMs, 0) }];
}
