/**
 * The coordinator of two-phase commit (Mohan, Lindsay, Obermarck 1986, §2–4; protocols §A.3), with read-only votes,
 * one-phase commit and the unsolicited vote (§A.7). presumption.ts says what is written, forced and acknowledged;
 * coordinator-without-state.ts handles ids without a state.
 *
 * init → [beginning →] collecting → committing | aborting → forgotten, or init → one-phase → forgotten. A decision that
 * needs no acknowledgement is forgotten at once. With a last resource (last-resource.ts), one-phase comes between
 * collecting and the decision.
 *
 * **Unsolicited vote.** If `descriptor.initiator` is set at `start`, the initiator's plan holds its last item of work
 * (`work`, not counted in `workCount`). This machine sends it as `last-work`, and asks the others to prepare once the
 * initiator has voted. Under presumed commit the initiator gets a PREPARE like all others (§A.11-m6), with its last
 * item inside; if it is the only participant, the item travels inside COMMIT_1P.
 */

import { backoff } from "../backoff.ts";
import type { Answer, Env, Input, Machine, ReplyId, Send, Times, TimerStep, View } from "../machine.ts";
import { AssertionError, unreachable } from "../machine.ts";
import type { Message } from "../message.ts";
import type { CoordinatorRecord } from "../record.ts";
import {
  unlinked,
  type BranchPlan,
  type Cause,
  type OutcomeRow,
  type Decision,
  type Descriptor,
  type NodeId,
  type TransactionId,
} from "../transaction.ts";
import { stepWithoutState } from "./coordinator-without-state.ts";
import type { CoordinatorStep, LastResource, State } from "./coordinator-state.ts";
import { answerFor } from "../answer.ts";
import { heuristicRow, lostRow } from "../heuristic.ts";
import {
  abortByHand,
  askLastResource,
  awaitOperator,
  deciderOf,
  lastVoter,
  leaveOnePhase,
  twoLastResources,
  viewInDoubt,
} from "./last-resource.ts";
import { withOne } from "../lists.ts";
import type { Presumption } from "./presumption.ts";

/** Phases in which nothing is decided. */
const undecided: ReadonlySet<State["phase"]> = new Set(["init", "beginning", "collecting"]);

export function coordinatorBy(rules: Presumption): Machine<State, CoordinatorRecord> {
  const step: Machine<State, CoordinatorRecord>["step"] = (env, state, input) => stepBy(rules, env, state, input);
  return {
    init,
    step,
    restore: (env, id, records) => restore(env, id, records),
    stepWithoutState: (env, id, absence, input) =>
      input.kind === "start" && absence.kind === "fresh"
        ? step(env, init(env, id), input)
        : stepWithoutState(rules, absence, input),
    view,
  };
}

function init(_env: Env, id: TransactionId): State {
  return {
    transaction: id,
    phase: "init",
    descriptor: null,
    votes: [],
    members: [],
    last: null,
    unacknowledged: [],
    reports: [],
    cause: null,
    replies: [],
    attempt: 0,
  };
}

function stepBy(rules: Presumption, env: Env, state: State, input: Input): CoordinatorStep {
  switch (input.kind) {
    case "start":
      return onStart(rules, env, state, input.descriptor, input.reply, input.cancelled);
    case "message":
      return onMessage(rules, env, state, input.from, input.body);
    case "timeout":
      return onTimeout(rules, env, state, input.timer);
    case "suspicion":
      return input.suspected ? { state, ignored: "nothing-to-do" } : onReconnected(env, state, input.node);
    case "ask":
      return { state, effects: [{ kind: "reply", to: input.reply, answer: answerOf(state) }] };
    case "operator":
      return onOperator(rules, env, state, input);
    case "resource":
      return { state, ignored: "late-resource-result" };
    case "closed":
      return { state, ignored: "nothing-to-do" };
    default:
      return unreachable(input);
  }
}

