/** A leader's state, and functions on it that its files share. */

import { BALLOT_ZERO, type Ballot } from "../ballot.ts";
import type { HeuristicReport } from "../stored-texts.ts";
import type { Effect, Env, ReplyId, Send, Step } from "../machine.ts";
import type { Message, VoteDetail } from "../message.ts";
import { isSameMembership, type Acceptance, type Membership, type Promised } from "../quorum.ts";
import type { CoordinatorRecord } from "../record.ts";
import type { AcceptorGroup, Cause, Decision, Descriptor, NodeId, TransactionId } from "../transaction.ts";

export interface State {
  readonly transaction: TransactionId;
  /** beginning: the initiator was sent its last work and has not proposed yet. */
  readonly phase: "init" | "beginning" | "voting" | "promising" | "proposing" | "committing" | "aborting";
  /** null: this node did not start the commit, or has restarted since. */
  readonly descriptor: Descriptor | null;
  /** null: not known yet. */
  readonly membership: Membership | null;
  /** The leader's own ballot; ballot 0 while it only waits for votes. */
  readonly ballot: Ballot;
  /** The highest ballot counter that this leader has heard of. */
  readonly counter: number;
  /** The acceptors of the current ballot. */
  readonly acceptors: readonly NodeId[];
  /** In phase promising: the acceptors that promised this ballot. */
  readonly promises: readonly Promised[];
  /**
   * promising: acceptors that report the transaction closed, or leave it to its own coordinator, without an outcome.
   */
  readonly over: readonly NodeId[];
  readonly tally: readonly Acceptance[];
  readonly words: readonly VoteDetail[];
  /** early: branches that had the decision in their journals before this leader knew it. heard: that decision. */
  readonly early: readonly NodeId[];
  readonly heard: Decision | null;
  readonly unacknowledged: readonly NodeId[];
  /** Reports of branches that contradict the decision. */
  readonly reports: readonly HeuristicReport[];
  /** Callers that wait for the outcome. */
  readonly replies: readonly ReplyId[];
  /** Callers that are answered with the current state when a ballot fails. */
  readonly asks: readonly ReplyId[];
  /** Failed ballots or, after the decision, how often it was sent again. */
  readonly attempt: number;
  /** Why the last ballot had no quorum, as text for people. */
  readonly missing: string | null;
  /** The cause of an abort if no branch has given one. */
  readonly why: Cause;
}

export type CoordinatorStep = Step<State, CoordinatorRecord>;

/** The reason of an abort that was found at the acceptors: any coordinator can finish a transaction from there. */
export const TAKEN_OVER: Cause = {
  reason: "COORDINATOR_RESTARTED",
  detail: "the coordinator did not finish it, and it was recovered from the acceptors",
  participant: null,
};

export function init(_env: Env, id: TransactionId): State {
  return {
    transaction: id,
    phase: "init",
    descriptor: null,
    membership: null,
    ballot: BALLOT_ZERO,
    counter: 0,
    acceptors: [],
    promises: [],
    over: [],
    tally: [],
    words: [],
    early: [],
    heard: null,
    unacknowledged: [],
    reports: [],
    replies: [],
    asks: [],
    attempt: 0,
    missing: null,
    why: TAKEN_OVER,
  };
}

/** Whether ballot 0 is running, in which each branch proposes its own value. */
export function isAwaitingVotes({ phase }: State): boolean {
  return phase === "beginning" || phase === "voting";
}

export function isDecided({ phase }: State): boolean {
  return phase === "committing" || phase === "aborting";
}

export function decisionIn({ phase }: State): Decision {
  return phase === "committing" ? "commit" : "abort";
}

export function hasVoted({ tally }: State, node: NodeId): boolean {
  return tally.some(({ participant }) => participant === node);
}

/** Whether a message names other members than this transaction has: then it does not count. */
export function isForeign({ membership }: State, said: Membership | null): boolean {
  return membership !== null && said !== null && !isSameMembership(membership, said);
}

/** The acceptors that decide the transaction; null: they are not known here. */
export function groupOf(env: Env, { transaction, membership }: State): AcceptorGroup | null {
  return membership?.group ?? env.group(transaction);
}

export function acceptorsOf(env: Env, state: State): readonly NodeId[] {
  return groupOf(env, state)?.acceptors ?? [];
}

export function toAll(nodes: readonly NodeId[], body: Message): Send[] {
  return nodes.map((to) => ({ to, body }));
}

export function withEffects(step: CoordinatorStep, effects: readonly Effect[]): CoordinatorStep {
  return effects.length === 0 ? step : { ...step, effects: [...(step.effects ?? []), ...effects] };
}
