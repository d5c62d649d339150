/**
 * Shows what a node does for a sampled transaction as spans of OpenTelemetry, each below the span of the node that asked
 * for it. They follow from the messages that come and go: the engine sends an answer when all that it relies on is
 * durable. Machines and engine know nothing of this, and without OpenTelemetry none of it runs.
 */

import {
  type AbortReason,
  type LogRecord,
  type Message,
  type MessageKind,
  type NodeId,
  type ProtocolName,
  type PublicState,
  type Step,
  type TransactionId,
} from "../../protocols/index.ts";
import type { Envelope, Network, Observer } from "../engine/index.ts";
import type { Attributes, Span, Spans } from "../base/telemetry/spans/index.ts";
import type { TraceContext } from "../base/telemetry/trace-context/index.ts";
import { withoutValues } from "./operator/index.ts";

export interface NodeSpansOptions {
  readonly node: NodeId;
  readonly role: string;
  /** When the last write to the journal began and ended, by the clock of `performance.now()`. */
  readonly lastWrite: { readonly beganMs: number; readonly endedMs: number };
  /** undefined: the transaction has no state here. */
  readonly stateOf: (transaction: TransactionId) => PublicState | undefined;
}

interface OpenSpan {
  readonly name: string;
  /** The node that asked for it. */
  readonly from: NodeId;
  readonly span: Span;
}

interface Followed {
  readonly protocol: ProtocolName;
  /** The span that the others of this transaction are below. */
  readonly parent: TraceContext;
  open: OpenSpan[];
  /** Whether a step since the last answer was written to the journal, and waits for the disk. */
  isWritten: boolean;
  /** The last span that an answer has ended. The same answer may go to several nodes. */
  answered: OpenSpan | null;
}

/** What messages ask for. The trace context travels with them. */
const asked: Partial<Record<MessageKind, string>> = {
  work: "work",
  prepare: "prepare",
  "last-work": "prepare",
  "paxos-prepare": "prepare",
  "paxos-last-work": "prepare",
  "commit-one-phase": "commit",
  precommit: "precommit",
  decision: "decision",
  "phase-2a": "accept",
};

/** The answers, with what they end. What has none ends with the transaction. */
const answers: Partial<Record<MessageKind, string>> = {
  worked: "work",
  "work-failed": "work",
  vote: "prepare",
  "phase-2a": "prepare",
  "one-phase-result": "commit",
  "attempt-ack": "precommit",
  ack: "decision",
  "phase-2b": "accept",
  nack: "accept",
};

/** A message that the engine does not take leaves an entry behind: with more than this many, the oldest is dropped. */
const MOST_FOLLOWED = 10_000;

export class NodeSpans {
  private readonly spans: Spans;
  private readonly options: NodeSpansOptions;
  private readonly followed = new Map<TransactionId, Followed>();

  constructor(spans: Spans, options: NodeSpansOptions) {
    this.spans = spans;
    this.options = options;
  }

  /** A coordinator begins a transaction, for a caller with this trace context. @returns whether it is recorded */
  begun(transaction: TransactionId, protocol: ProtocolName, traceContext: TraceContext | undefined): boolean {
    const span = this.start("transaction", "server", transaction, protocol, traceContext ?? null);
    if (!span.isRecorded || span.traceContext === undefined) return false;
    const open = [{ name: "transaction", from: "", span }];
    this.follow(transaction, { protocol, parent: span.traceContext, open, isWritten: false, answered: null });
    return true;
  }

  decided(
    transaction: TransactionId,
    {
      outcome,
      reason,
      detail = "",
    }: { readonly outcome: string; readonly reason?: AbortReason; readonly detail?: string },
  ): void {
    const followed = this.followed.get(transaction);
    if (followed === undefined) return;
    // The repeat of a key is no failure.
    const hasFailed = reason !== undefined && reason !== "KEY_USED";
    if (hasFailed) for (const { span } of followed.open) span.aborted(reason, withoutValues(detail));
    this.end(followed, () => true, { "nemcon.outcome": outcome, ...(reason && { "nemcon.reason": reason }) });
    this.followed.delete(transaction);
  }

  /** To be called before the engine handles the messages. */
  received(from: NodeId, envelopes: readonly Envelope[]): void {
    for (const envelope of envelopes)
      if (envelope.traceContext !== undefined || this.followed.size > 0) this.receivedOne(from, envelope);
  }

  observer(inner: Observer): Observer {
    return {
      ...inner,
      stepped: (transaction, protocol, step) => {
        inner.stepped?.(transaction, protocol, step);
        const followed = this.followed.get(transaction);
        if (followed !== undefined && isForced(step)) followed.isWritten = true;
      },
      changed: (transactions) => {
        inner.changed?.(transactions);
        if (this.followed.size > 0) for (const transaction of transactions) this.changed(transaction);
      },
    };
  }

