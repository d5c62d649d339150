/** The connection under a link, at either end: packets on a TCP or TLS socket, and pings that find a dead peer. */

import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import type * as proto from "../../../proto/gen/index.ts";
import { isHttp2, ONLY_GRPC } from "./http2-peer.ts";
import { refusal, type HandshakeRefusal } from "./handshake.ts";
import { InProcessEnd } from "./in-process.ts";
import { linkMessageBytes } from "../grpc/index.ts";
import type { Keepalive, PeerCertificate } from "../index.ts";
import { framePacket, LENGTH_BYTES, MESSAGE_BYTES, messagePacket, readPacket, type Frame } from "./packet.ts";

/** The first bytes that a dialer sends. No HTTP request begins with them. */
export const LINK_PREFACE = "\0LNK";

/** How long the peer may take to read the last messages and close its side, in milliseconds. */
const LINGER_MS = 1_000;

export interface LinkListener {
  onFrame(frame: Frame): void;
  onMessage(message: proto.LinkMessage__Output): void;
  /** The connection was lost (PEER_UNREACHABLE), or the peer sent no packet (LINK_BROKEN, VERSION_MISMATCH). */
  onLost(why: HandshakeRefusal): void;
}

export class LinkSocket {
  /** To be set in the turn that creates this object. Nothing is called after `onLost`, or after `end`. */
  listener: LinkListener | null = null;
  readonly closed: Promise<void>;
  private readonly socket: Duplex;
  private readonly keepalive: Keepalive;
  private isAdmitted = false;
  /** The length of the packet that comes next; null: a length comes next. */
  private length: number | null = null;
  /** The length or packet of which only the first bytes have arrived. */
  private partial: { readonly bytes: Buffer; filled: number } | null = null;
  private heardMs = performance.now();
  private timer: NodeJS.Timeout | undefined;
  private isOver = false;
  private hasRead = false;

  /** @param socket a connection after its preface */
  constructor(socket: Duplex, keepalive: Keepalive) {
    this.socket = socket;
    this.keepalive = keepalive;
    this.closed = new Promise((resolve) => socket.once("close", () => resolve()));
    socket.on("data", (chunk: Buffer) => this.read(chunk));
    socket.on("error", ({ message }) => this.lose(`The connection was lost (${message.trim()}).`));
    socket.on("end", () => this.lose("The peer ended the link."));
    socket.on("close", () => {
      this.lose("The connection was lost.");
      clearTimeout(this.timer);
    });
  }

  /** The peer's certificate; empty: the peer has shown none; undefined: the connection has no TLS. */
  get certificate(): PeerCertificate | undefined {
    if (this.socket instanceof InProcessEnd) return this.socket.certificate;
    // Node gives null for a connection that is closed.
    return this.socket instanceof TLSSocket ? (this.socket.getPeerCertificate() ?? {}) : undefined;
  }

  /** To be called after the handshake, which has a time limit of its own: takes large packets, and starts the pings. */
  admit(): void {
    this.isAdmitted = true;
    this.watch();
  }

  /** @param taken called when the system has accepted the bytes */
  writeFrame(frame: Frame, taken?: () => void): void {
    if (!this.isOver) this.socket.write(framePacket(frame), taken);
  }

  write(message: proto.LinkMessage): void {
    if (!this.isOver) this.socket.write(messagePacket(message));
  }

  /** Closes the connection after what was written. @param why what the peer is told; default: nothing */
  end(why?: Pick<HandshakeRefusal, "reason" | "message">): void {
    if (this.isOver) return;
    if (why !== undefined) this.write({ goodbye: { reason: why.reason, message: why.message } });
    this.isOver = true;
    clearTimeout(this.timer);
    // Closing at once with unread bytes would reset the connection, and the peer might not get the reason.
    this.socket.end();
    this.timer = setTimeout(() => this.socket.destroy(), LINGER_MS).unref();
  }

  /** Ends the connection, and tells both the peer and the listener why. */
  fail(why: HandshakeRefusal): void {
    if (this.isOver) return;
    this.end(why);
    this.listener?.onLost(why);
  }

  private lose(message: string): void {
    if (this.isOver) return;
    this.isOver = true;
    this.socket.destroy();
    this.listener?.onLost(refusal("PEER_UNREACHABLE", message));
  }

  private read(chunk: Buffer): void {
    this.heardMs = performance.now();
    if (!this.hasRead && isHttp2(chunk)) this.fail(refusal("VERSION_MISMATCH", ONLY_GRPC));
    this.hasRead = true;
    for (let at = 0; at < chunk.length && !this.isOver;) {
      if (this.length === null && this.partial === null && at + LENGTH_BYTES <= chunk.length) {
        this.expect(chunk.readUInt32BE(at));
        at += LENGTH_BYTES;
        continue;
      }
      const wanted = this.length ?? LENGTH_BYTES;
      if (this.partial === null && at + wanted <= chunk.length) {
        this.take(chunk.subarray(at, at + wanted));
        at += wanted;
        continue;
      }
      const partial = (this.partial ??= { bytes: Buffer.allocUnsafe(wanted), filled: 0 });
      const copied = chunk.copy(partial.bytes, partial.filled, at);
      at += copied;
      partial.filled += copied;
      if (partial.filled < wanted) return;
      this.partial = null;
      this.take(partial.bytes);
    }
  }

  private expect(length: number): void {
    const limitBytes = this.isAdmitted ? linkMessageBytes : MESSAGE_BYTES;
    if (length > 0 && length <= limitBytes) this.length = length;
    else this.fail(refusal("LINK_BROKEN", `A packet on this link has 1 to ${limitBytes} bytes, not ${length}.`));
  }

  /** Handles a whole length, or a whole packet. */
  private take(bytes: Buffer): void {
    if (this.length === null) return this.expect(bytes.readUInt32BE());
    this.length = null;
    const packet = readPacket(bytes);
    if (packet === null) this.fail(refusal("LINK_BROKEN", "A packet on the link can't be read."));
    else if ("rows" in packet) this.listener?.onFrame(packet);
    // A stranger's ping is a message out of order. To answer a flood of them would keep this process from all else.
    else if (!this.isAdmitted) this.listener?.onMessage(packet);
    else if (packet.kind === "ping") {
      // Bytes that wait to be sent are an answer, too. So a peer that pings and never reads fills no memory.
      if (this.socket.writableLength === 0) this.write({ pong: true });
    } else if (packet.kind !== "pong") this.listener?.onMessage(packet);
  }

  /** Pings a peer that has been silent, and gives the connection up if the peer stays silent. */
  private watch(): void {
    if (this.isOver) return;
    const { heardMs } = this;
    const { timeMs, timeoutMs } = this.keepalive;
    const leftMs = heardMs + timeMs - performance.now();
    if (leftMs > 0) {
      this.timer = setTimeout(() => this.watch(), Math.ceil(leftMs));
      return;
    }
    this.write({ ping: true });
    const judge = (): void => {
      if (this.heardMs > heardMs) this.watch();
      else this.lose(`No answer to a ping within ${timeoutMs} ms.`);
    };
    // What has arrived is read first: this process may be the one that was held up.
    this.timer = setTimeout(() => setImmediate(judge), timeoutMs);
  }
}
