/**
 * How far this node has seen the journals of other nodes. A node that comes back with less was restored from an older
 * copy (membership.ts). Each frame carries the position of its sender's journal, and each row written here includes the
 * positions heard since the previous row. So a decision that relies on a message is stored in the same row as the proof
 * that the sender had written what the message relies on.
 *
 * Each frame also passes on the positions heard from others, at least until a later row includes newer ones. A node
 * that decides without writing, such as a coordinator of Paxos Commit, so leaves the proof to nodes that do write. The
 * proof survives even when several nodes are restored from one snapshot, such as a coordinator and a participant on one
 * machine.
 */

import type { NodeId } from "../../../protocols/index.ts";
import type { Entry } from "../entry.ts";
import type { KnownPeer } from "../instance.ts";

/** A row of a node's journal that was durable when the position was sent. */
export interface JournalPosition {
  readonly node: NodeId;
  readonly incarnation: number;
  readonly sequence: number;
  /** The latest start time of a transaction that the sender knows of (runtime/engine/locks/start-order.ts). Only in the sender's own position. */
  readonly latestBegin?: number;
}

export class Peers {
  readonly all = new Map<NodeId, KnownPeer>();
  /** Peers whose position is newer than what this node's journal says. */
  private unwritten = new Set<NodeId>();
  /** Peers whose positions are in the last row that included any. */
  private lastWritten: ReadonlySet<NodeId> = new Set();
  /** What frames carry until a position changes; null: to be put together for the next frame. */
  private forFrames: readonly JournalPosition[] | null = null;

  /** Stores a position from a handshake. `isForced`: the caller writes it before anything else is sent. */
  note(node: NodeId, peer: KnownPeer, isForced: boolean): void {
    this.all.set(node, peer);
    this.forFrames = null;
    if (!isForced) this.unwritten.add(node);
  }

  /** Stores a position that a frame reported, for its sender or for another node that the sender has heard of. */
  heard({ node, incarnation, sequence }: JournalPosition): void {
    const peer = this.all.get(node);
    // A new incarnation reports all in its handshake. A node that never linked here has no entry to compare with.
    if (peer === undefined || peer.incarnation !== incarnation || sequence <= peer.sequence) return;
    this.all.set(node, { ...peer, sequence });
    this.forFrames = null;
    this.unwritten.add(node);
  }

  /** The positions that the next row must include. */
  unwrittenPositions(): JournalPosition[] {
    return this.positionsOf(this.unwritten);
  }

  /**
   * The positions that each frame carries: a decision leaves after the row with its proof, and takes the proof along.
   * All frames of a turn share one list: with hundreds of peers there are as many frames, and as many positions in each.
   */
  positionsForFrame(): readonly JournalPosition[] {
    this.forFrames ??= this.positionsOf(new Set([...this.lastWritten, ...this.unwritten]));
    return this.forFrames;
  }

  /** The new positions, as entries for the row that is written now. */
  takeNews(): Entry[] {
    if (this.unwritten.size === 0) return [];
    const entries = this.unwrittenPositions().map(({ node, sequence }): Entry => ({ kind: "heard", node, sequence }));
    this.forFrames = null;
    this.lastWritten = this.unwritten;
    this.unwritten = new Set();
    return entries;
  }

  private positionsOf(nodes: ReadonlySet<NodeId>): JournalPosition[] {
    return [...nodes].flatMap((node) => {
      const peer = this.all.get(node);
      return peer === undefined ? [] : [{ node, incarnation: peer.incarnation, sequence: peer.sequence }];
    });
  }
}
