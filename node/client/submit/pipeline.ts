/**
 * Sends all submits of a client to one coordinator over one stream. Each submit gets an id before it is sent. After a
 * lost connection it is sent again with the same id: the coordinator never collects votes twice, and returns the
 * outcome.
 */

import { NemconError, reasons } from "../../../runtime/base/errors/index.ts";
import { limits } from "../../../runtime/base/values/index.ts";
import { timeForServer, type TaggedAnswer } from "../../../runtime/api/grpc/index.ts";
import type { KnownOutcome } from "../../../runtime/api/index.ts";
import { SequenceMap } from "../../../runtime/base/packing/index.ts";
import { pauseMs } from "../../../runtime/base/timers/index.ts";
import type { Deadline } from "../deadline.ts";
import { closedError, type Endpoint } from "../connection/endpoint.ts";
import { textOf } from "./ids.ts";
import { SubmitStream } from "./stream.ts";
import { Submission, type SubmissionResult, type SubmissionEvents } from "./submission.ts";
import type { Time } from "../time.ts";
import type { Work } from "./work.ts";

export interface PipelineOptions {
  /** The most submits that wait for an answer. */
  readonly inFlight: number;
  readonly time: Time;
  /** Asks the coordinator to abort a sent transaction whose caller has left. */
  cancel(transaction: string): void;
  /** Asks other coordinators for an outcome, since the transaction's own can't be reached. null: none knows it. */
  askOthers(transaction: string, deadline: Deadline): Promise<KnownOutcome | null>;
}

/** How long a stream may be idle, in milliseconds: the coordinator can't close its unused ids while it is open. */
const IDLE_MS = 2_000;

export class Pipeline {
  private readonly endpoint: Endpoint;
  private readonly options: PipelineOptions;
  private readonly events: SubmissionEvents;
  private waiting: Submission[] = [];
  /** Index of the first submission in `waiting` that was not sent. */
  private head = 0;
  /** Submissions that were sent before, and are to be sent again with their ids. */
  private again: Submission[] = [];
  private readonly sent = new SequenceMap<number, Submission>();
  /** Submissions without an answer that their callers still wait for, by tag. */
  private readonly open = new SequenceMap<number, Submission>();
  private stream: SubmitStream | null = null;
  private opening = false;
  private failures = 0;
  private nextTag = 1;
  private lastUseMs = 0;
  private idleTimer: { cancel(): void } | null = null;
  private readonly timers = new Set<{ cancel(): void }>();
  private closed = false;

  constructor(endpoint: Endpoint, options: PipelineOptions) {
    this.endpoint = endpoint;
    this.options = options;
    this.events = {
      passed: () => this.pump(),
      cancelled: (transaction) => options.cancel(transaction),
      settled: (submission) => {
        this.open.delete(submission.tag);
        this.sent.delete(submission.tag);
        if (this.open.size === 0) this.lastUseMs = options.time.nowMs();
      },
    };
  }

  /**
   * Submits once, without a retry.
   *
   * @param sinceMs when the same work was first submitted, on the client's clock; 0: now
   * @throws the signal's reason if it aborts before anything was sent
   */
  run(work: Work, deadline: Deadline, sinceMs = 0): Promise<SubmissionResult> {
    if (this.closed) return Promise.resolve({ kind: "refused", error: closedError() });
    if (work.sizeBytes > limits.messageBytes) return Promise.resolve({ kind: "refused", error: tooLarge(work) });
    const tag = this.nextTag;
    this.nextTag = (tag + 1) >>> 0 || 1;
    return new Promise((resolve, reject) => {
      const submission = new Submission({ tag, work, deadline, sinceMs }, this.events, { resolve, reject });
      this.open.set(tag, submission);
      this.waiting.push(submission);
      this.pump();
    });
  }

  /** Ends all submissions at once: those with an id as `unknown`, the others as refused. */
  close(why = "the client was closed"): void {
    this.closed = true;
    this.idleTimer?.cancel();
    for (const timer of this.timers) timer.cancel();
    for (const submission of this.open.values()) {
      if (submission.id === null) submission.settle({ kind: "refused", error: closedError() });
      else submission.settle(submission.unknown(why));
    }
  }

  private pump(): void {
    const { stream } = this;
    if (stream === null) {
      if (this.hasWork()) this.openStream();
      return;
    }
    while (stream.canWrite && this.sent.size < this.options.inFlight) {
      const submission = this.next();
      if (submission === null) break;
      if (submission.id === null) {
        const supplied = stream.ids.take();
        if (supplied === null) return;
        submission.reusableId = supplied;
        submission.id = textOf(supplied, submission.work.protocol);
      }
      if (submission.begun) this.again.shift();
      else this.head += 1;
      this.sent.set(submission.tag, submission);
      const { protocol, branches, sizeBytes, key, answerWhen, timeoutMs: votesMs } = submission.work;
      const timeoutMs = votesMs ?? timeForServer(submission.deadline.leftMs);
      const { tag, id: transaction, ageMs } = submission;
      const request = { transaction, protocol, timeoutMs, ageMs, key, answerWhen, branches };
      stream.send({ tag, request, traceContext: submission.deadline.traceContext }, sizeBytes);
    }
  }

  /** The next submission to send. It stays in its queue. */
  private next(): Submission | null {
    while (this.again[0]?.isSettled === true) this.again.shift();
    if (this.again[0] !== undefined) return this.again[0];
    let submission = this.waiting[this.head];
    while (submission !== undefined && (submission.isSettled || this.isTooLate(submission))) {
      this.head += 1;
      submission = this.waiting[this.head];
    }
    if (submission !== undefined && this.head < COMPACT_AT) return submission;
    if (this.head > 0) {
      this.waiting = this.waiting.slice(this.head);
      this.head = 0;
    }
    return submission ?? null;
  }

