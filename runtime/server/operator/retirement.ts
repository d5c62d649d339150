/**
 * The part of the service `nemcon.v1.Operator` that retires a participant which is gone for good, and lists what that
 * means: the open transactions with a branch there, and the committed ones whose changes are lost with it.
 */

import type * as proto from "../../../proto/gen/index.ts";
import { reportersOf, type NodeId, type TransactionId } from "../../../protocols/index.ts";
import type { Engine, PeerRole } from "../../engine/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import type { Log } from "../../base/telemetry/logs/index.ts";
import { checkReason } from "./reason.ts";

interface Operated {
  readonly node: NodeId;
  readonly role: PeerRole;
  readonly engine: Engine;
  readonly log: Log;
  readonly isConnected: (node: NodeId) => boolean;
  readonly missing: (transaction: TransactionId) => string;
  readonly isAwaited?: (participant: NodeId) => boolean;
  /** null: this node is not a coordinator. */
  readonly retire: ((participant: NodeId, reason: string) => void) | null;
}

/**
 * Retires a participant, or tells what that would end. To do it twice changes nothing.
 *
 * @throws NemconError UNKNOWN_PARTICIPANT, PARTICIPANT_LINKED, INVALID_REQUEST, NOT_AVAILABLE
 */
export async function retire(
  operated: Operated,
  { participant, reason, preview, knownElsewhere }: proto.RetireRequest__Output,
): Promise<proto.RetireResponse> {
  const { node, engine, log } = operated;
  if (operated.retire === null)
    throw new NemconError(
      "NOT_AVAILABLE",
      `${node} is a ${operated.role}: participants are retired at coordinators, which tell the others. Ask each coordinator at its own address.`,
    );
  const { services } = engine;
  const server = services.nodeOf(participant);
  if (services.retirementOf(participant) === undefined) {
    check(operated, participant, server, knownElsewhere);
    if (!preview) {
      checkReason(reason);
      const open = [...engine.liveIds()].filter((id) => engine.live(id)?.view.participants.includes(server));
      operated.retire(participant, reason);
      await settled(engine, open);
      log.warn({ participant, reason }, `An operator retired ${participant} permanently at ${node}`);
    }
  }
  const retirement = services.retirementOf(participant);
  return {
    node,
    retiredAtMs: retirement?.sinceMs ?? 0,
    reason: retirement?.reason ?? "",
    transactions: [...concerned(operated, new Set([server, ...(retirement?.retired ?? [])]))],
  };
}

function check(
  { node, engine, isConnected, isAwaited }: Operated,
  participant: string,
  server: NodeId,
  isKnownElsewhere: boolean,
): void {
  const role = engine.cluster.peer(server)?.role;
  // A restored coordinator also waits for participants that it knows only from the reports of others.
  if (role === undefined && (isKnownElsewhere || isAwaited?.(server) === true)) return;
  if (role === undefined)
    throw new NemconError(
      "UNKNOWN_PARTICIPANT",
      `No participant called "${participant}" has ever connected to ${node}: nothing waits for it here.`,
    );
  if (role !== "participant")
    throw new NemconError(
      "UNKNOWN_PARTICIPANT",
      role === "acceptor"
        ? `${participant} is an acceptor: replace it with nemcon operator reconfigure.`
        : `${participant} is a coordinator: only participants are retired.`,
    );
  if (isConnected(server))
    throw new NemconError(
      "PARTICIPANT_LINKED",
      `${participant} is linked with ${node}, so it is not gone. Stop its process first, and then retire it.`,
    );
}

/**
 * Waits until the transactions have handled the answers that are given in place of the retired node. These answers are
 * queued when the first question is answered, and so are handled before the second one.
 */
async function settled(engine: Engine, transactions: readonly TransactionId[]): Promise<void> {
  const ask = async (id: TransactionId): Promise<void> => {
    const protocol = engine.live(id)?.protocol;
    if (protocol !== undefined) await new Promise<void>((resolve) => engine.ask(id, protocol, () => resolve()));
  };
  await Promise.all(transactions.map(ask));
  await Promise.all(transactions.map(ask));
}

/** Open transactions with a branch at these nodes, and committed ones that they never acknowledged. */
function* concerned({ node, engine, missing }: Operated, nodes: ReadonlySet<NodeId>): Generator<proto.InDoubt> {
  const nowMs = Date.now();
  for (const transaction of engine.liveIds()) {
    const live = engine.live(transaction);
    if (live?.view.participants.some((each) => nodes.has(each)) !== true) continue;
    const { protocol, view, sinceMs } = live;
    yield {
      transaction,
      protocol,
      state: view.state,
      coordinator: node,
      coordinatorConnected: true,
      participants: [...engine.services.names(view.participants)],
      forMs: Math.max(0, nowMs - sinceMs),
      locks: [],
      detail: missing(transaction),
    };
  }
  for (const [transaction, { protocol, closed, atMs }] of engine.outcomes.entries()) {
    if (closed.outcome !== "heuristic" || closed.until !== "acknowledged") continue;
    if (!reportersOf(closed).some((each) => nodes.has(each))) continue;
    yield {
      transaction,
      protocol,
      state: "heuristic",
      coordinator: node,
      coordinatorConnected: true,
      participants: [...engine.services.names(closed.participants)],
      forMs: Math.max(0, nowMs - atMs),
      locks: [],
      detail: closed.detail,
    };
  }
}
