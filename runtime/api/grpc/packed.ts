/**
 * What the client library and a coordinator say to each other on a SubmitStream: many submits, or many answers, in one
 * field of bytes. As protobuf messages they cost several times as much.
 *
 * A submit is an optional trace context (0, and 25 bytes with the text of `tracestate`), its tag, id, protocol,
 * timeout, age, key, when to answer, and each branch's participant and operations. `tracestate` is sent only to a
 * coordinator that announces `takes_tracestate` with its ids.
 *
 * An answer is the tag and a kind: 0 refused, with reason, message and retry time; 1 committed, with id, heuristic
 * flag, detail and results; 2 aborted, with id, reason, detail and participant; 3 forgotten; 4 unknown.
 */

import type { AbortReason } from "../../../protocols/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { FrameReader, FrameWriter, numbered, UnreadableBytes } from "../../base/packing/index.ts";
import { packTraceContext, unpackTraceContext, type TraceContext } from "../../base/telemetry/trace-context/index.ts";
import { limits, unpackResults, type OperationResult } from "../../base/values/index.ts";
import { aborted, unknown, type AnswerWhen, type SubmitRequest, type TransactionOutcome } from "../index.ts";

export interface TaggedSubmit {
  /** Chosen by the client, from 1; it comes back with the answer. */
  readonly tag: number;
  readonly request: SubmitRequest<Uint8Array>;
  /** The caller's trace context; absent: the client uses no OpenTelemetry. */
  readonly traceContext?: TraceContext | undefined;
}

export interface TaggedAnswer<Results = readonly OperationResult[]> {
  readonly tag: number;
  /** An error: the request was refused, and nothing was begun. */
  readonly answer: TransactionOutcome<Results> | NemconError;
}

const answerKinds = numbered<TransactionOutcome["kind"] | "refused">({
  refused: 0,
  committed: 1,
  aborted: 2,
  forgotten: 3,
  unknown: 4,
});

const moments = numbered<AnswerWhen | "default">({ default: 0, decided: 1, applied: 2 });

const NO_BYTES = new Uint8Array(0);
/** In place of a tag: the trace context of the submit that follows. */
const TRACE_CONTEXT = 0;

/** One writer for the whole process, since packing is synchronous. */
const out = new FrameWriter(64 * 1024);

export function packSubmits(submits: readonly TaggedSubmit[]): Buffer {
  out.clear();
  for (const { tag, request, traceContext } of submits) {
    const { transaction, protocol, timeoutMs, ageMs, key, answerWhen, branches } = request;
    if (traceContext !== undefined) out.varint(TRACE_CONTEXT).bytes(packTraceContext(traceContext));
    out
      .varint(tag)
      .id(transaction ?? "")
      .text(protocol)
      .varint(timeoutMs)
      .varint(ageMs)
      .text(key)
      .byte(moments.code[answerWhen ?? "default"])
      .varint(branches.length);
    for (const { participant, operations } of branches) out.nodeName(participant).bytes(operations);
  }
  return out.take();
}

/** Stops at the first submit past the limit. The operations are views into the bytes. @throws UnreadableBytes */
export function unpackSubmits(bytes: Uint8Array): TaggedSubmit[] {
  const from = new FrameReader(bytes);
  const submits: TaggedSubmit[] = [];
  while (!from.done && submits.length <= limits.submitsPerMessage) {
    const first = from.varint();
    const traceContext = first === TRACE_CONTEXT ? unpackTraceContext(from.bytes()) : undefined;
    const tag = first === TRACE_CONTEXT ? from.varint() : first;
    const transaction = from.id() || null;
    const [protocol, timeoutMs, ageMs, key] = [from.text(), from.varint(), from.varint(), from.text()];
    const moment = moments.name(from.byte());
    const answerWhen = moment === "default" ? undefined : moment;
    const branches = from.list(() => ({ participant: from.nodeName(), operations: from.bytes() }));
    submits.push({
      tag,
      request: { transaction, protocol, timeoutMs, ageMs, key, answerWhen, branches },
      traceContext,
    });
  }
  return submits;
}

export function packAnswers(answers: readonly TaggedAnswer<Uint8Array>[]): Buffer {
  out.clear();
  for (const { tag, answer } of answers) {
    out.varint(tag);
    if (answer instanceof NemconError) {
      out.byte(answerKinds.code.refused).text(answer.reason).text(answer.message);
      out.varint(answer.retryAfterMs ?? 0);
    } else {
      out.byte(answerKinds.code[answer.kind]).id(answer.transaction ?? "");
      writeOutcome(answer);
    }
  }
  return out.take();
}

function writeOutcome(outcome: TransactionOutcome<Uint8Array>): void {
  switch (outcome.kind) {
    case "committed": {
      const { results, heuristic, detail = "" } = outcome;
      out
        .flag(heuristic)
        .text(detail)
        .list(Object.keys(results), (participant) => {
          out.nodeName(participant).bytes(results[participant] ?? NO_BYTES);
        });
      return;
    }
    case "aborted":
      out
        .text(outcome.reason)
        .text(outcome.detail)
        .text(outcome.participant ?? "");
      return;
    case "unknown":
      out.text(outcome.detail);
      return;
    case "forgotten":
      return;
    default:
      outcome satisfies never;
  }
}

/** @throws UnreadableBytes */
export function unpackAnswers(bytes: Uint8Array): TaggedAnswer[] {
  const from = new FrameReader(bytes);
  const answers: TaggedAnswer[] = [];
  while (!from.done) answers.push({ tag: from.varint(), answer: readAnswer(from) });
  return answers;
}

function readAnswer(from: FrameReader): TaggedAnswer["answer"] {
  const kind = answerKinds.name(from.byte());
  if (kind === "refused") {
    const [reason, message, retryAfterMs] = [from.text(), from.text(), from.varint()];
    return NemconError.fromWire(reason, message, retryAfterMs === 0 ? {} : { retryAfterMs });
  }
  const transaction = from.id();
  switch (kind) {
    case "committed": {
      const [heuristic, detail] = [from.flag(), from.text()];
      const results: Record<string, readonly OperationResult[]> = {};
      for (let left = from.varint(); left > 0; left -= 1) results[from.nodeName()] = resultsIn(from.usualBytes());
      const committed = { kind, transaction, results, heuristic } as const;
      return detail === "" ? committed : { ...committed, detail };
    }
    case "aborted":
      // A later version of the coordinator may send reasons that this version does not list.
      return aborted(transaction, from.text() as AbortReason, from.text(), from.text() || null);
    case "forgotten":
      return { kind, transaction };
    case "unknown":
      return unknown(transaction, from.text());
    default:
      return kind satisfies never;
  }
}

/** Results that can't be read are left out: the transaction is committed all the same. */
function resultsIn(packed: Uint8Array): readonly OperationResult[] {
  try {
    return unpackResults(packed);
  } catch (thrown) {
    if (thrown instanceof UnreadableBytes) return [];
    throw thrown;
  }
}
