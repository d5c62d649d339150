/**
 * The leader of Paxos Commit (Gray, Lamport 2006; protocols §C.5). It asks the branches to prepare, learns from F+1
 * acceptors what was chosen, sends the decision, and closes the transaction when every branch has it in its journal. It
 * writes no records: the acceptors store the decision, and any coordinator can find it there.
 *
 * voting (ballot 0) → committing | aborting → forgotten. After a timeout, a cancel, or a question that finds no
 * state, the leader runs a ballot of its own, in the phases promising and proposing. It can't abort alone: the
 * acceptors must choose "aborted". A leader that did not start the commit asks no branch to prepare; it only recovers.
 */

import { withWords } from "./words.ts";
import { backoff } from "../backoff.ts";
import { isSameBallot } from "../ballot.ts";
import { heuristicRow } from "../heuristic.ts";
import { lookedAfter } from "../heuristic-coordinator.ts";
import {
  unreachable,
  type Answer,
  type Effect,
  type Env,
  type Input,
  type Machine,
  type OperatorAct,
  type ReplyId,
  type Send,
} from "../machine.ts";
import type { Message } from "../message.ts";
import { firstAcceptors, tallied, type Membership } from "../quorum.ts";
import type { CoordinatorRecord } from "../record.ts";
import {
  parseTransactionId,
  type NoStateReason,
  type BranchPlan,
  type Cause,
  type OutcomeRow,
  type Decision,
  type Descriptor,
  type NodeId,
  type TransactionId,
} from "../transaction.ts";
import { withoutState } from "../without-state.ts";
import {
  type State,
  type CoordinatorStep,
  init,
  isAwaitingVotes,
  isDecided,
  decisionIn,
  hasVoted,
  isForeign,
  acceptorsOf,
  toAll,
  withEffects,
} from "./coordinator-state.ts";
import { absentMessage } from "./coordinator-without-state.ts";
import { whyLate, answerOf, missing, outcomeOf, answered, view } from "./coordinator-answers.ts";
import {
  ballotTimer,
  hasQuorum,
  isOneShort,
  learned,
  leave,
  nextBallot,
  onAcceptorBack,
  onNack,
  onYield,
  propose,
  recover,
  withOver,
  yields,
} from "./coordinator-ballots.ts";

