/** The settings of a node's links: its description, its callbacks, and the limits. */

import type { NodeId } from "../../../protocols/index.ts";
import type { Envelope, JournalPosition, PeerRole } from "../../engine/index.ts";
import { defaultKeepalive, type Keepalive, type Security } from "../index.ts";
import type { PeerAdmission, PeerIdentity, Trust } from "./handshake.ts";
import type { ControlMessage } from "./items.ts";
import { defaultSendQueueBounds, type SendQueueBounds } from "./send-queue.ts";
import { defaultBackoff, type Backoff } from "../../base/timers/index.ts";

/** The part of the process's log that links write to. */
export interface LinkLog {
  info(fields: Readonly<Record<string, unknown>>, text: string): void;
  warn(fields: Readonly<Record<string, unknown>>, text: string): void;
}

/** A peer whose link went up or down. */
export interface Peer {
  readonly node: NodeId;
  readonly role: PeerRole;
  /** The address of the peer's own API; empty: other nodes can't reach it. */
  readonly address: string;
}

/** A link that was refused, or ended with a reason, by either side. */
export interface RefusedPeer {
  /** null: the peer did not send its name. */
  readonly node: NodeId | null;
  /** `host:port` where the peer serves; null: it connected, and did not tell its address. */
  readonly address: string | null;
  /** true: the peer refused this node. */
  readonly byPeer: boolean;
  /** true: this node connected to the peer; false: the peer to this node. */
  readonly isDialed: boolean;
  /** A stable reason (docs/reference/errors.md). */
  readonly reason: string;
  readonly message: string;
}

export interface LinkEvents {
  /** Reports journal positions from a frame, the sender's first. Called before the frame's messages are delivered. */
  onHeard(positions: readonly JournalPosition[], trust: Trust): void;
  /** All messages of one frame, in order. Bytes in them are views into the frame. */
  onEnvelopes(from: NodeId, envelopes: readonly Envelope[]): void;
  /** A watermark, or a call to be answered with `sendControl(from, { kind: "return", … })`. */
  onControl(from: NodeId, item: ControlMessage): void;
  onUp(peer: Peer, trust: Trust): void;
  onDown(peer: Peer): void;
  onRefused?(refused: RefusedPeer, trust: Trust): void;
}

export interface LinkOptions {
  /** Read again for each handshake. */
  readonly identity: PeerIdentity;
  /** The roles of peers that may connect to this node. */
  readonly accepts: readonly PeerRole[];
  /** The roles of peers that this node connects to. Default: the same as `accepts`. */
  readonly dials?: readonly PeerRole[];
  /** Returns this node's last durable journal row. */
  readonly sequence: () => number;
  /** Returns positions of other nodes' journals that this node's journal may lack. Sent with each frame. */
  readonly heard: () => readonly JournalPosition[];
  /** Returns the latest start time of a transaction that this node has heard of. Sent with each frame. */
  readonly latestBegin: () => number;
  /** Decides whether to accept a peer, by comparing its description with what was last seen of it. */
  readonly admit: (peer: PeerIdentity, trust: Trust) => PeerAdmission;
  readonly events: LinkEvents;
  readonly log: LinkLog;
  /** Default: no TLS, and no other machines. */
  readonly security?: Security;
  readonly tuning?: Partial<LinkTuning>;
}

export interface LinkTuning {
  readonly backoff: Backoff;
  readonly bounds: SendQueueBounds;
  readonly keepalive: Keepalive;
  /** `host:port` of an HTTP proxy for outgoing connections; null: none. */
  readonly proxy: string | null;
  /** The longest time for a handshake, in milliseconds. */
  readonly handshakeMs: number;
  /** The largest number of open calls to one peer. */
  readonly openCalls: number;
  /** In [0, 1). */
  readonly random: () => number;
}

export const defaultTuning: LinkTuning = {
  backoff: defaultBackoff,
  bounds: defaultSendQueueBounds,
  keepalive: defaultKeepalive,
  proxy: null,
  handshakeMs: 5_000,
  openCalls: 1_024,
  random: Math.random,
};
