/** The coordinator's state of a transaction that is under way, and functions that its files share. */

import { reply } from "../effects.ts";
import type { HeuristicReport } from "../stored-texts.ts";
import type { Answer, Effect, Env, ReplyId, Send, Step, View } from "../machine.ts";
import type { CoordinatorRecord } from "../record.ts";
import type { AbortReason, OutcomeRow, Decision, Descriptor, NodeId, TransactionId } from "../transaction.ts";
import type { Announcement } from "./announcement.ts";
import type { TerminationState } from "./doubt.ts";

/** A branch's YES, with what its statements returned. */
interface Vote {
  readonly from: NodeId;
  readonly result: Uint8Array;
}

export interface State {
  readonly transaction: TransactionId;
  /** beginning: the initiator was sent its last work and has not voted yet. */
  readonly phase: "init" | "beginning" | "collecting" | "doubt" | "announcing";
  /** null before the start and after a restart. */
  readonly descriptor: Descriptor | null;
  readonly participants: readonly NodeId[];
  /** In order of arrival; one for each branch. */
  readonly votes: readonly Vote[];
  readonly doubt: TerminationState | null;
  readonly announcement: Announcement | null;
  /** Reports of branches that contradict the decision, or could not follow it. */
  readonly reports: readonly HeuristicReport[];
  readonly replies: readonly ReplyId[];
  /** beginning, collecting: nodes whose links are down. They appear in the reason of an abort, but never cause one. */
  readonly suspected: readonly NodeId[];
}

export type CoordinatorStep = Step<State, CoordinatorRecord>;

export function init(_env: Env, id: TransactionId): State {
  return {
    transaction: id,
    phase: "init",
    descriptor: null,
    participants: [],
    votes: [],
    doubt: null,
    announcement: null,
    reports: [],
    replies: [],
    suspected: [],
  };
}

/** Whether the coordinator still collects votes (state w), of the initiator or of all. */
export function isUndecided({ phase }: State): boolean {
  return phase === "beginning" || phase === "collecting";
}

/** The participants that were asked to vote. */
export function asked({ phase, participants, descriptor }: State): readonly NodeId[] {
  return phase === "beginning" ? participants.filter((node) => node === descriptor?.initiator) : participants;
}

export function hasVoted(state: State, node: NodeId): boolean {
  return state.votes.some(({ from }) => from === node);
}

export function answerOf(state: State): Answer {
  const { announcement } = state;
  if (announcement !== null) return verdictOf(state, announcement.decision, announcement.reason, announcement.detail);
  return { outcome: "pending", state: view(state).state, participants: state.participants };
}

export function verdictOf(state: State, decision: Decision, reason: AbortReason | null = null, detail = ""): Answer {
  if (decision === "abort") return { outcome: "aborted", reason: reason ?? "PRESUMED", detail, participant: null };
  const results = new Map<NodeId, Uint8Array>();
  for (const { from, result } of state.votes) if (result.length > 0) results.set(from, result);
  return { outcome: "committed", results, heuristic: state.reports.length > 0 };
}

export function tell(state: State, answer: Answer): Effect[] {
  return state.replies.map((to) => reply(to, answer));
}

export function acknowledgement(to: NodeId, decision: Decision): Send {
  return { to, body: { kind: "ack", decision, heuristic: null } };
}

export function closedAs(
  outcome: OutcomeRow["outcome"],
  reason: AbortReason | null,
  detail: string,
  participants: readonly NodeId[],
): OutcomeRow {
  return { outcome, reason, detail, result: null, participants, until: "retention" };
}

export function view({ phase, participants, doubt, announcement, reports }: State): View {
  const shown = {
    init: "active",
    beginning: "preparing",
    collecting: "preparing",
    doubt: isOnCourse(doubt) ? "preparing" : "in-doubt",
    announcing: announcement?.decision === "abort" ? "aborting" : "committing",
  } as const;
  const isClean = announcement?.decision === "commit" && reports.length === 0;
  return {
    state: shown[phase],
    participants,
    coordinator: null,
    unacknowledged: isClean ? announcement.unacknowledged : undefined,
  };
}

/** Whether the coordinator leads its own first attempt, without a restart or another election since. */
function isOnCourse(doubt: TerminationState | null): boolean {
  return doubt !== null && doubt.leading !== null && !doubt.restarted && doubt.elected.round === 1;
}