/** @param fast whether acceptors tell the branches too, which then learn a commit of ballot 0 themselves (§C.6-3) */
function machine(fast: boolean): Machine<State, CoordinatorRecord> {
  function step(env: Env, state: State, input: Input): CoordinatorStep {
    switch (input.kind) {
      case "start":
        return onStart(env, state, input.descriptor, input.reply, input.cancelled);
      case "message":
        return onMessage(env, state, input.from, input.body);
      case "timeout":
        return onTimeout(env, state, input.timer);
      case "suspicion":
        return input.suspected ? onLost(env, state) : onReconnected(env, state, input.node);
      case "ask":
        return onAsk(state, input.reply);
      case "operator":
        return onOperator(env, state, input.act, input.reply);
      case "resource":
        return { state, ignored: "late-resource-result" };
      case "closed":
        return { state, ignored: "nothing-to-do" };
      default:
        return unreachable(input);
    }
  }

  function onStart(
    env: Env,
    state: State,
    descriptor: Descriptor,
    reply: ReplyId | null,
    cancelled: Cause | null,
  ): CoordinatorStep {
    const replies = reply === null ? state.replies : [...state.replies, reply];
    // A start that comes twice waits for the same decision, or gets it at once; the branches are not asked again.
    if (state.phase !== "init") return joinedBy(state, reply);
    const { branches, group, coordinator, initiator, timeoutMs } = descriptor;
    const started = { ...state, descriptor, replies };
    if (branches.length === 0 && cancelled === null) return finish(env, started, "commit");
    if (group === null)
      return abandon(started, { reason: "RESOURCE_FAILED", detail: "there are no acceptors", participant: null });
    const membership = { coordinator, participants: branches.map(({ participant }) => participant), group };
    // No branch was asked to prepare and none will be, so no value can have been proposed.
    if (cancelled !== null) return abandon(started, cancelled);
    const first = branches.find(({ participant }) => participant === initiator);
    return {
      state: { ...started, phase: first === undefined ? "voting" : "beginning", membership },
      sends:
        first === undefined
          ? requests("paxos-prepare", descriptor, membership, branches)
          : requests("paxos-last-work", descriptor, membership, [first]),
      timers: [{ set: "vote", minMs: timeoutMs, maxMs: timeoutMs }],
    };
  }

  function onMessage(env: Env, state: State, from: NodeId, body: Message): CoordinatorStep {
    switch (body.kind) {
      case "phase-2b":
        return onAccepted(env, state, from, body);
      case "phase-1b":
        return onPromise(env, state, from, body);
      case "nack":
        return onNack(state, body.ballot);
      case "forgotten":
        if (isDecided(state)) return { state, ignored: "already-decided" };
        return body.decision === null ? onForgotten(env, state, from) : onOutcome(env, state, body.decision);
      case "ack":
        return onAck(env, state, from, body);
      case "outcome-request":
        return onRequest(state, from, body.membership);
      case "begin-commit":
        return onBegun(state);
      case "pending":
        return onYield(env, state, from);
      default:
        return {
          state,
          effects: [
            { kind: "alarm", alarm: "impossible-message", detail: `${from} sent ${body.kind} to a coordinator` },
          ],
        };
    }
  }

  function onAccepted(env: Env, state: State, from: NodeId, body: Message & { kind: "phase-2b" }): CoordinatorStep {
    if (isDecided(state) || state.phase === "init") return { state, ignored: "late-acceptance" };
    if (isForeign(state, body.membership)) return { state, ignored: "late-acceptance" };
    const accepted = body.membership === null ? "*" : body.accepted;
    const next = {
      ...state,
      membership: state.membership ?? body.membership,
      tally: tallied(state.tally, from, body.ballot, accepted),
      words: withWords(state.words, body.words),
    };
    const decision = learned(env, next);
    if (decision !== null) return decide(env, next, decision);
    return isOneShort(env, next) ? { state: next, timers: [ballotTimer(env, next)] } : { state: next };
  }

  function onPromise(env: Env, state: State, from: NodeId, body: Message & { kind: "phase-1b" }): CoordinatorStep {
    if (state.phase !== "promising" || !isSameBallot(body.ballot, state.ballot))
      return { state, ignored: "late-promise" };
    if (isForeign(state, body.membership)) return { state, ignored: "late-promise" };
    if (state.promises.some(({ acceptor }) => acceptor === from)) return { state, ignored: "late-promise" };
    const next = {
      ...state,
      membership: state.membership ?? body.membership,
      promises: [...state.promises, { acceptor: from, casts: body.casts, star: body.star }],
      words: withWords(state.words, body.words),
    };
    return hasQuorum(env, next) ? propose(env, next) : { state: next };
  }

  /** An acceptor still has the outcome of a transaction that is over. */
  function onOutcome(env: Env, state: State, decision: Decision): CoordinatorStep {
    const next = decide(env, state, decision);
    return next.closed === undefined ? next : { ...next, closed: { ...next.closed, isOld: true } };
  }

  /** Sends the chosen decision to the branches and to all waiting callers. Nothing is written. */
  function decide(env: Env, state: State, decision: Decision): CoordinatorStep {
    const participants = state.membership?.participants ?? [];
    const unacknowledged = participants.filter((node) => !state.early.includes(node));
    const next: State = {
      ...state,
      phase: decision === "commit" ? "committing" : "aborting",
      unacknowledged,
      replies: [],
      asks: [],
      attempt: 0,
    };
    const effects = [...state.replies, ...state.asks].map((to): Effect => ({
      kind: "reply",
      to,
      answer: outcomeOf(next),
    }));
    if (unacknowledged.length === 0) return { ...finish(env, next, decision), effects };
    const isToldAlready = fast && decision === "commit" && state.phase === "voting";
    return {
      state: next,
      sends: isToldAlready ? [] : toAll(unacknowledged, { kind: "decision", decision }),
      timers: [
        { cancel: "vote" },
        { cancel: "ballot" },
        { set: "acknowledgement", ...backoff(env.times.acknowledgementMs, env.times.retryCapMs, 0) },
      ],
      effects,
    };
  }

  function onAck(env: Env, state: State, from: NodeId, body: Message & { kind: "ack" }): CoordinatorStep {
    const { decision, heuristic } = body;
    if (state.membership?.participants.includes(from) !== true || state.early.includes(from))
      return { state, ignored: "late-acknowledgement" };
    const reports = heuristic === null ? state.reports : [...state.reports, { from, text: heuristic }];
    const effects: Effect[] =
      heuristic === null ? [] : [{ kind: "alarm", alarm: "heuristic", detail: `${from} ${heuristic}` }];
    if (!isDecided(state)) {
      // The branch has the outcome in its journal, so it is final. What a commit returned still comes from the
      // acceptors, and so does the reason for an abort that they have told the branch themselves.
      const next = { ...state, early: [...state.early, from], reports, heard: decision };
      if (state.phase === "voting" && (decision === "commit" || fast)) return { state: next, effects };
      return withEffects(decide(env, next, decision), effects);
    }
    if (!state.unacknowledged.includes(from)) return { state, ignored: "late-acknowledgement" };
    if (decision !== decisionIn(state))
      return {
        state,
        effects: [
          {
            kind: "alarm",
            alarm: "second-decision",
            detail: `${from} has ${decision}, and ${decisionIn(state)} was chosen`,
          },
        ],
      };
    const unacknowledged = state.unacknowledged.filter((node) => node !== from);
    const next = { ...state, unacknowledged, reports };
    return withEffects(unacknowledged.length > 0 ? { state: next } : finish(env, next, decision), effects);
  }

  /** Answers a branch in doubt, or an acceptor that has held the transaction for long. */
  function onRequest(state: State, from: NodeId, membership: Membership | null): CoordinatorStep {
    if (isForeign(state, membership)) return { state, ignored: "no-such-branch" };
    const isBranch = membership?.participants.includes(from) === true;
    if (isDecided(state) && isBranch)
      return { state, sends: [{ to: from, body: { kind: "decision", decision: decisionIn(state) } }] };
    const sends: Send[] = [{ to: from, body: { kind: "pending" } }];
    if (state.phase === "beginning" && from === state.descriptor?.initiator) {
      // The initiator has prepared, but the message about it was lost.
      const begun = onBegun(state);
      return { ...begun, sends: [...sends, ...(begun.sends ?? [])] };
    }
    if (state.membership !== null || membership === null || isDecided(state)) return { state, sends };
    return { state: { ...state, membership }, sends };
  }

  function onOperator(env: Env, state: State, act: OperatorAct, reply: ReplyId | null): CoordinatorStep {
    if (act !== "cancel" || isDecided(state)) {
      if (reply === null) return { state, ignored: "already-decided" };
      return { state, effects: [{ kind: "reply", to: reply, answer: answerOf(state) }] };
    }
    if (!isAwaitingVotes(state)) return joinedBy(state, reply);
    const replies = reply === null ? state.replies : [...state.replies, reply];
    return nextBallot(env, { ...state, replies, why: { reason: "CANCELLED", detail: "", participant: null } });
  }

  function onTimeout(env: Env, state: State, timer: string): CoordinatorStep {
    if (timer === "vote" && isAwaitingVotes(state)) return stopAwaitingVotes(env, state);
    if (timer === "ballot" && isOneShort(env, state)) return stopAwaitingVotes(env, state);
    if (timer === "ballot" && (state.phase === "promising" || state.phase === "proposing")) {
      const failed = { ...state, missing: missing(env, state), attempt: state.attempt + 1 };
      // As far as is known no branch is in doubt, and the client that asked can ask again.
      const isIdle = state.phase === "promising" && state.counter === state.ballot.counter && yields(env, state);
      if (isIdle) return leave(failed, answerOf(failed));
      const effects = state.asks.map((to): Effect => ({ kind: "reply", to, answer: answerOf(failed) }));
      return { ...nextBallot(env, { ...failed, asks: [] }), effects };
    }
    if (timer === "acknowledgement" && isDecided(state)) {
      const attempt = state.attempt + 1;
      return {
        state: { ...state, attempt },
        sends: toAll(state.unacknowledged, { kind: "decision", decision: decisionIn(state) }),
        timers: [{ set: "acknowledgement", ...backoff(env.times.acknowledgementMs, env.times.retryCapMs, attempt) }],
      };
    }
    return { state, ignored: "late-timeout" };
  }

  /** Stops waiting for votes: from now on only those that acceptors have already accepted count. */
  function stopAwaitingVotes(env: Env, state: State): CoordinatorStep {
    if (state.heard !== null) return decide(env, state, state.heard);
    return nextBallot(env, { ...state, why: whyLate(env, state) });
  }

  function stepWithoutState(env: Env, id: TransactionId, absence: NoStateReason, input: Input): CoordinatorStep {
    switch (input.kind) {
      case "start":
        if (absence.kind === "fresh") return step(env, init(env, id), input);
        if (input.reply === null) return { state: null, ignored: "already-decided" };
        if (absence.kind === "lost" || absence.kind === "foreign")
          return recover(env, { ...init(env, id), replies: [input.reply] });
        return { state: null, effects: [answered(input.reply, absence)] };
      case "ask":
        if (absence.kind === "lost" || absence.kind === "foreign")
          return recover(env, { ...init(env, id), asks: [input.reply] });
        return { state: null, effects: [answered(input.reply, absence)] };
      case "operator":
        if (input.act === "acknowledge" && absence.kind === "closed")
          return lookedAfter(absence.closed, input.reply === null ? [] : [answered(input.reply, absence)]);
        if (input.reply === null) return { state: null, ignored: "already-decided" };
        if (absence.kind === "lost" || absence.kind === "foreign")
          return recover(env, { ...init(env, id), replies: [input.reply] });
        return { state: null, effects: [answered(input.reply, absence)] };
      case "message":
        return absentMessage(env, id, absence, input.from, input.body);
      default:
        return withoutState(input);
    }
  }

  return { init, step, restore: () => ({ state: null }), stepWithoutState, view };
}

