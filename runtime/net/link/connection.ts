/** A link after its handshake: frames go both ways. Used by both ends of the connection. */

import { assert } from "../../../protocols/index.ts";
import { seenOf, type Envelope, type JournalPosition } from "../../engine/index.ts";
import { decodeFrame, type DecodedFrame } from "./codec.ts";
import { refusal, type PeerIdentity, type HandshakeRefusal } from "./handshake.ts";
import type { ControlMessage } from "./items.ts";
import { SendQueue, type SendQueueBounds } from "./send-queue.ts";
import type { Frame } from "./packet.ts";
import { UnreadableBytes } from "../../base/packing/index.ts";

/** The connection under a connection, at either end. */
export interface Wire {
  write(frame: Frame, taken: () => void): void;
  /** Ends the connection. The peer is told `why` if the connection can carry it. */
  end(why: HandshakeRefusal): void;
}

export interface PeerConnectionOptions {
  readonly peer: PeerIdentity;
  readonly version: number;
  readonly bounds: SendQueueBounds;
  /** Returns this node's last durable journal row. */
  readonly ownSequence: () => number;
  readonly heard: () => readonly JournalPosition[];
  readonly latestBegin: () => number;
  readonly onFrame: (frame: DecodedFrame, positions: readonly JournalPosition[]) => void;
  /** Called once, when the connection has ended for any reason. */
  readonly onEnd: (why: HandshakeRefusal) => void;
}

export class PeerConnection {
  readonly peer: PeerIdentity;
  readonly sinceMs: number = performance.now();
  private readonly wire: Wire;
  private readonly options: PeerConnectionOptions;
  private readonly sendQueue: SendQueue;
  private ended = false;
  /** The journal row that the last frame named, this node's and the peer's: journals only grow. */
  private sentSequence = 0;
  private heardSequence = 0;

  constructor(wire: Wire, options: PeerConnectionOptions) {
    this.wire = wire;
    this.options = options;
    this.peer = options.peer;
    const { version, ownSequence, heard, latestBegin } = options;
    this.sendQueue = new SendQueue(
      {
        write: (rows, taken) => {
          const sequence = ownSequence();
          assert(sequence >= this.sentSequence, `this journal went back from row ${this.sentSequence} to ${sequence}`);
          this.sentSequence = sequence;
          wire.write({ version, rows, sequence, heard: heard(), latestBegin: latestBegin() }, taken);
        },
        overflow: () => this.end(refusal("OVERLOADED", `${this.peer.node} reads its messages too slowly.`)),
      },
      options.bounds,
    );
  }

  get queuedBytes(): number {
    return this.sendQueue.queuedBytes;
  }

  get over(): boolean {
    return this.ended;
  }

  /** The number of messages dropped in this connection. */
  get shed(): number {
    return this.sendQueue.shed;
  }

  send(envelopes: readonly Envelope[]): void {
    this.sendQueue.send(envelopes);
  }

  /** Returns false if the message was dropped or the connection has ended. */
  sendControl(item: ControlMessage): boolean {
    return this.sendQueue.sendControl(item);
  }

  /** Handles a frame. Frames that arrive after the connection's end are dropped. */
  receive(frame: Frame): void {
    if (this.ended) return;
    const decoded = this.decode(frame);
    if (decoded !== null) this.options.onFrame(decoded, this.positionsIn(frame));
  }

  /** Ends the connection from this side. */
  end(why: HandshakeRefusal): void {
    if (this.ended) return;
    this.lost(why);
    this.wire.end(why);
  }

  /** To be called when the connection has ended. */
  lost(why: HandshakeRefusal): void {
    if (this.ended) return;
    this.ended = true;
    this.sendQueue.close();
    this.options.onEnd(why);
  }

  private positionsIn({ sequence, heard, latestBegin }: Frame): JournalPosition[] {
    const { node } = this.peer;
    const { incarnation } = seenOf(this.peer);
    return [{ node, incarnation, sequence, latestBegin }, ...heard];
  }

  private decode(frame: Frame): DecodedFrame | null {
    const { peer, version } = this.options;
    if (frame.version !== version) {
      this.end(refusal("LINK_BROKEN", `${peer.node} sent a frame of version ${frame.version}, agreed was ${version}.`));
      return null;
    }
    const { sequence } = frame;
    if (sequence < this.heardSequence) {
      this.end(
        refusal("LINK_BROKEN", `${peer.node}'s journal went back from row ${this.heardSequence} to ${sequence}.`),
      );
      return null;
    }
    this.heardSequence = sequence;
    try {
      return decodeFrame(frame.rows);
    } catch (unreadable) {
      if (!(unreadable instanceof UnreadableBytes)) throw unreadable;
      this.end(refusal("LINK_BROKEN", `A frame of ${peer.node} can't be read: ${unreadable.message}.`));
      return null;
    }
  }
}
