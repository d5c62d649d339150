/**
 * A participant after a crash that may have taken the records of its votes (protocols §A.20). Until it has scanned its
 * database, an id without a record may still be prepared there. So messages that would begin or end such a branch are
 * postponed, and the scan decides what they meet: a branch in doubt, a tombstone, or nothing.
 */

import { tombstone, workFailed } from "../branch.ts";
import {
  assert,
  unreachable,
  type Env,
  type Input,
  type Machine,
  type Send,
  type Step,
  type View,
} from "../machine.ts";
import { no } from "../effects.ts";
import type { Message } from "../message.ts";
import type { ParticipantRecord } from "../record.ts";
import { ownerOf, sequenceEndOf, type NodeId, type NoStateReason, type TransactionId } from "../transaction.ts";
import { recordsOfFound } from "./found-branch.ts";
import { abortOnePhase, type ParticipantStep, type State } from "./participant-state.ts";

/** An id whose vote may be in the database alone. It has no record. */
export interface UnscannedBranch {
  readonly phase: "unscanned";
  readonly transaction: TransactionId;
  /** Why its work was refused; null: it was not. No copy of refused work may run later. */
  readonly refusal: string | null;
  /** The coordinator has sent COMMIT, which proves that the branch voted yes, whatever the database lists. */
  readonly mustCommit: boolean;
}

type Branches = Machine<State, ParticipantRecord>;
type ScanStep = Step<State | UnscannedBranch, ParticipantRecord>;
type Received = Input & { readonly kind: "message" };

const FRESH: NoStateReason = { kind: "fresh" };
const REFUSED = "RESOURCE_FAILED";

/** Adds the rules of unforced votes to a participant's machine. */
export function withUnforcedVotes(branches: Branches): Machine<State | UnscannedBranch, ParticipantRecord> {
  return {
    init: (env, id) => branches.init(env, id),
    restore: (env, id, records) => branches.restore(env, id, records),
    step: (env, state, input) =>
      state.phase === "unscanned" ? stepUnscanned(branches, env, state, input) : branches.step(env, state, input),
    stepWithoutState: (env, id, absence, input) =>
      (mayLackVote(id, absence) ? stepLacking(branches, env, id, input) : null) ??
      branches.stepWithoutState(env, id, absence, input),
    view: (state) => (state.phase === "unscanned" ? viewOf(state) : branches.view(state)),
  };
}

/** Whether an earlier process may have voted on this id without a record. Votes for acceptors are always forced. */
export function mayLackVote(id: TransactionId, absence: NoStateReason): boolean {
  return absence.kind === "fresh" && absence.sinceStart !== true && sequenceEndOf(id) === id.length;
}

/** @returns null: the input is handled as for any other id without a state */
function stepLacking(branches: Branches, env: Env, id: TransactionId, input: Input): ScanStep | null {
  const scan = env.scan?.() ?? null;
  if (scan === null) return null;
  if (scan.kind === "done") return isCommit(input) ? commitLost(branches, env, id, input) : null;
  if (input.kind === "scanned") return input.isListed ? found(branches, env, id) : null;
  if (input.kind !== "message" || !(asksForWork(input.body) || input.body.kind === "decision")) return null;
  return onMessage(branches, env, { phase: "unscanned", transaction: id, refusal: null, mustCommit: false }, input);
}

function stepUnscanned(branches: Branches, env: Env, state: UnscannedBranch, input: Input): ScanStep {
  switch (input.kind) {
    case "message":
      return onMessage(branches, env, state, input);
    case "scanned":
      if (input.isListed || state.mustCommit) return found(branches, env, state.transaction);
      // Postponed work meets this tombstone.
      if (state.refusal !== null)
        return { state: null, closed: { outcome: tombstone(REFUSED, state.refusal), force: true } };
      return { state: null };
    // A coordinator closes a committed id only after this node's ACK, so this one has aborted.
    case "closed":
      return { state: null };
    case "ask":
    case "operator":
    case "start":
    case "timeout":
    case "resource":
    case "suspicion":
      return asWithoutState(branches, env, state, input);
    default:
      return unreachable(input);
  }
}

function onMessage(branches: Branches, env: Env, state: UnscannedBranch, input: Received): ScanStep {
  const { from, body } = input;
  const scan = env.scan?.();
  if (asksForWork(body)) {
    // The refusal leaves no record, since the branch may be prepared.
    const refusal = state.refusal ?? (scan?.kind === "failed" ? scan.why : null);
    if (refusal === null) return { state, postpone: true };
    return { state: state.refusal === null ? { ...state, refusal } : state, sends: [refusalOf(from, body, refusal)] };
  }
  // A branch in one phase has a forced record before its commit. Without one it may be aborted.
  if (state.refusal !== null && (body.kind === "commit-one-phase" || body.kind === "resolve-one-phase"))
    return abortOnePhase(from, REFUSED, state.refusal, false);
  if (body.kind === "decision-request") return asWithoutState(branches, env, state, input);
  return { state: isCommit(input) ? { ...state, mustCommit: true } : state, postpone: true };
}

/** Callers and other participants are told "unknown". */
function asWithoutState(branches: Branches, env: Env, state: UnscannedBranch, input: Input): ScanStep {
  const step = branches.stepWithoutState(env, state.transaction, FRESH, input);
  assert(step.state === null && step.closed === undefined, "no branch begins or ends before the scan");
  return { ...step, state };
}

/** The branch is in doubt, as if the journal had held its vote. */
function found(branches: Branches, env: Env, id: TransactionId): ParticipantStep {
  const scan = env.scan?.() ?? null;
  assert(scan !== null, "only a participant that scans its database finds branches");
  const records = recordsOfFound(env.self, id, scan.redo);
  return { ...branches.restore(env, id, records), records: records.map((record) => ({ record, force: true })) };
}

/** The database lacks the branch too, as after a manual rollback. The commit finds that out, and reports the damage. */
function commitLost(branches: Branches, env: Env, id: TransactionId, commit: Input): ParticipantStep {
  const { state, records, effects = [] } = found(branches, env, id);
  assert(state !== null, "a found branch is in doubt");
  const step = branches.step(env, state, commit);
  return { ...step, records, effects: [...effects, ...(step.effects ?? [])] };
}

type WorkRequest = Message & { readonly kind: "work" | "prepare" | "last-work" };

function asksForWork(body: Message): body is WorkRequest {
  return body.kind === "work" || body.kind === "prepare" || body.kind === "last-work";
}

function isCommit(input: Input): boolean {
  return input.kind === "message" && input.body.kind === "decision" && input.body.decision === "commit";
}

function refusalOf(to: NodeId, body: WorkRequest, detail: string): Send {
  if (body.kind === "work") return workFailed(to, body.token, body.item, detail, REFUSED);
  return no(to, REFUSED, detail);
}

function viewOf({ transaction }: UnscannedBranch): View {
  return {
    state: "preparing",
    participants: [],
    coordinator: ownerOf(transaction),
    waitingFor: "the database, which has not yet listed the branches that were prepared before the restart",
  };
}