function joinedBy(state: State, reply: ReplyId | null): CoordinatorStep {
  if (!isDecided(state))
    return reply === null
      ? { state, ignored: "already-decided" }
      : { state: { ...state, replies: [...state.replies, reply] } };
  if (reply === null) return { state, ignored: "already-decided" };
  return { state, effects: [{ kind: "reply", to: reply, answer: outcomeOf(state) }] };
}

/** The initiator has prepared: now the other branches are asked to prepare. */
function onBegun(state: State): CoordinatorStep {
  const { descriptor, membership, phase } = state;
  if (phase !== "beginning" || descriptor === null || membership === null) return { state, ignored: "already-decided" };
  const others = descriptor.branches.filter(({ participant }) => participant !== descriptor.initiator);
  return {
    state: { ...state, phase: "voting" },
    sends: requests("paxos-prepare", descriptor, membership, others),
  };
}

function requests(
  kind: "paxos-prepare" | "paxos-last-work",
  { timeoutMs }: Descriptor,
  membership: Membership,
  to: readonly BranchPlan[],
): Send[] {
  return to.map(({ participant, token, workCount, work }) => ({
    to: participant,
    body: { kind, membership, token, workCount, work },
    timeoutMs,
  }));
}

/** Aborts before any branch was asked to prepare. */
function abandon(state: State, cause: Cause): CoordinatorStep {
  const participants = (state.descriptor?.branches ?? []).map(({ participant }) => participant);
  return {
    state: null,
    closed: {
      outcome: {
        outcome: "aborted",
        reason: cause.reason,
        detail: cause.detail,
        result: null,
        participants,
        until: "retention",
      },
      force: false,
    },
    sends: toAll(participants, { kind: "decision", decision: "abort" }),
    effects: state.replies.map((to) => ({
      kind: "reply",
      to,
      answer: { outcome: "aborted", ...cause },
    })),
  };
}