function onStart(
  rules: Presumption,
  env: Env,
  state: State,
  descriptor: Descriptor,
  reply: ReplyId | null,
  cancelled: Cause | null,
): CoordinatorStep {
  const known = state.replies;
  const replies = reply === null ? known : known.length === 0 ? [reply] : [...known, reply];
  if (state.phase !== "init") return joinOrAnswer(state, replies);
  const participants = participantsOf(descriptor.branches);
  // No branch was asked to prepare, so none can be in doubt and nothing needs to be forced.
  if (cancelled !== null) return abortAndForget({ ...state, descriptor, replies }, cancelled, participants);
  if (descriptor.branches.length === 0) return commitReadOnly({ ...state, descriptor, replies });
  const [only, ...more] = descriptor.branches;
  const isAlone = only !== undefined && more.length === 0;
  // One-phase commit leaves the decision to the participant. If that has no link, it is asked for a vote instead, so
  // that a timeout can still abort.
  if (isAlone && env.isLinked(only.participant))
    return startOnePhase({ ...state, descriptor, replies }, only, descriptor.timeoutMs);
  const first = descriptor.initiator === null ? undefined : branchOf(descriptor, descriptor.initiator);
  const begins = rules.unsolicited && first !== undefined && !isAlone;
  return {
    state: { ...state, descriptor, replies, phase: begins ? "beginning" : "collecting" },
    records: rules.forcesCollecting ? [{ record: { kind: "collecting", participants }, force: true }] : undefined,
    sends: begins ? requests("last-work", descriptor, [first]) : requests("prepare", descriptor, descriptor.branches),
    timers: [{ set: "vote", minMs: descriptor.timeoutMs, maxMs: descriptor.timeoutMs }],
  };
}

/** A start that comes twice waits for the same decision, or gets it at once; votes are never collected twice (§A.3). */
function joinOrAnswer(state: State, replies: readonly ReplyId[]): CoordinatorStep {
  if (state.phase !== "committing" && state.phase !== "aborting") return { state: { ...state, replies } };
  const fresh = replies.slice(state.replies.length);
  return { state, effects: fresh.map((to) => ({ kind: "reply", to, answer: answerOf(state) })) };
}

/** In the order of the branches. */
function participantsOf(branches: readonly BranchPlan[]): readonly NodeId[] {
  return branches.map(({ participant }) => participant);
}

function branchOf({ branches }: Descriptor, participant: NodeId): BranchPlan | undefined {
  for (const branch of branches) if (branch.participant === participant) return branch;
  return undefined;
}

function requests(
  kind: "prepare" | "last-work",
  { branches, timeoutMs }: Descriptor,
  to: readonly BranchPlan[],
): Send[] {
  const participants = participantsOf(branches);
  return to.map(({ participant, token, workCount, work }) => ({
    to: participant,
    body: { kind, participants, token, workCount, work },
    timeoutMs,
  }));
}

/** The only participant decides. Without the record, a crash here would presume the abort of its commit (§A.7-2). */
function startOnePhase(state: State, branch: BranchPlan, timeoutMs: number): CoordinatorStep {
  const { participant, token, workCount, work } = branch;
  return {
    state: { ...state, phase: "one-phase", members: [participant] },
    records: [{ record: { kind: "one-phase", participant }, force: true }],
    sends: [{ to: participant, body: { kind: "commit-one-phase", token, workCount, work }, timeoutMs }],
    timers: [{ set: "one-phase", minMs: timeoutMs, maxMs: timeoutMs }],
  };
}

function onMessage(rules: Presumption, env: Env, state: State, from: NodeId, body: Message): CoordinatorStep {
  switch (body.kind) {
    case "vote":
      return onVote(rules, env, state, from, body);
    case "ack":
      return onAck(state, from, body);
    case "inquire":
      return onInquire(state, from);
    case "one-phase-result":
      if (state.last === null) return onOnePhaseResult(state, from, body);
      if (from !== state.last.participant) return { state, ignored: "late-one-phase-result" };
      return onLastResult(rules, env, state, state.last, body);
    default:
      return {
        state,
        effects: [{ kind: "alarm", alarm: "impossible-message", detail: `${from} sent ${body.kind} to a coordinator` }],
      };
  }
}

