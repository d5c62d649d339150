/** The connecting end of a link: connects to one address, again and again, as long as the node runs. */

import type * as proto from "../../../proto/gen/index.ts";
import type { NodeId } from "../../../protocols/index.ts";
import { isReason } from "../../base/errors/index.ts";
import { connectLink } from "./connect.ts";
import {
  helloOf,
  checkHello,
  levelOf,
  mayBeNode,
  refusal,
  trustOf,
  type PeerIdentity,
  type HandshakeRefusal,
  type Trust,
} from "./handshake.ts";
import type { LinkHost } from "./host.ts";
import type { Frame } from "./packet.ts";
import type { PeerConnection, Wire } from "./connection.ts";
import type { LinkSocket } from "./socket.ts";
import { backoffMs } from "../../base/timers/index.ts";

export class Dialer {
  private readonly host: LinkHost;
  private readonly address: string;
  private expected: NodeId | null;
  private failures = 0;
  private timer: NodeJS.Timeout | null = null;
  private attempt: Attempt | null = null;
  private closed = false;
  /** The last error, so that a repeated one is logged only once. */
  private lastTrouble = "";

  /** @param expected the node that is looked for at the address; null: any node */
  constructor(host: LinkHost, address: string, expected: NodeId | null) {
    this.host = host;
    this.address = address;
    this.expected = expected;
    this.begin();
  }

  /** The node that it has a link to; null: none. */
  get peer(): NodeId | null {
    return this.attempt?.peer ?? null;
  }

  get isNamed(): boolean {
    return this.expected !== null;
  }

  /** Keeps the current link, and looks for this node whenever it connects again. */
  expect(node: NodeId): void {
    this.expected = node;
  }

  close(why: HandshakeRefusal): void {
    this.closed = true;
    if (this.timer !== null) clearTimeout(this.timer);
    this.attempt?.abandon(why);
  }

  private begin(): void {
    this.timer = null;
    this.attempt = new Attempt(this.host, this.address, this.expected, (lived, why) => this.ended(lived, why));
  }

  private ended(livedMs: number, why: HandshakeRefusal): void {
    this.attempt = null;
    if (this.closed) return;
    const { backoff, random } = this.host.tuning;
    // Only a connection that lasted resets the back-off: a peer that ends each link at once counts as down.
    this.failures = livedMs >= backoff.capMs ? 1 : this.failures + 1;
    const delayMs = backoffMs(backoff, this.failures, random());
    if (livedMs > 0 || why.message !== this.lastTrouble) {
      const to = this.expected === null ? "" : ` to ${this.expected}`;
      this.host.options.log[levelOf(why.reason)](
        { address: this.address, reason: why.reason },
        `No link${to}: ${why.message}`,
      );
    }
    this.lastTrouble = why.message;
    this.timer = setTimeout(() => this.begin(), delayMs);
  }
}

/** In messages of OpenSSL and Node.js. */
const TLS_TROUBLE = /certificate|altnames|tls alert/i;

const ALL_ADDRESSES = /^(0\.0\.0\.0|\[::\]):/;
const NO_NODE =
  "does not answer like a server of nemcon. Check the address; a proxy between servers has to pass TCP on as it is (docs/operate/deployment.md).";

type State =
  | { readonly at: "hello" }
  | { readonly at: "open"; readonly connection: PeerConnection; readonly openedMs: number }
  | { readonly at: "over" };

/** One connection, from its start to its end. */
class Attempt {
  private readonly host: LinkHost;
  private readonly address: string;
  private readonly expected: NodeId | null;
  private readonly onEnd: (livedMs: number, why: HandshakeRefusal) => void;
  private readonly connecting = new AbortController();
  /** null: there is no connection yet. */
  private link: LinkSocket | null = null;
  private readonly timer: NodeJS.Timeout;
  private state: State = { at: "hello" };

  constructor(
    host: LinkHost,
    address: string,
    expected: NodeId | null,
    onEnd: (livedMs: number, why: HandshakeRefusal) => void,
  ) {
    this.host = host;
    this.address = address;
    this.expected = expected;
    this.onEnd = onEnd;
    const { tuning } = host;
    this.timer = setTimeout(() => {
      this.abandon(refusal("LINK_BROKEN", `No handshake with ${address} within ${tuning.handshakeMs} ms.`));
    }, tuning.handshakeMs);
    void this.connect();
  }

  get peer(): NodeId | null {
    return this.state.at === "open" ? this.state.connection.peer.node : null;
  }

  private async connect(): Promise<void> {
    const { options, tuning } = this.host;
    const { keepalive, proxy } = tuning;
    const { signal } = this.connecting;
    const how = { node: this.expected, security: options.security, keepalive, proxy, signal };
    const link = await connectLink(this.address, how).catch((thrown: unknown) => {
      // The error for a name with several addresses has only a code.
      const { message, code = "" } = thrown as NodeJS.ErrnoException;
      this.failed(refusal("PEER_UNREACHABLE", message.trim() || code));
      return null;
    });
    if (link === null || signal.aborted) return link?.end();
    this.link = link;
    link.listener = {
      onFrame: (frame) => this.onFrame(frame),
      onMessage: (message) => this.onMessage(message),
      onLost: (why) => this.failed(why),
    };
    link.write({ hello: helloOf(options.identity) });
  }

