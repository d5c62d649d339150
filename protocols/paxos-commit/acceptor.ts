/**
 * The acceptor of Paxos Commit (Gray, Lamport 2006; protocols §C.4). It stores one promise for the whole transaction,
 * one accepted value for each branch, and `*`: the value "aborted" for every branch, also for unknown ones.
 *
 * Votes of ballot 0 wait in memory until those of all branches have arrived, one branch votes no, or the flush timer
 * fires. Then they share one forced write and one answer. An answer never reports what is not in the journal.
 */

import { withWords } from "./words.ts";
import { withoutState } from "../without-state.ts";
import {
  BALLOT_ZERO,
  compareBallots,
  isSameBallot,
  type Ballot,
  type AcceptedProposal,
  type Proposal,
} from "../ballot.ts";
import { backoff } from "../backoff.ts";
import type { Effect, Env, Input, Machine, Send, Step, TimerStep, View } from "../machine.ts";
import { unreachable } from "../machine.ts";
import type { Message, VoteDetail } from "../message.ts";
import { effectiveCast, isSameMembership, type Membership } from "../quorum.ts";
import type { AcceptorRecord } from "../record.ts";
import { ownerOf, type NoStateReason, type OutcomeRow, type NodeId, type TransactionId } from "../transaction.ts";

export interface State {
  readonly transaction: TransactionId;
  /** The highest ballot promised or accepted; ballot 0: none was. */
  readonly promised: Ballot;
  readonly membership: Membership | null;
  /** One for each branch. */
  readonly casts: readonly AcceptedProposal[];
  readonly star: Ballot | null;
  /** The convoy in which the transaction may commit (§C.10); null: none was noted here. */
  readonly convoy: TransactionId | null;
  /** Votes of ballot 0 that are not in the journal yet. */
  readonly buffered: readonly Proposal[];
  /** Kept in memory only: leaders are told, but do not need it to decide. */
  readonly words: readonly VoteDetail[];
  readonly attempt: number;
}

type AcceptorStep = Step<State, AcceptorRecord>;
type Phase1a = Message & { kind: "phase-1a" };
type Phase2a = Message & { kind: "phase-2a" };

/** How long a vote waits for the others, in milliseconds. A commit needs all, so less would only help recovery. */
const FLUSH_MS = 50;
/** Wait before an acceptor asks a coordinator to finish a transaction; doubles up to the cap, in milliseconds. */
const NUDGE_MS = 15_000;
const NUDGE_CAP_MS = 240_000;
/** Set whenever the acceptor stores something, so that it does not keep a transaction for ever that nobody closes. */
const HELD: TimerStep = { set: "nudge", ...backoff(NUDGE_MS, NUDGE_CAP_MS, 0) };

function flushTimer(env: Env): TimerStep {
  const { flushMs = FLUSH_MS } = env.times;
  return { set: "flush", minMs: flushMs * 0.8, maxMs: flushMs * 1.2 };
}

function init(_env: Env, id: TransactionId): State {
  return {
    transaction: id,
    promised: BALLOT_ZERO,
    membership: null,
    casts: [],
    star: null,
    convoy: null,
    buffered: [],
    words: [],
    attempt: 0,
  };
}

