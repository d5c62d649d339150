/** A link after its handshake: frames go both ways. Used by both ends of the connection. */

import { assert } from "../../protocols/index.ts";
import { seenOf, type Envelope, type JournalPosition } from "../engine/index.ts";
import { decodeFrame, type DecodedFrame } from "./codec.ts";
import { refusal, type PeerIdentity, type HandshakeRefusal } from "./handshake.ts";
import type { ControlMessage } from "./items.ts";
import { Outbox, type OutboxBounds } from "./outbox.ts";
import type { Frame } from "./packet.ts";
import { UnreadableBytes } from "../packing/index.ts";

/** The connection under a session, at either end. */
export interface Wire {
  write(frame: Frame, taken: () => void): void;
  /** Ends the connection. The peer is told `why` if the connection can carry it. */
  end(why: HandshakeRefusal): void;
}

export interface PeerSessionOptions {
  readonly peer: PeerIdentity;
  readonly version: number;
  readonly bounds: OutboxBounds;
  /** Returns this node's last durable journal row. */
  readonly ownSequence: () => number;
  readonly heard: () => readonly JournalPosition[];
  readonly latestBegin: () => number;
  readonly onFrame: (frame: DecodedFrame, positions: readonly JournalPosition[]) => void;
  /** Called once, when the session has ended for any reason. */
  readonly onEnd: (why: HandshakeRefusal) => void;
}

export class PeerSession {
  readonly peer: PeerIdentity;
  readonly sinceMs: number = performance.now();
  private readonly wire: Wire;
  private readonly options: PeerSessionOptions;
  private readonly outbox: Outbox;
  private ended = false;
  /** The journal row that the last frame named, this node's and the peer's: journals only grow. */
  private sentSequence = 0;
  private heardSequence = 0;

  constructor(wire: Wire, options: PeerSessionOptions) {
    this.wire = wire;
    this.options = options;
    this.peer = options.peer;
    const { version, ownSequence, heard, latestBegin } = options;
    this.outbox = new Outbox(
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
    return this.outbox.queuedBytes;
  }

  get over(): boolean {
    return this.ended;
  }

  /** The number of messages dropped in this session. */
  get shed(): number {
    return this.outbox.shed;
  }

  send(envelopes: readonly Envelope[]): void {
    this.outbox.send(envelopes);
  }

  /** Returns false if the message was dropped or the session has ended. */
  sendControl(item: ControlMessage): boolean {
    return this.outbox.sendControl(item);
  }

  /** Handles a frame. Frames that arrive after the session's end are dropped. */
  receive(frame: Frame): void {
    if (this.ended) return;
    const decoded = this.decode(frame);
    if (decoded !== null) this.options.onFrame(decoded, this.positionsIn(frame));
  }

  /** Ends the session from this side. */
  end(why: HandshakeRefusal): void {
    if (this.ended) return;
    this.lost(why);
    this.wire.end(why);
  }

  /** To be called when the connection has ended. */
  lost(why: HandshakeRefusal): void {
    if (this.ended) return;
    this.ended = true;
    this.outbox.close();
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
