/**
 * What waits at a node, and what of that is stuck. The console, `nemcon operator in-doubt`, the metrics and so the alerts
 * all read this list. A transaction gets on it by its age alone, so that a cause which nobody has foreseen can't hide it.
 */

import type * as proto from "../../../proto/gen/index.ts";
import { ownerOf, type NodeId, type PublicState, type TransactionId } from "../../../protocols/index.ts";
import type { AskedNode } from "./committed.ts";
import { orphanedTransactions, type WithOrphans } from "./orphans.ts";

/** A transaction that may still hold rows. */
export interface Unfinished {
  readonly transaction: TransactionId;
  /** Empty: it is no longer known. */
  readonly protocol: string;
  readonly state: PublicState;
  readonly participants: readonly NodeId[];
  /** In calendar milliseconds. */
  readonly sinceMs: number;
  /** What it waits for and can't reach, as text; empty: nothing that this node knows. */
  readonly detail: string;
}

export interface WaitingNode
  extends Pick<AskedNode, "node" | "role" | "engine" | "isConnected">, Pick<WithOrphans, "orphans"> {
  /** The locks that a transaction holds, as text. */
  readonly locks: (transaction: TransactionId) => readonly string[];
  /** `Unfinished.detail` of a live transaction. A branch's coordinator is not named there. */
  readonly missing: (transaction: TransactionId) => string;
  /** Transactions that the engine does not have yet, or no longer has. Default: none. */
  readonly besideEngine?: () => Iterable<Unfinished>;
}

export type WaitingTransaction = Required<Omit<proto.InDoubt, "forMs">> & {
  /** Since it began, or since this server started if that was later. */
  readonly forMs: number;
};

/** The usual times, in milliseconds: for a client's work, and for what the servers do after it. */
const USUAL_MS = { work: 60_000, end: 5_000 } as const;

/** Whether no healthy cluster lets a transaction wait like this. */
export function isStuck({
  state,
  coordinatorConnected,
  forMs,
  detail,
}: Pick<WaitingTransaction, "state" | "coordinatorConnected" | "forMs" | "detail">): boolean {
  if (state === "heuristic" || state === "orphaned" || (state === "in-doubt" && !coordinatorConnected)) return true;
  // The statements of a submitted transaction run while it is preparing.
  const isAtWork = (state === "active" || state === "preparing") && coordinatorConnected && detail === "";
  return forMs >= (isAtWork ? USUAL_MS.work : USUAL_MS.end);
}

/**
 * Those that are stuck, and those that are known to wait for a decision or for a server, however briefly.
 *
 * @param withLocks false: `locks` stays empty, which saves putting them into words
 */
export function* waitingTransactions(at: WaitingNode, withLocks = true): Generator<WaitingTransaction> {
  const { role, engine } = at;
  for (const transaction of engine.liveIds()) {
    const found = live(at, transaction);
    if (found !== null) yield withLocks ? { ...found, locks: [...at.locks(transaction)] } : found;
  }
  yield* notLive(at);
  if (role !== "coordinator") return;
  for (const [transaction, outcome] of engine.outcomes.entries()) {
    const found = unattended(at, transaction, outcome);
    if (found !== null) yield found;
  }
}

/** One of `waitingTransactions`; null: it is none of them. */
export function waitingOf(at: WaitingNode, transaction: TransactionId): WaitingTransaction | null {
  const found = live(at, transaction);
  if (found !== null) return { ...found, locks: [...at.locks(transaction)] };
  const outcome = at.role === "coordinator" ? at.engine.outcomes.get(transaction) : undefined;
  return (
    notLive(at).find((each) => each.transaction === transaction) ??
    (outcome === undefined ? null : unattended(at, transaction, outcome))
  );
}

function live(at: WaitingNode, transaction: TransactionId): WaitingTransaction | null {
  const found = at.engine.live(transaction);
  if (found === undefined) return null;
  const { protocol, view, sinceMs } = found;
  const { state, participants } = view;
  const detail = view.heuristic?.report ?? at.missing(transaction);
  const coordinator = view.coordinator ?? (at.role === "coordinator" ? at.node : ownerOf(transaction));
  const waiting = ifWaiting(at, coordinator, { transaction, protocol, state, participants, sinceMs, detail });
  // A node may go on telling others of a decision when it holds no rows. Those that do hold some list it themselves.
  const isOnlyTelling = (state === "committing" || state === "aborting") && detail === "";
  return waiting === null || (isOnlyTelling && at.locks(transaction).length === 0) ? null : waiting;
}

function* notLive(at: WaitingNode): Generator<WaitingTransaction> {
  for (const each of at.besideEngine?.() ?? []) {
    if (at.engine.isLive(each.transaction)) continue;
    const found = ifWaiting(at, at.role === "coordinator" ? at.node : ownerOf(each.transaction), each);
    if (found !== null) yield found;
  }
  yield* orphanedTransactions(at);
}

function ifWaiting(
  { node, engine, isConnected }: WaitingNode,
  coordinator: NodeId,
  { transaction, protocol, state, participants, sinceMs, detail }: Unfinished,
): WaitingTransaction | null {
  const replacedBy = engine.services.successorOf(coordinator) ?? "";
  const coordinatorConnected = coordinator === node || isConnected(replacedBy || coordinator);
  const wait = { state, coordinatorConnected, forMs: Math.max(0, Date.now() - sinceMs), detail };
  const isKnownToWait = state === "in-doubt" || (state !== "active" && detail !== "");
  if (!isKnownToWait && !isStuck(wait)) return null;
  return { transaction, protocol, ...wait, coordinator, participants: [...participants], locks: [], replacedBy };
}

/** A coordinator's heuristic outcome that no operator has acknowledged yet. */
function unattended(
  { node }: WaitingNode,
  transaction: TransactionId,
  { protocol, closed, atMs }: NonNullable<ReturnType<WaitingNode["engine"]["outcomes"]["get"]>>,
): WaitingTransaction | null {
  if (closed.outcome !== "heuristic" || closed.until !== "acknowledged") return null;
  return {
    transaction,
    protocol,
    state: "heuristic",
    coordinator: node,
    coordinatorConnected: true,
    participants: [...closed.participants],
    forMs: Math.max(0, Date.now() - atMs),
    locks: [],
    detail: closed.detail,
    replacedBy: "",
  };
}
