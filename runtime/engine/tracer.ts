/**
 * Writes what an engine does as events of a trace (protocols/trace/event.ts). Each event has a Lamport timestamp, and each
 * message carries its sender's, so that traces of several processes can be merged. Without a tracer none of this code
 * runs.
 */

import type { LogRecord, Message, NodeId, ProtocolName, Step, TransactionId } from "../../protocols/index.ts";
import type { Fields, EventDetails, TraceEvent } from "../../protocols/trace/index.ts";
import type { Clock, Envelope, Journal, Network, Observer } from "./ports.ts";

export interface TracerOptions {
  readonly node: NodeId;
  readonly role: string;
  readonly host: string;
  readonly incarnation: number;
  /** The last row of the node's journal at its start. */
  readonly sequence: number;
  /** The last Lamport timestamp of the earlier incarnations: the clock continues from there. */
  readonly after: number;
  readonly clock: Pick<Clock, "calendarMs">;
  /** Stores one event before it returns, since a message must leave only after its event is stored. */
  readonly write: (event: TraceEvent) => void;
}

export class Tracer {
  private readonly options: TracerOptions;
  private lamport: number;
  private isOn = true;
  /** null: all. */
  private only: ReadonlySet<TransactionId> | null = null;

  constructor(options: TracerOptions) {
    this.options = options;
    this.lamport = options.after;
    this.event({ kind: "start", role: options.role, sequence: options.sequence });
  }

  /**
   * Chooses what is traced from now on.
   *
   * @param transactions only events of these; null: all events; empty: none
   * @param remark written first, unless there is nothing to trace
   */
  select(transactions: ReadonlySet<TransactionId> | null, remark: string): void {
    this.isOn = transactions?.size !== 0;
    this.only = transactions;
    if (this.isOn) this.event({ kind: "note", text: remark });
  }

  /** Wraps an observer, to write each step to the trace too. */
  observer(inner: Observer): Observer {
    return {
      ...inner,
      stepped: (id, protocol, step) => {
        inner.stepped?.(id, protocol, step);
        if (this.isOn) this.event(happeningOf(id, protocol, step));
      },
    };
  }

  /** Wraps a journal, to write to the trace when rows are durable. */
  journal(inner: Journal): Journal {
    const { later } = inner;
    later?.onDurable(() => this.event({ kind: "durable", sequence: later.durableSequence }));
    return {
      later,
      transact: (inside) => {
        const sequence = inner.transact(inside);
        if (later === undefined) this.event({ kind: "durable", sequence });
        return sequence;
      },
      append: (entries) => inner.append(entries),
      flush: () => {
        inner.flush();
        if (later === undefined) this.event({ kind: "durable", sequence: inner.size.nextSequence - 1 });
      },
      get size() {
        return inner.size;
      },
      sequenceForBytes: (bytes) => inner.sequenceForBytes(bytes),
      archive: inner.archive,
      get shortage() {
        return inner.shortage;
      },
    };
  }

  /** Wraps a network, to write each message that is sent to the trace and add the timestamp to it. */
  network<N extends Network>(inner: N): N {
    return {
      ...inner,
      send: (to: NodeId, envelopes: readonly Envelope[]) =>
        inner.send(to, this.isOn ? envelopes.map((each) => this.sent(to, each)) : envelopes),
    };
  }

  /** Writes received messages to the trace. To be called before the engine handles them. */
  received(from: NodeId, envelopes: readonly Envelope[]): void {
    if (!this.isOn) return;
    for (const { transaction, protocol, body, stamp } of envelopes) {
      this.lamport = Math.max(this.lamport, stamp ?? 0);
      this.event({ kind: "receive", transaction, protocol, from, sent: stamp ?? null, message: fieldsOf(body) });
    }
  }

  private sent(to: NodeId, envelope: Envelope): Envelope {
    const { transaction, protocol, body } = envelope;
    this.event({ kind: "send", transaction, protocol, to, message: fieldsOf(body) });
    return { ...envelope, stamp: this.lamport };
  }

  private isSelected(happening: EventDetails): boolean {
    if (this.only === null) return true;
    return "transaction" in happening ? this.only.has(happening.transaction) : happening.kind !== "durable";
  }

  private event(happening: EventDetails): void {
    if (!this.isOn || !this.isSelected(happening)) return;
    const { node, host, incarnation, clock, write } = this.options;
    this.lamport += 1;
    write({ lamport: this.lamport, node, host, incarnation, atMs: clock.calendarMs(), ...happening });
  }
}

function happeningOf(
  transaction: TransactionId,
  protocol: ProtocolName,
  { records, closed, sends, effects }: Step<unknown, LogRecord>,
): EventDetails {
  const resource: string[] = [];
  const answers: string[] = [];
  for (const effect of effects ?? []) {
    if (effect.kind === "resource") resource.push(effect.request.act);
    if (effect.kind === "reply") answers.push(effect.answer.outcome);
  }
  return {
    kind: "step",
    transaction,
    protocol,
    records: (records ?? []).map(({ record, force }) => ({
      kind: record.kind,
      forced: force,
      ...(record.kind === "decided" ? { decision: record.decision } : {}),
    })),
    outcome:
      closed === undefined
        ? null
        : { outcome: closed.outcome.outcome, reason: closed.outcome.reason, forced: closed.force },
    sends: (sends ?? []).map(({ body }) => body.kind),
    resource,
    answers,
  };
}

function fieldsOf(body: Message): Fields {
  return shortened(body) as Fields;
}

/** Replaces bytes by their length: they are of no use to a reader, and users' data must not be in a trace. */
function shortened(value: unknown): unknown {
  if (value instanceof Uint8Array) return { bytes: value.length };
  if (Array.isArray(value)) return value.map(shortened);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, shortened(each)]));
}