/** @param fast whether branches too are sent the accepted votes, and learn the decision without the leader (§C.6-3) */
function machine(fast: boolean): Machine<State, AcceptorRecord> {
  function step(env: Env, state: State, input: Input): AcceptorStep {
    switch (input.kind) {
      case "message":
        return onMessage(env, state, input.from, input.body);
      case "timeout":
        if (input.timer === "flush" && state.buffered.length > 0) return flush(state);
        if (input.timer === "nudge") return nudge(env, state);
        return { state, ignored: "late-timeout" };
      case "suspicion":
        if (input.suspected || isEmpty(state)) return { state, ignored: "nothing-to-do" };
        return onReconnected(env, state, input.node);
      case "closed":
        // From now on the coordinator's closed watermark answers for this id.
        return { state: null };
      case "ask":
        return { state, effects: [pending(state, input.reply)] };
      case "operator":
        if (input.reply === null) return { state, ignored: "nothing-to-do" };
        return { state, effects: [pending(state, input.reply)] };
      case "resource":
        return { state, ignored: "late-resource-result" };
      case "start":
        return { state, ignored: "nothing-to-do" };
      default:
        return unreachable(input);
    }
  }

  function onMessage(env: Env, state: State, from: NodeId, body: Message): AcceptorStep {
    switch (body.kind) {
      case "phase-1a":
        if (mustYield(env, state.transaction, from, body)) return { state, sends: [{ to: from, body: PENDING }] };
        return onPhase1a(state, from, body);
      case "phase-2a":
        if (body.membership === null) return onStar(state, from, body.ballot);
        return onPhase2a(env, state, from, body, body.membership);
      case "convoy-notice":
        return onNotice(state, from, body.convoy);
      case "close":
        return { state: null, closed: { outcome: tombstone(body.decision), force: false } };
      case "pending":
        return { state, ignored: "decision-pending" };
      default:
        return { state, effects: [alarm("impossible-message", `${from} sent ${body.kind} to an acceptor`)] };
    }
  }

  /** Sends votes again that the link may have lost, and asks its coordinator about the transaction. */
  function onReconnected(env: Env, state: State, node: NodeId): AcceptorStep {
    const isFirstBallot = isSameBallot(state.promised, BALLOT_ZERO) && state.casts.length > 0;
    const votes = isFirstBallot && learners(state).includes(node) ? phase2b(state, BALLOT_ZERO, [node]) : [];
    if (node !== coordinatorOf(state))
      return votes.length === 0 ? { state, ignored: "nothing-to-do" } : { state, sends: votes };
    const asking = nudge(env, { ...state, attempt: 0 });
    return { ...asking, sends: [...votes, ...(asking.sends ?? [])] };
  }

  /** Promises the ballot for every branch, also for unknown ones. Waiting votes share its forced write. */
  function onPhase1a(state: State, from: NodeId, { ballot }: Phase1a): AcceptorStep {
    const order = compareBallots(ballot, state.promised);
    if (order < 0) return { state, sends: [nack(from, state.promised)] };
    if (order === 0 && isSameBallot(ballot, BALLOT_ZERO)) return { state, sends: [nack(from, state.promised)] };
    if (order === 0) return { state, sends: [phase1b(state, from)] };
    const flushed: AcceptorStep = state.buffered.length > 0 ? flush(state) : { state };
    const promised = { ...(flushed.state ?? state), promised: ballot };
    return {
      state: promised,
      records: [...(flushed.records ?? []), { record: { kind: "promise", ballot }, force: true }],
      sends: [...(flushed.sends ?? []), phase1b(promised, from)],
      timers: flushed.timers ?? [HELD],
    };
  }

  function onPhase2a(env: Env, state: State, from: NodeId, body: Phase2a, membership: Membership): AcceptorStep {
    const { ballot, proposals } = body;
    const known = proposals.filter(({ participant }) => membership.participants.includes(participant));
    if (known.length === 0 || !membership.group.acceptors.includes(env.self))
      return { state, ignored: "no-such-branch" };
    if (state.membership !== null && !isSameMembership(state.membership, membership))
      return { state, effects: [alarm("impossible-message", `${from} proposes under another descriptor`)] };
    if (compareBallots(ballot, state.promised) < 0) return { state, sends: [nack(from, state.promised)] };
    const told = { ...state, membership, words: withWords(state.words, body.words) };
    const begun = beginCommit(membership, body);
    const step = isSameBallot(ballot, BALLOT_ZERO)
      ? onVote(env, told, from, known)
      : acceptAll(told, from, ballot, known);
    return begun.length === 0 ? step : { ...step, sends: [...begun, ...(step.sends ?? [])] };
  }

  /** A vote in ballot 0 comes from the branch itself, which never changes its value. */
  function onVote(env: Env, state: State, from: NodeId, proposals: readonly Proposal[]): AcceptorStep {
    const fresh = proposals.filter(({ participant }) => said(state, participant) === null);
    const changed = proposals.find(({ participant, value }) => (said(state, participant) ?? value) !== value);
    if (changed !== undefined)
      return { state, effects: [alarm("second-proposal", `${from} changed its value in ballot 0`)] };
    if (fresh.length === 0) {
      const isDurable = state.buffered.every(({ participant }) => participant !== proposals[0]?.participant);
      return isDurable ? { state, sends: phase2b(state, BALLOT_ZERO, learners(state)) } : { state };
    }
    const next = { ...state, buffered: [...state.buffered, ...fresh] };
    const heard = next.casts.length + next.buffered.length;
    const isComplete = heard === next.membership?.participants.length;
    if (isComplete || fresh.some(({ value }) => value === "aborted")) return flush(next);
    return state.buffered.length > 0 ? { state: next } : { state: next, timers: [flushTimer(env)] };
  }

  function flush(state: State): AcceptorStep {
    const { membership, buffered } = state;
    const next = { ...state, buffered: [], casts: withCasts(state.casts, BALLOT_ZERO, buffered) };
    return {
      state: next,
      records: [{ record: { kind: "accept", ballot: BALLOT_ZERO, membership, proposals: buffered }, force: true }],
      sends: phase2b(next, BALLOT_ZERO, learners(next)),
      timers: [{ cancel: "flush" }, HELD],
    };
  }

  function acceptAll(state: State, from: NodeId, ballot: Ballot, proposals: readonly Proposal[]): AcceptorStep {
    const before = proposals.map(({ participant }) => effectiveCast(state, participant));
    const inBallot = before.map((cast) => (cast !== null && isSameBallot(cast.ballot, ballot) ? cast.value : null));
    if (proposals.some(({ value }, at) => (inBallot[at] ?? value) !== value))
      return { state, effects: [alarm("second-proposal", `${from} proposed twice in one ballot`)] };
    if (inBallot.every((value) => value !== null)) return { state, sends: phase2b(state, ballot, [from]) };
    // Waiting votes are dropped: they belong to ballot 0, and this ballot is higher.
    const next = { ...state, promised: ballot, buffered: [], casts: withCasts(state.casts, ballot, proposals) };
    return {
      state: next,
      records: [{ record: { kind: "accept", ballot, membership: state.membership, proposals }, force: true }],
      sends: phase2b(next, ballot, [from]),
      timers: [{ cancel: "flush" }, HELD],
    };
  }

  /** The nodes that are sent the accepted votes. */
  function learners({ membership }: State): readonly NodeId[] {
    if (membership === null) return [];
    return fast ? [membership.coordinator, ...membership.participants] : [membership.coordinator];
  }

  function stepWithoutState(env: Env, id: TransactionId, absence: NoStateReason, input: Input): AcceptorStep {
    return input.kind === "message" ? absentMessage(env, id, absence, input.from, input.body) : withoutState(input);
  }

  /** A closed transaction gets the same answer in both phases, never "nothing was accepted" (§C.11-5). */
  function absentMessage(
    env: Env,
    id: TransactionId,
    absence: NoStateReason,
    from: NodeId,
    body: Message,
  ): AcceptorStep {
    switch (body.kind) {
      case "phase-1a":
      case "phase-2a":
        switch (absence.kind) {
          case "fresh":
            return onFirst(env, init(env, id), from, body);
          case "closed":
            return { state: null, sends: [forgotten(from, absence.closed)] };
          case "forgotten":
          case "lost":
            if (mustYield(env, id, from, body)) return { state: null, sends: [{ to: from, body: PENDING }] };
            return { state: null, sends: [forgotten(from, null)] };
          case "foreign":
            return { state: null, ignored: "no-such-branch" };
          default:
            return unreachable(absence);
        }
      case "convoy-notice":
        if (absence.kind !== "fresh") return { state: null, ignored: "already-decided" };
        return onNotice(init(env, id), from, body.convoy);
      case "close":
        // A message that is still on its way must not open the transaction again.
        if (absence.kind !== "fresh") return { state: null, ignored: "late-decision" };
        return { state: null, closed: { outcome: tombstone(body.decision), force: false } };
      case "pending":
        return { state: null, ignored: "decision-pending" };
      default:
        return { state: null, effects: [alarm("impossible-message", `${from} sent ${body.kind} to an acceptor`)] };
    }
  }

  /** The first message of a transaction. If it is refused, no state is kept. */
  function onFirst(env: Env, state: State, from: NodeId, body: Phase1a | Phase2a): AcceptorStep {
    const step = onMessage(env, state, from, body);
    if (step.ignored !== undefined) return { state: null, ignored: step.ignored };
    return step.state !== null && isEmpty(step.state) ? { ...step, state: null } : step;
  }

  return { init, step, restore, stepWithoutState, view };
}

