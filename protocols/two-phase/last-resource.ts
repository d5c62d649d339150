/**
 * The coordinator's steps for a last resource (protocols §A.16): one branch whose database can't prepare. When all other
 * branches have voted, that branch commits in one phase, and its result becomes the decision.
 */

import { backoff } from "../backoff.ts";
import { heuristicRow } from "../heuristic.ts";
import { assert, type Env, type View } from "../machine.ts";
import type { Cause, NodeId } from "../transaction.ts";
import type { CoordinatorStep, LastResource, State } from "./coordinator-state.ts";

export function lastVoter({ votes }: State): NodeId | null {
  for (const { from, vote } of votes) if (vote === "last") return from;
  return null;
}

export function twoLastResources(first: NodeId, second: NodeId): Cause {
  const both = [first, second].toSorted().join(" and ");
  return {
    reason: "CANNOT_PREPARE",
    detail: `The databases of ${both} have no prepared transactions, and a transaction can include only one such database. Enable prepared transactions in one of the two (PostgreSQL: max_prepared_transactions), or split the transaction.`,
    participant: null,
  };
}

/** Without the record, a crash here would presume the abort of the other branches while the last resource commits. */
export function askLastResource(env: Env, state: State, participant: NodeId): CoordinatorStep {
  const { acknowledgementMs, retryCapMs } = env.times;
  return {
    state: { ...state, phase: "one-phase", last: { participant, doubt: null } },
    records: [{ record: { kind: "last-resource", participant, participants: state.members }, force: true }],
    sends: [{ to: participant, body: { kind: "commit-one-phase", token: null, workCount: 0, work: null } }],
    timers: [{ cancel: "vote" }, { set: "one-phase", ...backoff(acknowledgementMs, retryCapMs, 0) }],
  };
}

/** The participant that decides in phase one-phase. */
export function deciderOf({ last, members }: State): NodeId {
  const decider = last?.participant ?? members[0];
  assert(decider !== undefined, "a one-phase commit has a participant");
  return decider;
}

/** Ends the wait for the last resource, in the step that decides. */
export function leaveOnePhase(step: CoordinatorStep): CoordinatorStep {
  if (step.state === null) return step;
  return { ...step, state: { ...step.state, last: null }, timers: [{ cancel: "one-phase" }, ...(step.timers ?? [])] };
}

/** The last resource was retired or replaced. Either decision may contradict its database, so an operator decides. */
export function awaitOperator(state: State, last: LastResource, doubt: string): CoordinatorStep {
  if (last.doubt !== null) return { state, ignored: "late-one-phase-result" };
  const lost = { ...last, doubt };
  return {
    state: { ...state, last: lost },
    effects: [{ kind: "alarm", alarm: "heuristic", detail: waitingFor(lost) }],
  };
}

/** An operator's abort. The outcome row keeps the doubt until an operator acknowledges the row. */
export function abortByHand(state: State, from: NodeId, doubt: string, words: string): CoordinatorStep {
  const cause = { reason: "CANCELLED", detail: `aborted by an operator: ${words}`, participant: null } as const;
  const outcome = heuristicRow({ decision: "abort", ...cause }, state.members, [{ from, text: doubt }]);
  return {
    state: null,
    closed: { outcome, force: true },
    sends: state.members.map((to) => ({ to, body: { kind: "decision", decision: "abort" } })),
    effects: state.replies.map((to) => ({ kind: "reply", to, answer: { outcome: "aborted", ...cause } })),
  };
}

export function viewInDoubt(last: LastResource, participants: readonly NodeId[]): View {
  return { state: "in-doubt", participants, coordinator: null, waitingFor: waitingFor(last) };
}

function waitingFor({ participant, doubt }: LastResource): string {
  return `The commit of ${participant} decides the transaction, and its outcome is ${doubt}. Look for the changes in its database, then run nemcon operator resolve at the coordinator.`;
}