function onVote(
  rules: Presumption,
  env: Env,
  state: State,
  from: NodeId,
  body: Message & { kind: "vote" },
): CoordinatorStep {
  const { descriptor, phase } = state;
  if ((phase !== "collecting" && phase !== "beginning") || descriptor === null) return { state, ignored: "late-vote" };
  const { branches, initiator } = descriptor;
  const isDue = branchOf(descriptor, from) !== undefined && (phase !== "beginning" || from === initiator);
  if (!isDue) return { state, ignored: "no-such-branch" };
  if (hasVoted(state, from)) return { state, ignored: "duplicate-vote" };
  if (body.vote === "no")
    return abort(rules, env, state, { reason: body.reason, detail: body.detail, participant: from }, from);
  const otherLast = body.vote === "last" ? lastVoter(state) : null;
  if (otherLast !== null) return abort(rules, env, state, twoLastResources(otherLast, from));
  const votes = withOne(state.votes, { from, vote: body.vote, result: body.result });
  const next = { ...state, votes };
  if (phase === "beginning") {
    const others = branches.filter(({ participant }) => participant !== from);
    return { state: { ...next, phase: "collecting" }, sends: requests("prepare", descriptor, others) };
  }
  if (votes.length < branches.length) return { state: next };
  // In the order of the branches, not of their votes.
  const all = participantsOf(branches);
  const members = votes.every(({ vote }) => vote === "yes") ? all : all.filter((node) => !isReadOnly(next, node));
  const last = lastVoter(next);
  if (last !== null) return askLastResource(env, { ...next, members }, last);
  return members.length === 0 ? commitReadOnly(next) : commit(rules, env, { ...next, members });
}

function hasVoted({ votes }: State, node: NodeId): boolean {
  for (const { from } of votes) if (from === node) return true;
  return false;
}

function afterDecision({ acknowledgementMs, retryCapMs }: Times): readonly TimerStep[] {
  return [{ cancel: "vote" }, { set: "acknowledgement", ...backoff(acknowledgementMs, retryCapMs, 0) }];
}

function commit(rules: Presumption, env: Env, state: State): CoordinatorStep {
  const { members } = state;
  const sends = members.map((to): Send => ({ to, body: decisionOf("commit") }));
  const effects = replies(state, committed(state));
  // Presumed commit: no record means commit from here on, so the outcome row is the only record and nothing waits for
  // acknowledgements.
  if (!rules.acknowledged.commit)
    return { state: null, closed: { outcome: closedAs("committed", null, members), force: true }, sends, effects };
  return {
    state: { ...state, phase: "committing", unacknowledged: members, replies: [], attempt: 0 },
    records: [{ record: { kind: "commit", participants: members }, force: true }],
    sends,
    timers: afterDecision(env.times),
    effects,
  };
}

/**
 * Every branch voted read-only, so the protocol itself needs no record. The outcome row is forced all the same before
 * the reply is sent: otherwise, after a crash, a client that asks again would be told "aborted" after "committed" (§D.1
 * client truth), and recovery from `collecting` would abort it.
 */
function commitReadOnly(state: State): CoordinatorStep {
  return {
    state: null,
    closed: { outcome: closedAs("committed", null, []), force: true },
    effects: replies(state, committed(state)),
  };
}

/**
 * Tells all who may have voted yes. Under presumed abort the transaction is then forgotten at once.
 *
 * @param refuser the participant that voted no; null: none did. One that only did not answer may have voted yes
 */
function abort(
  rules: Presumption,
  env: Env,
  state: State,
  cause: Cause,
  refuser: NodeId | null = null,
): CoordinatorStep {
  const members = whoMayHaveVotedYes(state, refuser);
  if (!rules.acknowledged.abort || members.length === 0)
    return abortAndForget(state, cause, members, rules.forcesAbort);
  const { reason, detail } = cause;
  return {
    state: { ...state, phase: "aborting", members, unacknowledged: members, cause, replies: [], attempt: 0 },
    ...(rules.forcesAbort
      ? { records: [{ record: { kind: "abort", participants: members, reason, detail }, force: true }] }
      : {}),
    sends: members.map((to) => ({ to, body: decisionOf("abort") })),
    timers: afterDecision(env.times),
    effects: replies(state, aborted(cause)),
  };
}