const PENDING: Message = { kind: "pending" };

/**
 * Whether a ballot that only a client's question caused is refused, because the transaction's own coordinator has a link
 * to this node. The ballot could abort a transaction that is still open there, for example an interactive one before its
 * commit. An acceptor may always refuse a promise: the message could also have been lost.
 */
function mustYield(env: Env, id: TransactionId, from: NodeId, body: Phase1a | Phase2a): boolean {
  if (body.kind !== "phase-1a" || !body.yields) return false;
  const own = ownerOf(id);
  return own !== from && env.isLinked(own);
}

/** Notes a convoy only before any promise: the leader that has one may rely on there being no convoy. */
function onNotice(state: State, from: NodeId, convoy: TransactionId): AcceptorStep {
  const sends: Send[] = [{ to: from, body: { kind: "convoy-noted" } }];
  if (state.convoy === convoy) return { state, sends };
  if (!isEmpty(state)) return { state, ignored: "outbid" };
  return {
    state: { ...state, convoy },
    records: [{ record: { kind: "in-convoy", convoy }, force: true }],
    sends,
    timers: [HELD],
  };
}

/** Accepts `*`, "aborted" for every branch. Values accepted earlier stay stored; a later value does not delete `*`. */
function onStar(state: State, from: NodeId, ballot: Ballot): AcceptorStep {
  if (compareBallots(ballot, state.promised) < 0 || isSameBallot(ballot, BALLOT_ZERO))
    return { state, sends: [nack(from, state.promised)] };
  if (state.star !== null && isSameBallot(state.star, ballot)) return { state, sends: starred(ballot, from) };
  if (state.casts.some((cast) => isSameBallot(cast.ballot, ballot)))
    return { state, effects: [alarm("second-proposal", `${from} proposed twice in one ballot`)] };
  return {
    state: { ...state, promised: ballot, star: ballot, buffered: [] },
    records: [{ record: { kind: "accept", ballot, membership: null, proposals: [] }, force: true }],
    sends: starred(ballot, from),
    timers: [{ cancel: "flush" }, HELD],
  };
}

