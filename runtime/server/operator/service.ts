/**
 * The service `nemcon.v1.Operator` of every node. It shows transactions that wait for a decision which does not come,
 * and lets an operator end them (protocols §0.4). That breaks the protocol, so it needs a reason, is forced to the
 * journal before it takes effect, is reported, and never happens by a timeout. Replacing acceptors breaks no rule
 * (acceptor-groups.ts).
 */

import type * as proto from "../../../proto/gen/index.ts";
import { parseTransactionId, type NodeId, type OperatorAct, type TransactionId } from "../../../protocols/index.ts";
import { listAcceptors, reconfigure, type OperatedGroups } from "./acceptor-groups.ts";
import { durableCalls, type OperatorCalls } from "./calls.ts";
import { listCommitted, type AskedNode } from "./committed.ts";
import { needsOperator } from "../../engine/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { identityOf, unary } from "../../net/grpc/index.ts";
import type { Log } from "../../base/telemetry/logs/index.ts";
import { orphanedTransactions } from "./orphans.ts";
import { checkReason } from "./reason.ts";
import { retire } from "./retirement.ts";
import { waitingTransactions, type WaitingNode, type WaitingTransaction } from "./waiting.ts";
import { afterTransaction, firstPage } from "../../base/values/index.ts";

/** The functions and properties of a node that the operator service uses. */
export interface OperatedNode extends AskedNode, WaitingNode {
  readonly log: Log;
  /** Why its database gives no answer; null: it answers. Default: the node has no database. */
  readonly outage?: () => { readonly why: string } | null;
  /** Whether a branch here is that of a convoy. Default: none is. */
  readonly isConvoy?: (transaction: TransactionId) => boolean;
  /** Whether the database has committed a branch that is in doubt here. Default: none. */
  readonly wasCommitted?: (transaction: TransactionId) => boolean;
  /** Whether a coordinator waits for this participant's report on its earlier ids. Default: it waits for none. */
  readonly isAwaited?: (participant: NodeId) => boolean;
  readonly groups: OperatedGroups | null;
  /**
   * Retires a participant, by the name that clients use, that never comes back (retirement.ts). null: this node is not a
   * coordinator.
   */
  readonly retire: ((participant: NodeId, reason: string) => void) | null;
}

/** Those that coordinators and participants have, beside the calls of calls.ts. */
type ServedMethod = "ListInDoubt" | "ListAcceptors" | "Reconfigure" | "Retire" | "ListCommitted";

/** What an operator does is in the log with the operator's name. */
function operatedBy(operated: OperatedNode, caller: string): OperatedNode {
  return { ...operated, log: operated.log.child({ caller }) };
}

/** The acts that `nemcon operator` and the console share. */
export function operatorActs(operated: OperatedNode): Required<Pick<OperatorCalls, "Resolve" | "Forget">> {
  return {
    Resolve: (request, caller) => resolve(operatedBy(operated, caller), request),
    Forget: (request, caller) => forget(operatedBy(operated, caller), request),
  };
}

export function operatorService(operated: OperatedNode): Pick<proto.OperatorHandlers, ServedMethod> {
  const { node, role } = operated;
  const by = (call: Parameters<typeof identityOf>[0]): OperatedNode => operatedBy(operated, identityOf(call) ?? "");
  const durable = durableCalls(operated.engine, {
    listAcceptors: async () => listAcceptors(operated),
    reconfigure,
    retire,
  });
  return {
    // This list does not wait, since operators need it most while the journal's store is down.
    ListInDoubt: unary(({ pageSize, afterTransaction: after }) => {
      const waiting = waitingTransactions(operated);
      const { items, hasMore } = firstPage(pageSize === 0 ? waiting : afterTransaction(waiting, after), pageSize);
      const databaseOutage = operated.outage?.()?.why ?? "";
      return { node, role, transactions: items, servers: [...knownServers(operated)], hasMore, databaseOutage };
    }),
    ListAcceptors: unary(() => durable.listAcceptors()),
    Reconfigure: unary((request, call) => durable.reconfigure(by(call), request)),
    Retire: unary((request, call) => durable.retire(by(call), request)),
    ListCommitted: (stream) => void listCommitted(operated, stream),
  };
}

/** What an acceptor serves: it has no branch that an operator could end. */
export function acceptorOperatorService(
  asked: AskedNode,
): Pick<proto.OperatorHandlers, "ListInDoubt" | "ListCommitted"> {
  const { node, role } = asked;
  return {
    ListInDoubt: unary(() => ({ node, role, transactions: [], servers: [...knownServers(asked)] })),
    ListCommitted: (stream) => void listCommitted(asked, stream),
  };
}

/** The other servers, for an operator who asks all of them. */
export function* knownServers({ engine, addressOf, isNeeded }: AskedNode): Generator<proto.KnownServer> {
  for (const [node, { role, incarnation }] of engine.cluster.allPeers())
    if (isNeeded(node) && !engine.services.isRetired(node))
      yield { node, role, address: addressOf(node), incarnation, idsEnd: engine.outcomes.watermark(node)?.below ?? "" };
}