function abortAndForget(state: State, cause: Cause, members: readonly NodeId[], force = false): CoordinatorStep {
  return {
    state: null,
    closed: { outcome: closedAs("aborted", cause, members), force },
    sends: members.map((to) => ({ to, body: decisionOf("abort") })),
    effects: replies(state, aborted(cause)),
  };
}

function whoMayHaveVotedYes(state: State, refuser: NodeId | null): NodeId[] {
  const asked = state.descriptor?.branches.map(({ participant }) => participant) ?? state.members;
  return asked.filter((node) => node !== refuser && !isReadOnly(state, node));
}

function isReadOnly(state: State, node: NodeId): boolean {
  return state.votes.some(({ from, vote }) => from === node && vote === "read-only");
}

function onAck(state: State, from: NodeId, { decision, heuristic }: Message & { kind: "ack" }): CoordinatorStep {
  const place = state.unacknowledged.indexOf(from);
  if (decision !== decided(state) || place < 0) return { state, ignored: "late-acknowledgement" };
  const unacknowledged = state.unacknowledged.toSpliced(place, 1);
  const reports = heuristic === null ? state.reports : [...state.reports, { from, text: heuristic }];
  const effects =
    heuristic === null
      ? {}
      : { effects: [{ kind: "alarm", alarm: "heuristic", detail: `${from} ${heuristic}` }] as const };
  if (unacknowledged.length > 0) return { state: { ...state, unacknowledged, reports }, ...effects };
  const { cause, members } = state;
  if (reports.length > 0) {
    const { reason, detail } = cause ?? { reason: null, detail: "" };
    const outcome = heuristicRow({ decision, reason, detail }, members, reports);
    // The reports are stored nowhere else, so the row is forced.
    return { state: null, closed: { outcome, force: true }, ...effects };
  }
  const outcome = closedAs(decision === "commit" ? "committed" : "aborted", cause, members);
  return { state: null, closed: { outcome, force: false } };
}

/** The decision whose acknowledgements are being collected; null: none. */
function decided({ phase }: State): Decision | null {
  if (phase === "committing") return "commit";
  return phase === "aborting" ? "abort" : null;
}

/**
 * Answers a participant in doubt. Only those who voted yes are told "commit": a branch that voted read-only, and
 * prepared again because of a late copy, must not apply it (§A.8).
 */
function onInquire(state: State, from: NodeId): CoordinatorStep {
  const decision = decided(state);
  if (decision === null) return { state, sends: [{ to: from, body: { kind: "pending" } }] };
  const told = state.members.includes(from) ? decision : "abort";
  return { state, sends: [{ to: from, body: decisionOf(told) }] };
}

function onLastResult(
  rules: Presumption,
  env: Env,
  state: State,
  last: LastResource,
  body: Message & { kind: "one-phase-result" },
): CoordinatorStep {
  if (body.outcome === "unknown") return awaitOperator(state, last, body.report);
  if (body.outcome === "committed") return leaveOnePhase(commit(rules, env, state));
  const { reason, detail, doubt } = body;
  if (doubt !== undefined) return awaitOperator(state, last, doubt);
  return leaveOnePhase(abort(rules, env, state, { reason, detail, participant: last.participant }, last.participant));
}

function onOnePhaseResult(state: State, from: NodeId, body: Message & { kind: "one-phase-result" }): CoordinatorStep {
  if (state.phase !== "one-phase" || !state.members.includes(from)) return { state, ignored: "late-one-phase-result" };
  if (body.outcome === "unknown") {
    const closed = lostRow(from, body.report);
    return {
      state: null,
      closed: { outcome: closed, force: true },
      effects: [
        { kind: "alarm", alarm: "heuristic", detail: `${from} ${body.report}` },
        ...replies(state, answerFor({ kind: "closed", closed })),
      ],
    };
  }
  if (body.outcome === "aborted") {
    const { reason, detail, doubt } = body;
    const cause = { reason, detail, participant: from };
    // Without a descriptor this coordinator has restarted, and its client may have been told "committed" before.
    if (doubt !== undefined && state.descriptor === null)
      return {
        state: null,
        closed: {
          outcome: heuristicRow({ decision: "abort", reason, detail }, state.members, [{ from, text: doubt }]),
          force: true,
        },
        effects: [{ kind: "alarm", alarm: "heuristic", detail: `${from} ${doubt}` }, ...replies(state, aborted(cause))],
      };
    return {
      state: null,
      closed: { outcome: closedAs("aborted", cause, []), force: false },
      effects: replies(state, aborted(cause)),
    };
  }
  const results = new Map(body.result.length === 0 ? [] : [[from, body.result]]);
  return {
    state: null,
    closed: { outcome: closedAs("committed", null, state.members), force: false },
    effects: replies(state, { outcome: "committed", results, heuristic: false }),
  };
}

