/** Simulated links between nodes. A message arrives in time, late, several times or never, as `rule` says. */

import type { MessageKind, NodeId, TransactionId } from "../../../protocols/index.ts";
import type {
  BranchesReport,
  BranchesRequest,
  Envelope,
  JournalPosition,
  Retirement,
} from "../../../runtime/engine/index.ts";
import type { Probe } from "./probe.ts";
import type { Timeline } from "./timeline.ts";

export interface SentWatermark {
  readonly below: TransactionId;
  readonly except: readonly TransactionId[];
}

export interface Sending {
  readonly from: NodeId;
  readonly to: NodeId;
  /** null: a message that belongs to no transaction, such as a watermark. */
  readonly envelope: Envelope | null;
}

/** Decides how a message travels: one delay in milliseconds for each copy that arrives; empty: it is lost. */
export type DeliveryRule = (sending: Sending) => readonly number[];

export interface Receiver {
  readonly isAlive: boolean;
  readonly incarnation: number;
  /** Runs a function now, or once the process is no longer paused. */
  inTime(run: () => void): void;
  receive(from: NodeId, envelopes: readonly Envelope[], heard: readonly JournalPosition[]): void;
  receiveWatermark(from: NodeId, watermark: SentWatermark, heard: readonly JournalPosition[]): void;
  receiveBranchesRequest(from: NodeId, request: BranchesRequest): void;
  receiveBranchesReport(from: NodeId, report: BranchesReport): void;
  receiveRetirement(from: NodeId, retirement: Retirement): void;
}

type Frame = readonly { readonly envelope: Envelope; readonly number: number }[];

export class FakeNetwork {
  /** May be replaced at any time. Messages that were sent before keep their delays. */
  rule: DeliveryRule;
  /** `from to`: messages in this direction are lost, and neither node notices. */
  readonly oneWay = new Set<string>();
  /** Called before each message leaves; null: nobody wants to know. */
  beforeSend: ((to: NodeId, message: MessageKind) => void) | null = null;
  /** Whether messages that are on their way are lost when their link is cut. */
  isLostInFlight: () => boolean = () => false;
  private readonly cut = new Set<string>();
  private number = 0;
  /** How often all messages on their way were lost at once. */
  private cuts = 0;
  private readonly timeline: Timeline;
  private readonly receivers: ReadonlyMap<NodeId, Receiver>;
  private readonly probes: readonly Probe[];

  constructor(
    timeline: Timeline,
    receivers: ReadonlyMap<NodeId, Receiver>,
    probes: readonly Probe[],
    latencyMs: number,
  ) {
    this.timeline = timeline;
    this.receivers = receivers;
    this.probes = probes;
    this.rule = () => [latencyMs];
  }

  isCut(a: NodeId, b: NodeId): boolean {
    return this.cut.size > 0 && this.cut.has(pair(a, b));
  }

  setCut(a: NodeId, b: NodeId, cut: boolean): void {
    if (cut) this.cut.add(pair(a, b));
    else this.cut.delete(pair(a, b));
  }

  /** @param heard positions of journals that the frame carries */
  send(
    from: NodeId,
    to: NodeId,
    envelopes: readonly Envelope[],
    heard: readonly JournalPosition[] = [],
    afterMs = 0,
  ): void {
    const arriving = new Map<number, { envelope: Envelope; number: number }[]>();
    for (const envelope of envelopes) {
      this.number += 1;
      const { number } = this;
      for (const probe of this.probes) probe.sent?.(from, to, envelope, number);
      this.beforeSend?.(to, envelope.body.kind);
      const delays = this.isSilent(from, to) ? [] : this.rule({ from, to, envelope });
      if (delays.length === 0) this.lose(from, to, envelope, number, "lost");
      for (const delayMs of delays) {
        const frame = arriving.get(delayMs);
        if (frame === undefined) arriving.set(delayMs, [{ envelope, number }]);
        else frame.push({ envelope, number });
      }
    }
    for (const [delayMs, frame] of arriving)
      this.timeline.after(
        afterMs + delayMs,
        this.unlessCut(() => this.arrive(from, to, frame, heard)),
      );
  }

  /** All messages on their way are lost, as in a power cut everywhere. */
  loseAll(): void {
    this.cuts += 1;
  }

  sendWatermark(from: NodeId, to: NodeId, watermark: SentWatermark, heard: readonly JournalPosition[] = []): void {
    this.sendControl(from, to, (receiver) => receiver.receiveWatermark(from, watermark, heard));
  }

  /** Sends a message that belongs to the current link. It is lost if either node restarts before it arrives. */
  sendControl(from: NodeId, to: NodeId, deliver: (receiver: Receiver) => void): void {
    if (this.isSilent(from, to)) return;
    const lives = (): string => [from, to].map((node) => this.receivers.get(node)?.incarnation).join(" ");
    const sent = lives();
    for (const delayMs of this.rule({ from, to, envelope: null }))
      this.timeline.after(delayMs, () => {
        const receiver = this.receivers.get(to);
        receiver?.inTime(() => {
          if (lives() === sent) deliver(receiver);
        });
      });
  }

  private unlessCut(arrive: () => void): () => void {
    const { cuts } = this;
    return () => {
      if (this.cuts === cuts) arrive();
    };
  }

  private isSilent(from: NodeId, to: NodeId): boolean {
    return this.isCut(from, to) || (this.oneWay.size > 0 && this.oneWay.has(`${from} ${to}`));
  }

  private arrive(from: NodeId, to: NodeId, frame: Frame, heard: readonly JournalPosition[]): void {
    this.receivers.get(to)?.inTime(() => this.taken(from, to, frame, heard));
  }

  private taken(from: NodeId, to: NodeId, frame: Frame, heard: readonly JournalPosition[]): void {
    const receiver = this.receivers.get(to);
    if (receiver?.isAlive !== true) {
      for (const { envelope, number } of frame) this.lose(from, to, envelope, number, `${to} is down`);
      return;
    }
    if (this.isCut(from, to) && this.isLostInFlight()) {
      for (const { envelope, number } of frame) this.lose(from, to, envelope, number, "the link was cut");
      return;
    }
    for (const { envelope, number } of frame)
      for (const probe of this.probes) probe.delivered?.(from, to, envelope, number);
    receiver.receive(
      from,
      frame.map(({ envelope }) => envelope),
      heard,
    );
  }

  private lose(from: NodeId, to: NodeId, envelope: Envelope, number: number, why: string): void {
    for (const probe of this.probes) probe.lost?.(from, to, envelope, number, why);
  }
}

export function pair(a: NodeId, b: NodeId): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`;
}
