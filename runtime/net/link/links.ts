/** The links of a node to its peers: the engine's network, and the calls and control messages between nodes. */

import { isDeepStrictEqual } from "node:util";
import type { NodeId } from "../../../protocols/index.ts";
import { seenOf, type Envelope, type Network, type PeerRole } from "../../engine/index.ts";
import { NemconError, shorten } from "../../base/errors/index.ts";
import { accept } from "./accept.ts";
import { Calls } from "./calls.ts";
import type { DecodedFrame } from "./codec.ts";
import { Dialer } from "./dial.ts";
import { levelOf, refusal, type PeerIdentity, type HandshakeRefusal, type Trust } from "./handshake.ts";
import type { LinkHost } from "./host.ts";
import type { CallMethod, ControlMessage } from "./items.ts";
import { defaultTuning, type LinkOptions, type LinkTuning, type Peer, type RefusedPeer } from "./options.ts";
import { hostOf } from "../index.ts";
import { PeerConnection, type Wire } from "./connection.ts";
import type { LinkSocket } from "./socket.ts";

/** The state of the link to a peer, for people and metrics. Covers peers linked since this process started. */
export interface PeerStatus {
  readonly node: NodeId;
  readonly role: PeerRole;
  readonly up: boolean;
  /** The address of the peer's own API; empty: other nodes can't reach it. */
  readonly address: string;
  readonly software: string;
  /** Of a replica; otherwise absent. */
  readonly holder?: string;
  readonly zone?: string;
  /** Bytes that wait to be sent to the peer. */
  readonly queuedBytes: number;
  /** Messages dropped since this process started because a queue was full. */
  readonly shed: number;
  /** How long the link has been up or down, in milliseconds. */
  readonly sinceMs: number;
}

interface Known {
  readonly hello: PeerIdentity;
  readonly connection: PeerConnection | null;
  readonly changedMs: number;
  /** Messages dropped by earlier connections with this peer. */
  readonly shedBefore: number;
}

/** After how long the log repeats a refusal that lasts. */
const REPEAT_MS = 60_000;
/** Strangers may call themselves anything: no more refusals than this are logged in that time. */
const REFUSALS = 100;

export class Links implements Network {
  private readonly options: LinkOptions;
  private readonly tuning: LinkTuning;
  private readonly known = new Map<NodeId, Known>();
  /** By place. */
  private readonly dialers = new Map<string, Dialer>();
  private readonly calls: Calls;
  private readonly host: LinkHost;
  /** When each refusal was logged last, by its text. */
  private readonly refusals = new Map<string, number>();
  private closed = false;

  constructor(options: LinkOptions) {
    this.options = options;
    this.tuning = { ...defaultTuning, ...options.tuning };
    this.calls = new Calls(this.tuning.openCalls);
    this.host = {
      options,
      tuning: this.tuning,
      admit: (peer, trust) => (this.closed ? this.stopping() : options.admit(peer, trust)),
      open: (wire, peer, version, trust) => this.open(wire, peer, version, trust),
      refused: (refused, trust = { kind: "none" }) => this.refused(refused, trust),
      hasNamedLink: (peer) => this.hasNamedLink(peer),
      stopDialing: (address) => this.stopDialing(address),
    };
  }

  /** Takes a connection that a peer has opened to this node. */
  accept(link: LinkSocket): void {
    accept(this.host, link);
  }

  /**
   * Keeps a link to a node at `address` (`host:port`) until `close`. Repeated calls for one node there do nothing.
   * A link that has found the node there without its name is kept, and counts as dialled by name from now on.
   *
   * @param node null: the first node that serves there, whatever its name
   * @throws NemconError ADDRESS_INVALID
   */
  dial(address: string, node: NodeId | null = null): void {
    hostOf(address);
    const place = placeOf(address, node);
    if (this.closed) return;
    const unnamed = this.dialers.get(address);
    if (node !== null && unnamed?.peer === node) {
      this.stopDialing(address, node);
      this.dialers.delete(address);
      unnamed.expect(node);
      this.dialers.set(place, unnamed);
    } else if (!this.dialers.has(place)) this.dialers.set(place, new Dialer(this.host, address, node));
  }

  /** Ends the link that `dial` keeps, and no longer connects. */
  stopDialing(address: string, node: NodeId | null = null): void {
    const place = placeOf(address, node);
    this.dialers
      .get(place)
      ?.close(refusal("SHUTTING_DOWN", `${this.options.identity.node} no longer connects to ${address}.`));
    this.dialers.delete(place);
  }

  /** The node that was found at an address which is dialled without a name; null: there is no link. */
  peerAt(address: string): NodeId | null {
    return this.dialers.get(address)?.peer ?? null;
  }

  /** Sends one frame. It is lost if the link is down, and partly dropped if the peer is too slow. Never throws. */
  send(to: NodeId, envelopes: readonly Envelope[]): void {
    this.connectionOf(to)?.send(envelopes);
  }

  /** Sends a control message in a frame of its own. Returns false if it was lost or dropped. */
  sendControl(to: NodeId, item: ControlMessage): boolean {
    return this.connectionOf(to)?.sendControl(item) ?? false;
  }

  /**
   * Sends a request to a peer and waits for the answer.
   *
   * @param payload the request in the form that the peer expects
   * @param client the name of the client that asked; empty: none is known
   * @returns the payload of the answer
   * @throws NemconError PARTICIPANT_UNREACHABLE, OVERLOADED, DEADLINE_EXCEEDED, NOT_AVAILABLE, or the peer's own error
   */
  async call(to: NodeId, method: CallMethod, payload: Uint8Array, timeoutMs: number, client = ""): Promise<Uint8Array> {
    const connection = this.connectionOf(to);
    if (connection === null) throw unreachable(to);
    return this.calls.start(to, timeoutMs, (id) =>
      connection.sendControl({ kind: "call", id, method, timeoutMs, client, payload }),
    );
  }