function onTimeout(rules: Presumption, env: Env, state: State, timer: string): CoordinatorStep {
  const { phase } = state;
  if ((phase === "collecting" || phase === "beginning") && timer === "vote") {
    const missing = (state.descriptor?.branches ?? [])
      .map((branch) => branch.participant)
      .filter((node) => !hasVoted(state, node));
    const silent = missing.filter((node) => phase === "collecting" || node === state.descriptor?.initiator);
    const down = missing.filter((node) => !env.isLinked(node));
    const cause: Cause =
      down.length > 0
        ? unlinked(down)
        : { reason: "TIMEOUT", detail: `no vote in time from ${silent.join(", ")}`, participant: null };
    return abort(rules, env, state, cause);
  }
  if (decided(state) !== null && timer === "acknowledgement") return resend(env, state);
  if (phase === "one-phase" && timer === "one-phase") return resolve(env, state);
  return { state, ignored: "late-timeout" };
}

/** Sends the decision again to those who have not acknowledged it, without a limit of attempts. */
function resend(env: Env, state: State): CoordinatorStep {
  const attempt = state.attempt + 1;
  const decision = decided(state) ?? "abort";
  return {
    state: { ...state, attempt },
    sends: state.unacknowledged.map((to) => ({ to, body: decisionOf(decision) })),
    timers: [{ set: "acknowledgement", ...backoff(env.times.acknowledgementMs, env.times.retryCapMs, attempt) }],
  };
}

/** Asks for the result of COMMIT_1P. A participant without one records an abort, and refuses a late COMMIT_1P. */
function resolve(env: Env, state: State): CoordinatorStep {
  const attempt = state.attempt + 1;
  return {
    state: { ...state, attempt },
    sends: [{ to: deciderOf(state), body: { kind: "resolve-one-phase" } }],
    timers: [{ set: "one-phase", ...backoff(env.times.acknowledgementMs, env.times.retryCapMs, attempt) }],
  };
}

/**
 * A participant has a link again: what it may have missed is sent at once, not at the next timeout. The running timer
 * stays as it is, or a link that often breaks would delay the retries to the others.
 */
function onReconnected(env: Env, state: State, node: NodeId): CoordinatorStep {
  const decision = decided(state);
  if (decision !== null && state.unacknowledged.includes(node))
    return { state: { ...state, attempt: -1 }, sends: [{ to: node, body: decisionOf(decision) }] };
  if (state.phase === "one-phase" && node === deciderOf(state)) return resolve(env, { ...state, attempt: -1 });
  const { descriptor, phase } = state;
  const branch = descriptor?.branches.find((each) => each.participant === node);
  if (descriptor === null || branch === undefined || hasVoted(state, node)) return { state, ignored: "nothing-to-do" };
  if (phase === "beginning" && node === descriptor.initiator)
    return { state, sends: requests("last-work", descriptor, [branch]) };
  if (phase === "collecting") return { state, sends: requests("prepare", descriptor, [branch]) };
  return { state, ignored: "nothing-to-do" };
}