function orphanOf(operated: OperatedNode, transaction: TransactionId): WaitingTransaction | undefined {
  return orphanedTransactions(operated).find((each) => each.transaction === transaction);
}

async function resolve(
  operated: OperatedNode,
  { transaction, participant, decision, reason }: proto.ResolveRequest__Output,
): Promise<{ readonly state: string }> {
  check(operated, participant, reason);
  if (decision === "DECISION_UNSPECIFIED")
    throw new NemconError("INVALID_REQUEST", "The request names no decision: commit or abort.");
  const act = decision === "DECISION_COMMIT" ? "force-commit" : "force-abort";
  const before = stateOf(operated, transaction);
  const isOpen = operated.role === "coordinator" ? operated.engine.isLive(transaction) : before === "in-doubt";
  if (!isOpen && orphanOf(operated, transaction) !== undefined)
    throw new NemconError(
      "NOT_IN_DOUBT",
      `${transaction} was prepared with a journal that ${operated.node} no longer has. Find its decision, and commit it or roll it back in the database (docs/operate/recovery.md#orphaned-branches).`,
    );
  const wasCommitted = isOpen && operated.wasCommitted?.(transaction) === true;
  if (wasCommitted && act === "force-abort")
    throw new NemconError(
      "INVALID_REQUEST",
      `The database of ${operated.node} has committed ${transaction} already, so it can't be rolled back. Commit it here, and at its other participants.`,
    );
  if (isOpen && !wasCommitted && act === "force-commit") checkConvoy(operated, transaction);
  const after = isOpen ? await operate(operated, transaction, act, reason) : before;
  if (after === before)
    throw new NemconError(
      "NOT_IN_DOUBT",
      `${transaction} is ${before} at ${operated.node}: no decision can be forced.`,
    );
  return { state: after };
}

/** Whether the coordinator of a live transaction was restarted or restored since it began. */
export function hasOutlivedCoordinator(engine: OperatedNode["engine"], transaction: TransactionId): boolean {
  const coordinator = engine.live(transaction)?.view.coordinator ?? "";
  const hasRestarted =
    (engine.cluster.peer(coordinator)?.incarnation ?? 0) > (parseTransactionId(transaction)?.incarnation ?? 0);
  return hasRestarted || engine.services.isRetired(coordinator);
}

/** The members of an aborted convoy run again, so a forced commit could apply them twice. @throws NemconError */
function checkConvoy({ engine, isConvoy }: OperatedNode, transaction: TransactionId): void {
  // Only the process that has formed a convoy runs its members again.
  if (isConvoy?.(transaction) !== true || hasOutlivedCoordinator(engine, transaction)) return;
  const coordinator = engine.live(transaction)?.view.coordinator ?? "";
  throw new NemconError(
    "INVALID_REQUEST",
    `${transaction} is a convoy. If ${coordinator} aborts it, its members run again, and a forced commit would apply them twice. Wait for ${coordinator}, or force an abort if no other branch has committed. If its acceptors are lost, restart it; if it is lost itself, restore it (docs/operate/recovery.md): then a commit can be forced.`,
  );
}

async function forget(
  operated: OperatedNode,
  { transaction, participant, reason }: proto.ForgetRequest__Output,
): Promise<proto.ForgetResponse> {
  check(operated, participant, reason);
  const before = stateOf(operated, transaction);
  if (needsOperator(operated.engine, operated.role, transaction)) {
    await operate(operated, transaction, "acknowledge", reason);
    if (!needsOperator(operated.engine, operated.role, transaction)) return {};
  }
  throw new NemconError(
    "NOT_HEURISTIC",
    `${transaction} is ${before} at ${operated.node}: there is nothing to forget.`,
  );
}

/** Runs an operator's command, waits until its records are durable, and returns the transaction's new state. */
async function operate(
  operated: OperatedNode,
  transaction: TransactionId,
  act: OperatorAct,
  reason: string,
): Promise<string> {
  const { node, engine, log } = operated;
  const protocol = engine.live(transaction)?.protocol ?? engine.outcomes.get(transaction)?.protocol;
  if (protocol === undefined)
    throw new NemconError("UNKNOWN_TRANSACTION", `${node} has no record of the transaction ${transaction}.`);
  await new Promise<void>((done) => engine.operate(transaction, protocol, act, reason, () => done()));
  const state = stateOf(operated, transaction);
  log.warn(
    { transaction, act, reason, state },
    `An operator asked ${node} for ${act} of ${transaction}: it is ${state}`,
  );
  return state;
}

function stateOf({ engine }: OperatedNode, transaction: TransactionId): string {
  return engine.live(transaction)?.view.state ?? engine.outcomes.get(transaction)?.closed.outcome ?? "unknown";
}

function check({ node, role }: OperatedNode, participant: string, reason: string): void {
  if (participant !== "" && participant !== node)
    throw new NemconError(
      "UNKNOWN_PARTICIPANT",
      `This is the ${role} ${node}, and an operator's action must be requested at the node itself. Ask ${participant} at its own address.`,
    );
  checkReason(reason);
}