  /** Refuses a submission that has waited too long: sending it would delay others that still have time. */
  private isTooLate(submission: Submission): boolean {
    if (submission.deadline.leftMs >= submission.leastMs) return false;
    const waitedMs = Math.round(submission.waitedMs);
    const message = `Too many submits are in flight to ${this.endpoint.address}: this submit waited for ${waitedMs} ms and was not sent.`;
    submission.settle({ kind: "refused", error: new NemconError("OVERLOADED", message, { retryAfterMs: waitedMs }) });
    return true;
  }

  private hasWork(): boolean {
    return this.next() !== null;
  }

  private openStream(): void {
    if (this.opening || this.closed) return;
    this.opening = true;
    if (this.failures === 0) void this.dial();
    else this.after(pauseMs(this.failures, null, this.options.time.random()), () => void this.dial());
  }

  private async dial(): Promise<void> {
    try {
      const connected = await this.endpoint.connected();
      this.opening = false;
      if (this.closed) return;
      const stream: SubmitStream = new SubmitStream(connected, {
        onRoom: () => {
          this.failures = 0;
          this.pump();
        },
        onAnswer: (answer) => this.onAnswer(stream, answer),
        onAnswered: () => this.pump(),
        onOver: (error) => this.onOver(stream, NemconError.is(error) ? error : this.endpoint.errorOf(error)),
        soon: (run) => this.options.time.soon(run),
      });
      this.stream = stream;
      this.watchIdle();
    } catch (thrown) {
      this.opening = false;
      this.refuseWaiting(NemconError.from(thrown));
    }
  }

  private onAnswer(stream: SubmitStream, { tag, answer }: TaggedAnswer): void {
    const submission = this.sent.get(tag);
    if (submission === undefined) return;
    this.sent.delete(tag);
    if (answer instanceof NemconError) this.onRefused(stream, submission, answer);
    else if (answer.kind === "unknown") this.askLater(submission, null);
    else submission.settle({ kind: "outcome", outcome: answer });
  }

  /** A refusal proves that nothing was begun only if the submission was sent once, on a stream that is still open. */
  private onRefused(stream: SubmitStream, submission: Submission, error: NemconError): void {
    if (!submission.begun) {
      if (submission.reusableId !== null) stream.ids.giveBack(submission.reusableId);
      submission.settle({ kind: "refused", error });
    } else if (error.retryable) this.askLater(submission, error.retryAfterMs);
    else submission.settle(submission.unknown(error.message));
  }

  private onOver(stream: SubmitStream, error: NemconError): void {
    if (this.stream !== stream) return;
    this.stream = null;
    const { greeted } = stream;
    const lost = [...this.sent.values()];
    this.sent.clear();
    for (const submission of lost) submission.begun = true;
    // In the order in which they were sent. Most of them are answered at once.
    this.again.push(...lost);
    if (greeted || this.closed) this.pump();
    else this.failed(error);
  }

  /** The connection is there, and no stream: the next try comes later. */
  private failed(error: NemconError): void {
    this.failures += 1;
    this.refuseWaiting(error);
  }

  /**
   * There is no stream: submissions never sent are refused, the others ask for their outcome. The endpoint itself waits
   * before it connects again.
   */
  private refuseWaiting(error: NemconError): void {
    const unsent = this.waiting.slice(this.head);
    this.waiting = [];
    this.head = 0;
    for (const submission of unsent) if (!submission.isSettled) submission.settle({ kind: "refused", error });
    for (const submission of this.again) {
      if (submission.isSettled) continue;
      // With its key it can be submitted again, also to another coordinator (client.ts).
      if (submission.work.key !== "") submission.settle(submission.unknown(error.message));
      else if (error.retryable) void this.askOthers(submission);
      else submission.settle(submission.unknown(error.message));
    }
    this.pump();
  }

  private async askOthers(submission: Submission): Promise<void> {
    const { id, deadline } = submission;
    if (id === null || submission.isAskedElsewhere) return;
    submission.isAskedElsewhere = true;
    const outcome = await this.options.askOthers(id, deadline.withoutSignal());
    submission.isAskedElsewhere = false;
    if (outcome !== null && !submission.isSettled) submission.settle({ kind: "outcome", outcome });
  }

  private askLater(submission: Submission, retryAfterMs: number | null): void {
    submission.begun = true;
    submission.asks += 1;
    this.after(pauseMs(submission.asks, retryAfterMs, this.options.time.random()), () => {
      if (submission.isSettled) return;
      this.again.push(submission);
      this.pump();
    });
  }

  private after(ms: number, run: () => void): void {
    const timer = this.options.time.after(ms, () => {
      this.timers.delete(timer);
      run();
    });
    this.timers.add(timer);
  }

  private watchIdle(): void {
    const { time } = this.options;
    this.idleTimer?.cancel();
    this.lastUseMs = time.nowMs();
    const look = (): void => {
      if (this.stream === null) return;
      const idleMs = this.open.size > 0 ? 0 : time.nowMs() - this.lastUseMs;
      if (idleMs < IDLE_MS) {
        this.idleTimer = time.after(IDLE_MS - idleMs, look);
        return;
      }
      const { stream } = this;
      this.stream = null;
      stream.end();
    };
    this.idleTimer = time.after(IDLE_MS, look);
  }
}

const COMPACT_AT = 4_096;

/** Checked here, since a request that is too large would end the stream for all others. */
function tooLarge({ sizeBytes }: Work): NemconError {
  return new NemconError(
    "MESSAGE_TOO_LARGE",
    `The transaction has ${sizeBytes} bytes, and it may have at most ${limits.messageBytes}. ${reasons.MESSAGE_TOO_LARGE.remedy}`,
  );
}