  /** Ends the connection from this side. */
  abandon(why: HandshakeRefusal): void {
    if (this.state.at === "open") this.state.connection.end(why);
    else this.over(why);
  }

  private readonly wire: Wire = {
    write: (frame, taken) => this.link?.writeFrame(frame, taken),
    end: (why) => {
      // Callers are told this reason. Others would only be logged as refusals.
      if (why.reason === "JOURNAL_UNAVAILABLE") this.link?.end(why);
      this.over(why);
    },
  };

  private onFrame(frame: Frame): void {
    if (this.state.at === "open") this.state.connection.receive(frame);
    else this.abandon(refusal("LINK_BROKEN", `Not expected now from ${this.address}: a frame.`));
  }

  private onMessage({ hello, goodbye, kind }: proto.LinkMessage__Output): void {
    if (hello && this.state.at === "hello") this.onHello(hello);
    else if (goodbye) this.onGoodbye(goodbye);
    else if (this.state.at !== "over") {
      this.abandon(refusal("LINK_BROKEN", `Not expected now from ${this.address}: ${kind ?? "an empty message"}.`));
    }
  }

  private onHello(hello: NonNullable<proto.LinkMessage__Output["hello"]>): void {
    const { identity, accepts, dials = accepts } = this.host.options;
    const judged = checkHello(identity, dials, hello, this.link?.certificate);
    if (!judged.ok) return this.refuse(judged, hello.node || null);
    const { peer, version } = judged;
    if (this.expected !== null && this.expected !== peer.node) {
      const message = `${this.expected} was expected at ${this.address}, and ${peer.role} ${peer.node} serves there.`;
      return this.refuse(refusal("WRONG_NODE", message), peer.node);
    }
    if (this.expected === null && this.host.hasNamedLink(peer)) return this.host.stopDialing(this.address);
    const admitted = this.host.admit(peer, this.trustOf(peer));
    if (!admitted.ok) return this.refuse(admitted, peer.node);
    clearTimeout(this.timer);
    // In this order, since the server takes no ping before this hello.
    this.link?.write({ hello: helloOf(identity) });
    this.link?.admit();
    // Nobody else can reach a peer at "all addresses", and an operator's command asks it at the address that this node tells.
    this.opened(ALL_ADDRESSES.test(peer.address) ? { ...peer, address: this.address } : peer, version);
  }

  private opened(peer: PeerIdentity, version: number): void {
    const connection = this.host.open(this.wire, peer, version, this.trustOf(peer));
    // A callback in `open` may have ended the connection already.
    if (!connection.over) this.state = { at: "open", connection, openedMs: performance.now() };
  }

  private refuse(why: HandshakeRefusal, node: string | null): void {
    const { reason, message } = why;
    this.host.refused({ node, address: this.address, byPeer: false, isDialed: true, reason, message });
    this.link?.end(why);
    this.over(why);
  }

  /** Handles an error of the network or of TLS, or bytes that are no packet. */
  private failed({ reason, message }: HandshakeRefusal): void {
    if (this.state.at === "over") return;
    if (reason === "VERSION_MISMATCH") return this.refuse(refusal(reason, `${this.address} ${message}`), this.expected);
    if (this.state.at === "hello" && reason === "LINK_BROKEN")
      return this.over(refusal(reason, `${this.address} ${NO_NODE} (${message})`));
    if (!TLS_TROUBLE.test(message)) return this.over(refusal(reason, `${this.address}: ${message}`));
    const why = refusal("CERTIFICATE_REFUSED", `The certificate of ${this.address} is not accepted (${message}).`);
    this.over(why);
    this.host.refused({ node: this.expected, address: this.address, byPeer: false, isDialed: true, ...why });
  }

  private onGoodbye({ reason, message }: { readonly reason: string; readonly message: string }): void {
    const peer = this.state.at === "open" ? this.state.connection.peer : null;
    const node = peer?.node ?? this.expected;
    const certificate = this.link?.certificate;
    // A refusal can stop this node, so it counts only from the node that was dialled.
    if (this.state.at === "hello" && node !== null && certificate !== undefined && !mayBeNode(certificate, node)) {
      const other = `${node} was expected at ${this.address}, and the server there has another node's certificate.`;
      return this.refuse(refusal("WRONG_NODE", `${other} It says: ${message}`), null);
    }
    this.over(refusal(isReason(reason) ? reason : "LINK_BROKEN", `${this.address}: ${message}`));
    this.host.refused(
      { node, address: this.address, byPeer: true, isDialed: true, reason, message },
      this.trustOf(peer),
    );
  }

  /** A participant's address is what it has said itself. @param peer null: its role is not known yet */
  private trustOf(peer: PeerIdentity | null): Trust {
    const { accepts, dials = accepts } = this.host.options;
    const mayBeParticipant =
      peer === null ? this.expected !== null && dials.includes("participant") : peer.role === "participant";
    return trustOf(this.link?.certificate, !mayBeParticipant);
  }

  private over(why: HandshakeRefusal): void {
    const was = this.state;
    if (was.at === "over") return;
    this.state = { at: "over" };
    clearTimeout(this.timer);
    if (was.at === "open") was.connection.lost(why);
    this.connecting.abort();
    this.link?.end();
    this.onEnd(was.at === "open" ? performance.now() - was.openedMs : 0, why);
  }
}