/** Every branch has the decision in its journal, so the acceptors and the leader may forget the transaction. */
function finish(env: Env, state: State, decision: Decision): CoordinatorStep {
  const { membership, reports } = state;
  const participants = membership?.participants ?? [];
  const answer = outcomeOf({ ...state, phase: decision === "commit" ? "committing" : "aborting" });
  const reason = answer.outcome === "aborted" ? answer.reason : null;
  const detail = answer.outcome === "aborted" ? answer.detail : "";
  const row: OutcomeRow = {
    outcome: decision === "commit" ? "committed" : "aborted",
    reason,
    detail,
    result: null,
    participants,
    // After a recovery the row stays until the id is closed: a second recovery of the same id would use the same
    // ballots again.
    until: isRecovery(state) ? "closed" : "retention",
  };
  return {
    state: null,
    closed: {
      outcome: reports.length === 0 ? row : heuristicRow({ decision, reason, detail }, participants, reports),
      // Forced where nobody else has the information: all branches' heuristic reports, or a commit without branches.
      force: reports.length > 0 || (decision === "commit" && participants.length === 0),
    },
    sends: toAll(holders(env, state), { kind: "close", decision }),
    effects: state.replies.map((reply) => ({ kind: "reply", to: reply, answer })),
  };
}

/** Whether this leader has run its own ballot for a transaction that it did not start. */
function isRecovery({ ballot, descriptor }: State): boolean {
  return ballot.counter > 0 && descriptor === null;
}

