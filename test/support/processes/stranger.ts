/** A peer link spoken by hand, so that a test can say on it what no server of ours would. */

import type * as proto from "../../../proto/gen/index.ts";
import type { Envelope, JournalPosition } from "../../../runtime/engine/index.ts";
import { decodeFrame, encodeEnvelopes } from "../../../runtime/net/link/codec.ts";
import { connectLink, type LinkSocket } from "../../../runtime/net/link/index.ts";
import type { Security } from "../../../runtime/net/index.ts";

export class Stranger {
  readonly hello: proto.Hello;
  private readonly socket: Promise<LinkSocket>;
  private readonly received: Envelope[] = [];
  private greeted = false;
  private end: string | null = null;
  private wake: () => void = () => undefined;

  constructor(address: string, hello: Partial<proto.Hello> = {}, security?: Security) {
    this.socket = this.connect(address, security);
    this.hello = {
      cluster: "nemcon",
      node: "stranger",
      role: "participant",
      log: "00000000-0000-4000-8000-000000000000",
      starts: [{ incarnation: 1, boot: 1, sequence: 0 }],
      sequence: 0,
      versions: [5],
      software: "by hand",
      address: "",
      ...hello,
    };
  }

  private async connect(address: string, security: Security | undefined): Promise<LinkSocket> {
    const socket = await connectLink(address, { security });
    socket.admit();
    socket.listener = {
      onFrame: ({ rows }) => {
        this.received.push(...decodeFrame(rows).envelopes);
        this.wake();
      },
      onMessage: ({ hello, goodbye }) => {
        if (hello) this.greeted = true;
        if (goodbye) this.end = goodbye.reason;
        this.wake();
      },
      onLost: ({ message }) => {
        this.end ??= message;
        this.wake();
      },
    };
    return socket;
  }

  write(message: proto.LinkMessage): void {
    void this.socket.then((socket) => socket.write(message));
  }

  greet(): void {
    this.write({ hello: this.hello });
  }

  /** The whole handshake; gives the reason of a refusal, or null. */
  async link(): Promise<string | null> {
    this.greet();
    await this.until(() => this.greeted || this.end !== null);
    if (this.end === null) this.greet();
    return this.end;
  }

  /** A frame of any bytes. */
  frame(rows: Uint8Array, version = 5, heard: readonly JournalPosition[] = []): void {
    void this.socket.then((socket) => socket.writeFrame({ version, sequence: 0, latestBegin: 0, heard, rows }));
  }

  say(envelopes: readonly Envelope[], heard: readonly JournalPosition[] = []): void {
    for (const frame of encodeEnvelopes(envelopes)) this.frame(frame, 5, heard);
  }

  /** The next message of a kind. */
  async hear(kind: Envelope["body"]["kind"]): Promise<Envelope> {
    const found = (): number => this.received.findIndex(({ body }) => body.kind === kind);
    await this.until(() => found() >= 0 || this.end !== null);
    const [envelope] = this.received.splice(found(), 1);
    if (envelope === undefined || this.end !== null) throw new Error(`the link ended: ${this.end}`);
    return envelope;
  }

  /** Why the server ended the link. */
  async refused(): Promise<string> {
    await this.until(() => this.end !== null);
    return this.end ?? "";
  }

  close(): void {
    void this.socket.then((socket) => socket.end());
  }

  private async until(holds: () => boolean): Promise<void> {
    while (!holds()) await new Promise<void>((resolve) => (this.wake = resolve));
  }
}
