/**
 * A branch before its vote, the same under every protocol: enlistment, work under a token, and the check that no work
 * is missing (protocols §0.3). What follows the vote differs by protocol.
 */

import type { Effect, Env, ResourceRequest, ResourceResult, Send, Step } from "./machine.ts";
import type { Message } from "./message.ts";
import type { AbortReason, NoStateReason, BranchToken, OutcomeRow, NodeId, TransactionId } from "./transaction.ts";

export interface OpenBranch {
  readonly transaction: TransactionId;
  /** The node that sends the work, and later the request to vote. */
  readonly coordinator: NodeId;
  readonly participants: readonly NodeId[];
  /** null: one-shot, the work came inside PREPARE. */
  readonly token: BranchToken | null;
  /** How many work items were answered under the token. */
  readonly items: number;
  /** The work item that the resource is executing; null: none. */
  readonly pendingItem: number | null;
  /** The answer to the last work item, sent again if its request comes twice. */
  readonly lastAnswer: Message | null;
  /** What the statements of a one-shot branch returned; kept for a vote that is sent again. */
  readonly result: Uint8Array;
}

/** A branch with its protocol's phase. Work is accepted only in the phase "active". */
type Phased = OpenBranch & { readonly phase: string };

export const NO_RESULT = new Uint8Array(0);

/** Detail of the NO vote of a branch that lacks some of its work. */
export const WORK_MISSING = "work of this branch was lost or is still under way";

/** Why a branch aborted that was never asked to vote. Its coordinator was perhaps only cut off, and may still ask. */
export const FROM_EARLIER_INCARNATION = "the coordinator was away for too long, or has closed the transaction";

export function openBranch(env: Env, id: TransactionId): OpenBranch {
  return {
    transaction: id,
    coordinator: "",
    participants: [],
    // Always 1: an id has one branch per incarnation, since the tombstone of an ended branch prevents a second one.
    token: { incarnation: env.incarnation, number: 1 },
    items: 0,
    pendingItem: null,
    lastAnswer: null,
    result: NO_RESULT,
  };
}

export function onWork<S extends Phased>(
  env: Env,
  state: S,
  from: NodeId,
  body: Message & { kind: "work" },
): Step<S, never> {
  const { item } = body;
  if (state.phase !== "active") return { state, ignored: "late-work" };
  const mine = body.token === null ? item === 1 : isSameToken(body.token, state.token);
  if (!mine || item > state.items + 1)
    return {
      state,
      sends: [workFailed(from, state.token, item, "the work belongs to another branch of this transaction")],
    };
  if (state.pendingItem !== null) return { state, ignored: "late-work" };
  // A copy without its work says that the transaction is busy elsewhere.
  if (item === state.items && body.token !== null && body.work.length === 0)
    return { state, timers: [{ set: "idle", minMs: env.times.idleMs, maxMs: env.times.idleMs }] };
  if (item === state.items && state.lastAnswer !== null)
    return { state, sends: [{ to: from, body: state.lastAnswer }] };
  if (item <= state.items) return { state, ignored: "late-work" };
  return {
    state: { ...state, coordinator: from, pendingItem: item },
    timers: [{ set: "idle", minMs: env.times.idleMs, maxMs: env.times.idleMs }],
    effects: [resource({ act: "work", item, work: body.work })],
  };
}

/**
 * Work for an id without a state: only the first item of a fresh id opens a branch.
 *
 * @param opened the new branch that this item may open
 */
export function absentWork<S extends Phased>(
  env: Env,
  opened: S,
  absence: NoStateReason,
  from: NodeId,
  body: Message & { kind: "work" },
): Step<S, never> {
  if (absence.kind === "fresh" && body.token === null && body.item === 1)
    return onWork(env, { ...opened, coordinator: from }, from, body);
  const detail =
    absence.kind === "closed" && absence.closed.detail !== ""
      ? absence.closed.detail
      : "the branch is over: the participant restarted, or it was aborted";
  return { state: null, sends: [workFailed(from, body.token, body.item, detail)] };
}

export function onWorked<S extends Phased>(
  env: Env,
  state: S,
  result: ResourceResult & { kind: "worked" },
): Step<S, never> {
  if (state.phase !== "active" || state.pendingItem !== result.item || state.token === null)
    return { state, ignored: "late-resource-result" };
  const { token } = state;
  const { item } = result;
  if (!result.ok && !result.usable) {
    const { reason, detail } = result;
    return {
      state: null,
      closed: { outcome: tombstone(reason, detail), force: false },
      sends: [{ to: state.coordinator, body: { kind: "work-failed", token, item, reason, detail, usable: false } }],
      effects: [resource({ act: "abort" })],
    };
  }
  const answer: Message = result.ok
    ? { kind: "worked", token, item, result: result.result }
    : { kind: "work-failed", token, item, reason: result.reason, detail: result.detail, usable: true };
  return {
    state: { ...state, items: item, pendingItem: null, lastAnswer: answer },
    sends: [{ to: state.coordinator, body: answer }],
    timers: [{ set: "idle", minMs: env.times.idleMs, maxMs: env.times.idleMs }],
  };
}

/** Whether all work that the coordinator counts is done, under the token that it names (§0.3), and none is running. */
export function hasAllWork(state: OpenBranch, body: { token: BranchToken | null; workCount: number }): boolean {
  return (
    body.token !== null &&
    isSameToken(body.token, state.token) &&
    body.workCount === state.items &&
    state.pendingItem === null
  );
}

/** Whether the branch waits for work. A statement that waits for a lock counts as work, however long it waits. */
export function isIdle(state: Phased): boolean {
  return state.phase === "active" && state.pendingItem === null;
}

/** The record of an aborted branch. It answers late copies of messages, so that they do no work. */
export function tombstone(reason: AbortReason, detail: string, participants: readonly NodeId[] = []): OutcomeRow {
  return { outcome: "aborted", reason, detail, result: null, participants, until: "closed" };
}

export function resource(request: ResourceRequest): Effect {
  return { kind: "resource", request };
}

export function impossible(from: NodeId, body: Message): Effect {
  return {
    kind: "alarm",
    alarm: "impossible-message",
    detail: `${from} sent ${body.kind === "decision" ? body.decision : body.kind}, which this branch can't be due`,
  };
}

/** Alarm for a commit that is unknown here: commit needs every branch's YES, so the journal has lost this one's. */
export function lostMemory(from: NodeId, sent: string): Effect {
  return {
    kind: "alarm",
    alarm: "lost-memory",
    detail: `${from} sent ${sent}, and nothing is known here of the vote that it rests on`,
  };
}

export function workFailed(
  to: NodeId,
  token: BranchToken | null,
  item: number,
  detail: string,
  reason: AbortReason = "BRANCH_LOST",
): Send {
  return { to, body: { kind: "work-failed", token, item, reason, detail, usable: false } };
}

function isSameToken(a: BranchToken | null, b: BranchToken | null): boolean {
  return a !== null && b !== null && a.incarnation === b.incarnation && a.number === b.number;
}