  network<N extends Network>(inner: N): N {
    return {
      ...inner,
      send: (to: NodeId, envelopes: readonly Envelope[]) =>
        inner.send(to, this.followed.size === 0 ? envelopes : envelopes.map((envelope) => this.sent(envelope))),
    };
  }

  private receivedOne(from: NodeId, { transaction, protocol, body, traceContext }: Envelope): void {
    const name = asked[body.kind];
    if (name === undefined) return;
    let followed = this.followed.get(transaction);
    if (followed === undefined) {
      if (traceContext === undefined) return;
      followed = { protocol, parent: traceContext, open: [], isWritten: false, answered: null };
      this.follow(transaction, followed);
    }
    if (body.kind === "decision") this.end(followed, (open) => open.name === "in doubt");
    // The same message again.
    if (followed.open.some((open) => open.name === name && open.from === from)) return;
    const shown = body.kind === "decision" ? body.decision : name;
    const span = this.start(shown, "server", transaction, protocol, traceContext ?? followed.parent);
    followed.open.push({ name, from, span });
  }

  private sent(envelope: Envelope): Envelope {
    const { transaction, body } = envelope;
    const followed = this.followed.get(transaction);
    if (followed === undefined) return envelope;
    const answered = answers[body.kind];
    const isAsked = asked[body.kind] !== undefined;
    if (answered !== undefined) {
      followed.answered = followed.open.find(({ name }) => name === answered) ?? followed.answered;
      this.end(followed, ({ name }) => name === answered, voteIn(body));
    }
    if (!isAsked) return envelope;
    // Acceptors store a vote below the span in which the participant has made it.
    const above = followed.answered?.name === answered ? followed.answered?.span.traceContext : undefined;
    return { ...envelope, traceContext: above ?? followed.parent };
  }

  /** The transaction has another state here, which is durable. */
  private changed(transaction: TransactionId): void {
    const followed = this.followed.get(transaction);
    if (followed === undefined) return;
    const state = this.options.stateOf(transaction);
    if (state === undefined) {
      this.end(followed, () => true);
      this.followed.delete(transaction);
    } else if (state !== "in-doubt") {
      // It may have learned the decision in another way than by a coordinator's message.
      this.end(followed, ({ name }) => name === "in doubt");
    } else if (!followed.open.some(({ name }) => name === "in doubt")) {
      const span = this.start("in doubt", "internal", transaction, followed.protocol, followed.parent);
      followed.open.push({ name: "in doubt", from: "", span });
    }
  }

  private end(followed: Followed, isOver: (open: OpenSpan) => boolean, attributes: Attributes = {}): void {
    const over = followed.open.filter(isOver);
    if (over.length === 0) return;
    followed.open = followed.open.filter((open) => !over.includes(open));
    for (const { name, span } of over) {
      span.note(attributes);
      if (followed.isWritten && name !== "in doubt") this.showWrite(span);
      span.end();
    }
    followed.isWritten = false;
  }

  private showWrite(above: Span): void {
    const { beganMs, endedMs } = this.options.lastWrite;
    const parent = above.traceContext ?? null;
    this.spans.start("forced write", { kind: "internal", parent, sinceMs: beganMs }).end(endedMs);
  }

  private start(
    name: string,
    kind: "server" | "internal",
    transaction: TransactionId,
    protocol: ProtocolName,
    parent: TraceContext | null,
  ): Span {
    const { node, role } = this.options;
    const attributes = {
      "nemcon.transaction": transaction,
      "nemcon.protocol": protocol,
      "nemcon.node": node,
      "nemcon.role": role,
    };
    return this.spans.start(`${name} ${node}`, { kind, parent, attributes });
  }

  private follow(transaction: TransactionId, followed: Followed): void {
    if (this.followed.size >= MOST_FOLLOWED)
      for (const [oldest, { open }] of this.followed) {
        for (const { span } of open) span.end();
        this.followed.delete(oldest);
        break;
      }
    this.followed.set(transaction, followed);
  }
}

/** Whether the step waits for a write. */
function isForced({ records, closed, effects }: Step<unknown, LogRecord>): boolean {
  const isApplied = effects?.some((effect) => effect.kind === "resource" && effect.request.act === "commit") ?? false;
  return isApplied || closed?.force === true || (records?.some(({ force }) => force) ?? false);
}

function voteIn(body: Message): Attributes {
  if (body.kind === "vote") return { "nemcon.vote": body.vote };
  const [proposal] = body.kind === "phase-2a" ? body.proposals : [];
  return proposal === undefined ? {} : { "nemcon.vote": proposal.value };
}
