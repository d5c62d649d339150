/**
 * Lists the committed transactions that had a branch at a given participant, or that a given coordinator began, as this
 * node knows them. With the list an operator who has a copy of that node's files can find out what the copy lacks.
 */

import { once } from "node:events";

import type { ServerWritableStream } from "@grpc/grpc-js";

import type * as proto from "../../../proto/gen/index.ts";
import {
  ownerOf,
  endOfIds,
  protocols,
  type OutcomeRow,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../../protocols/index.ts";
import type { OperatedGroups } from "./acceptor-groups.ts";
import { isCopyName, namesOf, type Engine, type Entry, type PeerRole } from "../../engine/index.ts";
import { statusOf } from "../../net/grpc/index.ts";

/** The functions and properties of a node that answer the question. */
export interface AskedNode {
  readonly node: NodeId;
  readonly role: PeerRole;
  readonly engine: Engine;
  /** Whether a link with this peer is still needed; false for an acceptor that was replaced. */
  readonly isNeeded: (node: NodeId) => boolean;
  readonly isConnected: (node: NodeId) => boolean;
  readonly addressOf: (node: NodeId) => string;
  /** Old entries of its journal with outcomes that need not be kept any more; empty at a coordinator. */
  readonly past: () => Iterable<Entry>;
  /** Whether rows of the journal were dropped, so that `past` does not reach back to its beginning. */
  readonly hasDroppedRows: () => boolean;
  /** null: this node is not a coordinator. */
  readonly groups: Pick<OperatedGroups, "list"> | null;
}

const BATCH = 1_000;
/** How long the loop may block other work of the node, in milliseconds: a day may have many millions of outcomes. */
const SLICE_MS = 10;

type Stream = ServerWritableStream<proto.ListCommittedRequest__Output, proto.ListCommittedResponse>;

export async function listCommitted(asked: AskedNode, stream: Stream): Promise<void> {
  try {
    await tell(asked, stream);
  } catch (thrown) {
    stream.emit("error", statusOf(thrown));
  }
}

async function tell(asked: AskedNode, stream: Stream): Promise<void> {
  const { node, role, engine, isConnected, addressOf } = asked;
  const question = new Question(asked, stream.request);
  const server = engine.services.nodeOf(question.service);
  const last = engine.services.current(question.service);
  const served = last === undefined ? [] : [...new Set([...last.retired, last.node])];
  const told = {
    node,
    serving: isConnected(server) ? server : "",
    served,
    journals: [...new Set([question.service, ...served])].flatMap((each) => engine.cluster.peer(each)?.log ?? []),
    servedSinceMs: last?.sinceMs ?? 0,
    undecided: isUndecided(asked, question, server),
    participants: namesOf(engine.cluster, "participant")
      .filter((each) => each !== server && !engine.services.isRetired(each))
      .map((each) => ({ node: each, address: addressOf(each) })),
  };
  let batch: proto.Committed[] = [];
  const flush = (): void => {
    const forgotten = role === "participant" ? question.droppedThrough : engine.outcomes.forgottenThrough(node);
    stream.write({ ...told, transactions: batch, forgotten });
    batch = [];
  };
  let sliceEndMs = performance.now() + SLICE_MS;
  for (const each of question.answers()) {
    if (each !== null) batch.push(each);
    if (batch.length === BATCH) flush();
    if (performance.now() < sliceEndMs && !stream.writableNeedDrain) continue;
    await new Promise((resolve) => setImmediate(resolve));
    if (stream.writableNeedDrain && !stream.cancelled)
      await Promise.race([once(stream, "drain"), once(stream, "cancelled"), once(stream, "close")]);
    if (stream.cancelled) return;
    sliceEndMs = performance.now() + SLICE_MS;
  }
  flush();
  stream.end();
}

/** Whether this node is waiting to learn if a transaction that is asked about has committed. */
function isUndecided({ engine, groups }: AskedNode, question: Question, server: NodeId): boolean {
  // A restarted coordinator asks its participants how its last transactions ended (coordinator/ids/earlier-ids.ts).
  if (!question.isAboutCoordinator && groups?.list().some(({ unknown }) => unknown) === true) return true;
  return [...engine.liveIds()].some((id) => {
    const view = engine.live(id)?.view;
    if (view?.state !== "preparing" && view?.state !== "in-doubt") return false;
    if (question.isAboutCoordinator) return question.isAsked(id);
    return view.participants.some((node) => node === server || question.isUnknownCopy(node));
  });
}

/** One request, and the outcomes of this node that it asks for. */
class Question {
  readonly isAboutCoordinator: boolean;
  /** The name that clients use for the node that is asked about. */
  readonly service: NodeId;
  /** Outcomes up to this id may have been dropped from a participant's journal; "": none was. */
  droppedThrough: TransactionId;
  private readonly asked: AskedNode;
  /** By coordinator, its first id that is asked for. */
  private readonly first: ReadonlyMap<NodeId, TransactionId>;

  constructor(asked: AskedNode, { participant, coordinator, from }: proto.ListCommittedRequest__Output) {
    this.asked = asked;
    this.isAboutCoordinator = coordinator !== "";
    this.service = coordinator || participant;
    this.droppedThrough = this.isAboutCoordinator && asked.hasDroppedRows() ? endOfIds(this.service) : "";
    this.first = new Map(from.map((id) => [ownerOf(id), id]));
  }

  isAsked(id: TransactionId): boolean {
    const owner = ownerOf(id);
    if (this.isAboutCoordinator && this.asked.engine.services.serviceOf(owner) !== this.service) return false;
    return id >= (this.first.get(owner) ?? "");
  }

  /**
   * Whether a node that never had a link with this one is named like a restored node of the service. Only links tell
   * whose service a node serves, while transactions also name the nodes that other journals knew. A list with a
   * namesake's transactions does less harm than one that lacks the service's own.
   */
  isUnknownCopy(node: NodeId): boolean {
    if (this.isAboutCoordinator || !isCopyName(node, this.service) || node === this.asked.node) return false;
    const { cluster, services } = this.asked.engine;
    return cluster.peer(node) === undefined && services.serviceOf(node) === node && services.nodeOf(node) === node;
  }

  /** Yields null for a transaction that does not match, so that the caller can pause between any two. */
  *answers(): Generator<proto.Committed | null> {
    const { engine, past } = this.asked;
    for (const id of engine.liveIds()) {
      const live = engine.live(id);
      yield live?.view.state === "committing" && this.isAsked(id)
        ? this.found(id, "committing", live.view.participants, 0, live.protocol)
        : null;
    }
    for (const [id, { closed, atMs, protocol }] of engine.outcomes.all()) yield this.ended(id, closed, atMs, protocol);
    let isOldest = this.droppedThrough !== "";
    for (const entry of past()) {
      if (entry.kind !== "closed") {
        yield null;
        continue;
      }
      const { transaction, outcome, atMs, protocol } = entry;
      if (isOldest && engine.services.serviceOf(ownerOf(transaction)) === this.service) {
        this.droppedThrough = transaction;
        isOldest = false;
      }
      yield this.ended(transaction, outcome, atMs, protocol);
    }
  }

  private ended(
    id: TransactionId,
    { outcome, participants }: OutcomeRow,
    atMs: number,
    protocol: ProtocolName,
  ): proto.Committed | null {
    // A participant with a read-only vote or a heuristic outcome does not know the decision.
    const hasCommitted = this.asked.role === "coordinator" ? outcome !== "aborted" : outcome === "committed";
    return hasCommitted && this.isAsked(id) ? this.found(id, outcome, participants, atMs, protocol) : null;
  }

  private found(
    transaction: TransactionId,
    state: string,
    members: readonly NodeId[],
    endedAtMs: number,
    protocol: ProtocolName,
  ): proto.Committed | null {
    const { node, role, engine } = this.asked;
    // A participant keeps no members of a transaction that had no other branch.
    const nodes = this.isAboutCoordinator && role === "participant" && members.length === 0 ? [node] : [...members];
    const participants = engine.services.names(nodes).map((name) => (this.isUnknownCopy(name) ? this.service : name));
    // Acceptors that have closed a transaction know its outcome, but not its participants.
    const isNotKnown = nodes.length === 0 && protocols[protocol].acceptor !== null;
    if (!this.isAboutCoordinator && !isNotKnown && !participants.includes(this.service)) return null;
    return { transaction, state, participants, endedAtMs, protocol, nodes };
  }
}