/** The acceptors that may have stored something for the transaction. */
function holders(env: Env, state: State): readonly NodeId[] {
  const { membership, ballot } = state;
  if (ballot.counter > 0) return acceptorsOf(env, state);
  if (membership === null) return [];
  // If one of the first acceptors has no link, another one has got votes instead.
  const first = firstAcceptors(membership.group);
  return first.every((node) => env.isLinked(node)) ? first : membership.group.acceptors;
}

/**
 * An acceptor reports the transaction closed, without its outcome. Only the coordinator that gave out the id keeps
 * outcomes; if that is this node, it has forgotten this one.
 */
function onForgotten(env: Env, state: State, from: NodeId): CoordinatorStep {
  const next = withOver(env, state, from);
  if (next !== null) return next === state ? { state, ignored: "late-promise" } : { state: next };
  const isOwn = parseTransactionId(state.transaction)?.coordinator === env.self;
  const answer: Answer = { outcome: isOwn ? "forgotten" : "not-mine" };
  return {
    state: null,
    effects: [...state.replies, ...state.asks].map((to) => ({ kind: "reply", to, answer })),
  };
}

/** A link is down: if that acceptor is not needed, the leader does not wait for it. */
function onLost(env: Env, state: State): CoordinatorStep {
  return isOneShort(env, state) ? { state, timers: [ballotTimer(env, state)] } : { state, ignored: "nothing-to-do" };
}

/** A node has a link again: what it may have missed is sent at once, not at the next timeout. */
function onReconnected(env: Env, state: State, node: NodeId): CoordinatorStep {
  if (isDecided(state)) {
    if (!state.unacknowledged.includes(node)) return { state, ignored: "nothing-to-do" };
    const body: Message = { kind: "decision", decision: decisionIn(state) };
    return { state: { ...state, attempt: -1 }, sends: [{ to: node, body }] };
  }
  const { descriptor, membership, phase } = state;
  if (acceptorsOf(env, state).includes(node)) return onAcceptorBack(env, state, node);
  const branch = descriptor?.branches.find(({ participant }) => participant === node);
  const begins = node === descriptor?.initiator;
  const isAsked = phase === "voting" || (phase === "beginning" && begins);
  if (!isAsked || descriptor === null || membership === null || branch === undefined || hasVoted(state, node))
    return { state, ignored: "nothing-to-do" };
  const asked = begins ? "paxos-last-work" : "paxos-prepare";
  return { state, sends: requests(asked, descriptor, membership, [branch]) };
}

function onAsk(state: State, reply: ReplyId): CoordinatorStep {
  return { state, effects: [{ kind: "reply", to: reply, answer: answerOf(state) }] };
}

export const coordinator = machine(false);

export const fastCoordinator = machine(true);
