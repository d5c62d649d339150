/**
 * The messages that wait to be sent to one peer. While the connection accepts frames, they are sent directly. Otherwise
 * they wait in two queues with a size limit each. When the queue of messages that begin something is full, new ones are
 * dropped: no vote or decision depends on them, and the machines repeat them. Messages that finish transactions are
 * never dropped. When their queue is full, the connection ends, as if the peer were down.
 *
 * Behind a slow connection, messages that finish transactions overtake those that begin one.
 */

import type { MessageKind } from "../../../protocols/index.ts";
import type { Envelope } from "../../engine/index.ts";
import { encodeEnvelopes, encodeControl } from "./codec.ts";
import type { ControlMessage } from "./items.ts";

export interface SendQueueBounds {
  /** Handed to the connection but not sent yet. Above either limit, frames wait in the queues. */
  readonly inFlightBytes: number;
  readonly inFlightFrames: number;
  /** Limit for waiting messages that begin something: above it, new ones are dropped. */
  readonly queuedBytes: number;
  /** Limit for waiting messages that finish something: above it, the connection ends. */
  readonly urgentBytes: number;
}

export const defaultSendQueueBounds: SendQueueBounds = {
  inFlightBytes: 1024 * 1024,
  inFlightFrames: 256,
  queuedBytes: 16 * 1024 * 1024,
  urgentBytes: 32 * 1024 * 1024,
};

/** Whether a message may be dropped: no vote or decision depends on these, and senders repeat them or time out. */
const mayDrop: Readonly<Record<MessageKind, boolean>> = {
  work: true,
  worked: false,
  "work-failed": false,
  prepare: true,
  vote: false,
  decision: false,
  ack: false,
  applied: true,
  conflict: true,
  "lock-report": true,
  inquire: false,
  pending: false,
  "not-mine": false,
  "commit-one-phase": true,
  "resolve-one-phase": false,
  "one-phase-result": false,
  "paxos-prepare": true,
  "paxos-last-work": true,
  "begin-commit": false,
  "phase-1a": false,
  "phase-1b": false,
  "phase-2a": false,
  "phase-2b": false,
  nack: false,
  "outcome-request": false,
  close: false,
  forgotten: false,
  "convoy-notice": true,
  "convoy-noted": false,
  "convoy-promise": false,
  "decision-request": true,
  "decision-reply": true,
  forget: false,
  "last-work": true,
  precommit: false,
  preabort: false,
  "attempt-ack": false,
  refused: false,
  "state-request": false,
  "state-report": false,
};

export interface SendQueuePorts {
  /** Hands a frame to the connection. `taken` is called when the network has accepted it. */
  write(rows: Buffer, taken: () => void): void;
  /** Called when the queue of messages that finish transactions is full: the connection must end. */
  overflow(): void;
}

/** Frames in order, with their total size. */
class FrameQueue {
  private readonly frames: Buffer[] = [];
  bytes = 0;

  push(frame: Buffer): void {
    this.frames.push(frame);
    this.bytes += frame.length;
  }

  shift(): Buffer | undefined {
    const frame = this.frames.shift();
    this.bytes -= frame?.length ?? 0;
    return frame;
  }

  clear(): void {
    this.frames.length = 0;
    this.bytes = 0;
  }
}

export class SendQueue {
  private readonly ports: SendQueuePorts;
  private readonly bounds: SendQueueBounds;
  private readonly urgent = new FrameQueue();
  private readonly ordinary = new FrameQueue();
  private readonly gathered: Envelope[] = [];
  private inFlightBytes = 0;
  private inFlightFrames = 0;
  private closed = false;
  /** The number of messages dropped so far. */
  shed = 0;

  constructor(ports: SendQueuePorts, bounds: SendQueueBounds) {
    this.ports = ports;
    this.bounds = bounds;
  }

  /** Bytes that the network has not accepted yet. */
  get queuedBytes(): number {
    return this.inFlightBytes + this.urgent.bytes + this.ordinary.bytes;
  }

  /** Work is sent outside the engine's turns, call by call, so the work of one tick is gathered into one frame. */
  send(envelopes: readonly Envelope[]): void {
    const [first] = envelopes;
    if (envelopes.length === 1 && first?.body.kind === "work") {
      if (this.gathered.push(first) === 1) process.nextTick(() => this.sendGathered());
      return;
    }
    this.sendGathered();
    this.sendNow(envelopes);
  }

  private sendGathered(): void {
    if (this.gathered.length > 0) this.sendNow(this.gathered.splice(0));
  }

  private sendNow(envelopes: readonly Envelope[]): void {
    if (this.closed) return;
    if (this.flows) {
      for (const frame of encodeEnvelopes(envelopes)) this.write(frame);
      return;
    }
    const finishing = envelopes.filter(({ body }) => !mayDrop[body.kind]);
    const beginning = envelopes.filter(({ body }) => mayDrop[body.kind]);
    if (this.full) this.shed += beginning.length;
    else for (const frame of encodeEnvelopes(beginning)) this.ordinary.push(frame);
    for (const frame of encodeEnvelopes(finishing)) this.urgent.push(frame);
    if (this.urgent.bytes > this.bounds.urgentBytes) this.ports.overflow();
  }

  /** Returns false if the message was dropped. */
  sendControl(item: ControlMessage): boolean {
    this.sendGathered();
    if (this.closed) return false;
    if (this.flows) {
      this.write(encodeControl(item));
    } else if (this.full) {
      this.shed += 1;
      return false;
    } else {
      this.ordinary.push(encodeControl(item));
    }
    return true;
  }

  /** Drops all waiting messages and sends no more. */
  close(): void {
    this.closed = true;
    this.urgent.clear();
    this.ordinary.clear();
  }

  private get full(): boolean {
    return this.ordinary.bytes >= this.bounds.queuedBytes;
  }

  /** Whether a frame can be sent directly: the connection accepts more, and no earlier frame waits. */
  private get flows(): boolean {
    return this.hasRoom && this.urgent.bytes === 0 && this.ordinary.bytes === 0;
  }

  private get hasRoom(): boolean {
    return this.inFlightBytes < this.bounds.inFlightBytes && this.inFlightFrames < this.bounds.inFlightFrames;
  }

  private write(frame: Buffer): void {
    this.inFlightBytes += frame.length;
    this.inFlightFrames += 1;
    this.ports.write(frame, () => {
      this.inFlightBytes -= frame.length;
      this.inFlightFrames -= 1;
      this.pump();
    });
  }

  private pump(): void {
    while (!this.closed && this.hasRoom) {
      const frame = this.urgent.shift() ?? this.ordinary.shift();
      if (frame === undefined) return;
      this.write(frame);
    }
  }
}