  isUp(node: NodeId): boolean {
    return this.connectionOf(node) !== null;
  }

  /** All peers that were linked at any time, sorted by name. */
  peers(): PeerStatus[] {
    const nowMs = performance.now();
    return [...this.known.values()]
      .map(({ hello: { node, role, address, software, holder, zone = "" }, connection, changedMs, shedBefore }) => ({
        node,
        role,
        up: connection !== null,
        address,
        software,
        ...(holder !== undefined && { holder, zone }),
        queuedBytes: connection?.queuedBytes ?? 0,
        shed: shedBefore + (connection?.shed ?? 0),
        sinceMs: nowMs - changedMs,
      }))
      .sort((a, b) => (a.node < b.node ? -1 : 1));
  }

  /** Ends all links. No callback is called afterwards. @param why what peers are told */
  close(why: HandshakeRefusal = this.stopping()): void {
    if (this.closed) return;
    this.closed = true;
    for (const dialer of this.dialers.values()) dialer.close(why);
    for (const { connection } of this.known.values()) connection?.end(why);
    this.calls.drop(null, new NemconError("SHUTTING_DOWN", why.message));
  }

  private stopping(): HandshakeRefusal {
    return refusal("SHUTTING_DOWN", `${this.options.identity.node} stops.`);
  }

  private connectionOf(node: NodeId): PeerConnection | null {
    return this.known.get(node)?.connection ?? null;
  }

  private hasNamedLink(peer: PeerIdentity): boolean {
    const linked = this.connectionOf(peer.node)?.peer;
    if (linked?.log !== peer.log || !isDeepStrictEqual(linked.starts, peer.starts)) return false;
    return this.dialers.values().some((dialer) => dialer.isNamed && dialer.peer === peer.node);
  }

  private open(wire: Wire, peer: PeerIdentity, version: number, trust: Trust): PeerConnection {
    const connection: PeerConnection = new PeerConnection(wire, {
      peer,
      version,
      bounds: this.tuning.bounds,
      ownSequence: this.options.sequence,
      heard: this.options.heard,
      latestBegin: this.options.latestBegin,
      onFrame: (frame, positions) => {
        this.options.events.onHeard(positions, trust);
        this.onFrame(peer.node, frame);
      },
      onEnd: (why) => this.ended(connection, why),
    });
    if (this.closed) {
      connection.end(this.stopping());
      return connection;
    }
    this.connectionOf(peer.node)?.end(refusal("SESSION_REPLACED", `${peer.node} opened a newer link.`));
    const shedBefore = this.known.get(peer.node)?.shedBefore ?? 0;
    this.known.set(peer.node, { hello: peer, connection, changedMs: performance.now(), shedBefore });
    const { node, role, address, software } = peer;
    const { incarnation } = seenOf(peer);
    this.options.log.info(
      { peer: node, peerRole: role, address, incarnation, software, version },
      `Linked with ${role} ${node}`,
    );
    this.options.events.onUp(describe(connection), trust);
    return connection;
  }

  private ended(connection: PeerConnection, why: HandshakeRefusal): void {
    const { peer } = connection;
    const known = this.known.get(peer.node);
    if (known?.connection !== connection) return;
    const shedBefore = known.shedBefore + connection.shed;
    this.known.set(peer.node, { hello: peer, connection: null, changedMs: performance.now(), shedBefore });
    if (this.closed) return;
    const { node, role } = peer;
    this.options.log[levelOf(why.reason)](
      { peer: node, peerRole: role, reason: why.reason },
      `Link with ${role} ${node} is down: ${why.message}`,
    );
    this.calls.drop(node, unreachable(node));
    this.options.events.onDown(describe(connection));
  }

  private onFrame(from: NodeId, { envelopes, side }: DecodedFrame): void {
    const { events } = this.options;
    if (envelopes.length > 0) events.onEnvelopes(from, envelopes);
    for (const item of side) {
      if (item.kind === "return") this.calls.returned(from, item);
      else events.onControl(from, item);
    }
  }

  private refused(refused: RefusedPeer, trust: Trust): void {
    if (this.closed) return;
    const { node, address, byPeer, reason, message } = refused;
    const text = `${byPeer ? "The peer refused this node" : "Refused a link"}: ${shorten(message)}`;
    if (this.isNews(text)) this.options.log[levelOf(reason)]({ peer: node && shorten(node), address, reason }, text);
    this.options.events.onRefused?.(refused, trust);
  }

  /** Refused nodes try again every second, and each refusal is logged once a minute. */
  private isNews(text: string): boolean {
    const nowMs = performance.now();
    if (nowMs - (this.refusals.get(text) ?? -Infinity) < REPEAT_MS) return false;
    for (const [old, atMs] of this.refusals) if (nowMs - atMs >= REPEAT_MS) this.refusals.delete(old);
    if (this.refusals.size >= REFUSALS) return false;
    this.refusals.set(text, nowMs);
    return true;
  }
}

function placeOf(address: string, node: NodeId | null): string {
  return node === null ? address : `${node}@${address}`;
}

function describe(connection: PeerConnection): Peer {
  const { node, role, address } = connection.peer;
  return { node, role, address };
}

function unreachable(node: NodeId): NemconError {
  return new NemconError("PARTICIPANT_UNREACHABLE", `No link to ${node} now.`, { retryAfterMs: 1_000 });
}