function restore(env: Env, id: TransactionId, records: readonly AcceptorRecord[]): AcceptorStep {
  let state = init(env, id);
  for (const record of records) {
    if (record.kind === "in-convoy") {
      state = { ...state, convoy: record.convoy };
      continue;
    }
    const { ballot } = record;
    const promised = compareBallots(ballot, state.promised) > 0 ? ballot : state.promised;
    state = { ...state, promised };
    if (record.kind === "promise") continue;
    if (record.membership === null) state = { ...state, star: ballot };
    else
      state = {
        ...state,
        membership: record.membership,
        casts: withCasts(state.casts, ballot, record.proposals),
      };
  }
  if (records.length === 0) return { state: null };
  return { state, timers: [HELD] };
}

/** Whether the state holds nothing that must be kept. */
function isEmpty({ promised, casts, star, convoy, buffered }: State): boolean {
  const hasValue = casts.length > 0 || star !== null || buffered.length > 0;
  return isSameBallot(promised, BALLOT_ZERO) && !hasValue && convoy === null;
}

/** The value that a branch proposed in ballot 0, whether in the journal already or not; null: none. */
function said({ casts, buffered }: State, node: NodeId): Proposal["value"] | null {
  const proposal =
    buffered.find((each) => each.participant === node) ?? casts.find((each) => each.participant === node);
  return proposal?.value ?? null;
}