/** A cancel has an effect before the decision. A decision can be forced only in place of a lost last resource. */
function onOperator(
  rules: Presumption,
  env: Env,
  state: State,
  { act, reason, reply }: Input & { kind: "operator" },
): CoordinatorStep {
  const { last } = state;
  const replies = reply === null ? state.replies : [...state.replies, reply];
  if (last !== null && last.doubt !== null) {
    if (act === "force-commit") return leaveOnePhase(commit(rules, env, { ...state, replies }));
    if (act === "force-abort") return abortByHand({ ...state, replies }, last.participant, last.doubt, reason);
  }
  if (act === "cancel" && undecided.has(state.phase)) {
    const cause = { reason: "CANCELLED", detail: "", participant: null } as const;
    return abort(rules, env, { ...state, replies }, cause);
  }
  if (reply !== null) return { state, effects: [{ kind: "reply", to: reply, answer: answerOf(state) }] };
  return { state, ignored: act === "cancel" ? "already-decided" : "nothing-to-do" };
}

const RESTARTED = {
  reason: "COORDINATOR_RESTARTED",
  detail: "the coordinator restarted before it decided",
  participant: null,
} as const;

/** Recovery as in the table of §A.5. */
function restore(env: Env, id: TransactionId, records: readonly CoordinatorRecord[]): CoordinatorStep {
  const last = records.at(-1);
  if (last === undefined) return { state: null };
  const state = { ...init(env, id), attempt: -1 };
  switch (last.kind) {
    case "one-phase":
      return resolve(env, { ...state, phase: "one-phase", members: [last.participant] });
    case "last-resource": {
      const { participant, participants: members } = last;
      return resolve(env, { ...state, phase: "one-phase", members, last: { participant, doubt: null } });
    }
    case "commit":
      return resend(env, {
        ...state,
        phase: "committing",
        members: last.participants,
        unacknowledged: last.participants,
      });
    case "collecting":
    case "abort": {
      const cause = last.kind === "abort" ? { ...last, participant: null } : RESTARTED;
      return resend(env, {
        ...state,
        phase: "aborting",
        members: last.participants,
        unacknowledged: last.participants,
        cause: { reason: cause.reason, detail: cause.detail, participant: null },
      });
    }
    case "precommit":
    case "preabort":
    case "elected":
    case "decided":
      throw new AssertionError(`${last.kind} is no record of two-phase commit`);
    default:
      return unreachable(last);
  }
}

function answerOf(state: State): Answer {
  if (state.phase === "committing") return committed(state);
  if (state.phase === "aborting" && state.cause !== null) return aborted(state.cause);
  return { outcome: "pending", state: view(state).state, participants: view(state).participants };
}

function committed(state: State): Answer {
  const heuristic = state.reports.length > 0;
  return { outcome: "committed", results: resultsOf(state), heuristic };
}

function resultsOf({ votes }: State): ReadonlyMap<NodeId, Uint8Array> {
  const results = new Map<NodeId, Uint8Array>();
  for (const { from, result } of votes) if (result.length > 0) results.set(from, result);
  return results;
}

function aborted({ reason, detail, participant }: Cause): Answer {
  return { outcome: "aborted", reason, detail, participant };
}

function replies(state: State, answer: Answer): { kind: "reply"; to: ReplyId; answer: Answer }[] {
  return state.replies.map((to) => ({ kind: "reply", to, answer }));
}

function closedAs(
  outcome: "committed" | "aborted",
  cause: Pick<Cause, "reason" | "detail"> | null,
  participants: readonly NodeId[],
): OutcomeRow {
  const { reason, detail } = outcome === "aborted" && cause !== null ? cause : { reason: null, detail: "" };
  return { outcome, reason, detail, result: null, participants, until: "retention" };
}

const decisionBodies: Readonly<Record<Decision, Message>> = {
  commit: { kind: "decision", decision: "commit" },
  abort: { kind: "decision", decision: "abort" },
};

function decisionOf(decision: Decision): Message {
  return decisionBodies[decision];
}

function view(state: State): View {
  const participants = state.descriptor?.branches.map((branch) => branch.participant) ?? state.members;
  if (state.last !== null && state.last.doubt !== null) return viewInDoubt(state.last, participants);
  const shown = {
    init: "active",
    beginning: "preparing",
    collecting: "preparing",
    committing: "committing",
    aborting: "aborting",
    "one-phase": "preparing",
  } as const;
  const unacknowledged = state.phase === "committing" && state.reports.length === 0 ? state.unacknowledged : undefined;
  return { state: shown[state.phase], participants, coordinator: null, unacknowledged };
}