function withCasts(
  casts: readonly AcceptedProposal[],
  ballot: Ballot,
  proposals: readonly Proposal[],
): readonly AcceptedProposal[] {
  const others = casts.filter((cast) => !proposals.some(({ participant }) => participant === cast.participant));
  return [...others, ...proposals.map(({ participant, value }) => ({ participant, value, ballot }))];
}

/** If the initiator has prepared, tells the leader to ask the others. This needs no forced write. */
function beginCommit(membership: Membership, { begins }: Phase2a): Send[] {
  return begins ? [{ to: membership.coordinator, body: { kind: "begin-commit", membership } }] : [];
}

/** Reports everything accepted in the ballot, so that it also repeats earlier reports that were lost. */
function phase2b(state: State, ballot: Ballot, to: readonly NodeId[]): Send[] {
  const { membership, casts, words } = state;
  const accepted = casts
    .filter((cast) => isSameBallot(cast.ballot, ballot))
    .map(({ participant, value }) => ({ participant, value }));
  // Branches do not get the rows: they are for the client, which the coordinator answers.
  return to.map((node) => ({
    to: node,
    body: {
      kind: "phase-2b",
      ballot,
      membership,
      accepted,
      words: membership?.participants.includes(node) === true ? [] : words,
    },
  }));
}

function starred(ballot: Ballot, to: NodeId): Send[] {
  return [{ to, body: { kind: "phase-2b", ballot, membership: null, accepted: [], words: [] } }];
}

/** A member has a value of its own only once its convoy can't commit any more. */
function phase1b({ promised, membership, casts, star, convoy, words }: State, to: NodeId): Send {
  if (convoy !== null && membership === null && star === null)
    return { to, body: { kind: "convoy-promise", ballot: promised, convoy } };
  return { to, body: { kind: "phase-1b", ballot: promised, membership, casts, star, words } };
}

function nack(to: NodeId, ballot: Ballot): Send {
  return { to, body: { kind: "nack", ballot } };
}

function forgotten(to: NodeId, closed: OutcomeRow | null): Send {
  const decision = closed === null ? null : closed.outcome === "aborted" ? "abort" : "commit";
  return { to, body: { kind: "forgotten", decision } };
}

function tombstone(decision: "commit" | "abort"): OutcomeRow {
  return {
    outcome: decision === "commit" ? "committed" : "aborted",
    reason: decision === "commit" ? null : "CANCELLED",
    detail: "",
    result: null,
    participants: [],
    until: "closed",
  };
}

/** Asks one coordinator after the other, the transaction's own first, to finish the transaction and close it. */
function nudge(env: Env, state: State): AcceptorStep {
  const own = coordinatorOf(state);
  const all = [own, ...env.coordinators().filter((node) => node !== own)];
  const to = all[state.attempt % all.length] ?? own;
  const attempt = state.attempt + 1;
  return {
    state: { ...state, attempt },
    sends: [{ to, body: { kind: "outcome-request", membership: state.membership } }],
    timers: [{ set: "nudge", ...backoff(NUDGE_MS, NUDGE_CAP_MS, attempt) }],
  };
}

function coordinatorOf({ membership, transaction }: State): NodeId {
  return membership?.coordinator ?? ownerOf(transaction);
}

function pending(state: State, to: number): Effect {
  const { participants } = view(state);
  return { kind: "reply", to, answer: { outcome: "pending", state: "preparing", participants } };
}

function alarm(name: "impossible-message" | "second-proposal", detail: string): Effect {
  return { kind: "alarm", alarm: name, detail };
}

function view(state: State): View {
  return {
    state: "preparing",
    participants: state.membership?.participants ?? [],
    coordinator: coordinatorOf(state),
  };
}

export const acceptor = machine(false);
export const fastAcceptor = machine(true);
