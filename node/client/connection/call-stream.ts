/**
 * Sends the calls of interactive transactions on one stream, once the coordinator has shown that it has one. Until then,
 * and with a release or a proxy that has none, they are unary calls.
 */

import { Metadata, type ClientDuplexStream, type ServiceError } from "@grpc/grpc-js";
import type * as proto from "../../../proto/gen/index.ts";
import { code } from "../../../runtime/base/errors/index.ts";
import { decodeStatus, detailsTrailer } from "../../../runtime/net/grpc/index.ts";
import type { TraceContext } from "../../../runtime/base/telemetry/trace-context/index.ts";
import { LONGEST_TIMER_MS } from "../../../runtime/base/timers/index.ts";

type Stream = ClientDuplexStream<proto.CallStreamRequest, proto.CallStreamResponse__Output>;
type Done = (error: ServiceError | null, response?: Buffer) => void;

/** A stream without a call in this time ends, since it would keep the application's process alive. In milliseconds. */
const IDLE_MS = 500;

export class CallStream {
  private readonly stream: Stream;
  private readonly open = new Map<number, Done>();
  private readonly idle = setInterval(() => this.endIfIdle(), IDLE_MS).unref();
  private unsent: proto.StreamedCall[] = [];
  private lastTag = 0;
  private wasUsed = true;
  private hasEnded = false;
  /** Whether the server has answered, as it does at once. */
  isGreeted = false;

  constructor(stream: Stream) {
    this.stream = stream;
    stream.on("data", ({ answers }: proto.CallStreamResponse__Output) => {
      this.isGreeted = true;
      for (const { tag, response, status } of answers)
        this.open.get(tag)?.(status.length === 0 ? null : errorOf(Buffer.from(status)), Buffer.from(response));
    });
    // Whatever the reason was, it is not that of a call: each of them may have run.
    stream.on("error", ({ details }: ServiceError) => this.fail(details));
    stream.on("end", () => this.fail("the stream of calls has ended"));
  }

  /** Whether it takes no more calls. */
  get isOver(): boolean {
    return this.hasEnded;
  }

  send(
    path: string,
    request: Buffer,
    timeoutMs: number,
    trace: TraceContext | undefined,
    done: Done,
  ): { cancel(): void } {
    const tag = (this.lastTag = (this.lastTag + 1) >>> 0);
    const end: Done = (error, response) => {
      if (!this.open.delete(tag)) return;
      clearTimeout(timer);
      if (this.hasEnded) this.finish();
      done(error, response);
    };
    const isTimed = timeoutMs <= LONGEST_TIMER_MS;
    const late = (): void => end(failure(code.deadlineExceeded, "the time is over"));
    const timer = isTimed ? setTimeout(late, timeoutMs) : undefined;
    this.open.set(tag, end);
    this.wasUsed = true;
    if (this.unsent.length === 0) process.nextTick(() => this.flush());
    const { traceparent = "", tracestate = "" } = trace ?? {};
    this.unsent.push({ tag, path, request, timeoutMs: isTimed ? Math.ceil(timeoutMs) : 0, traceparent, tracestate });
    return { cancel: () => end(failure(code.cancelled, "the call was cancelled")) };
  }

  /** Takes no more calls, and ends when those under way have their answers. */
  finish(): void {
    this.hasEnded = true;
    if (this.open.size > 0) return;
    clearInterval(this.idle);
    this.stream.cancel();
  }

  private flush(): void {
    const calls = this.unsent.filter(({ tag = 0 }) => this.open.has(tag));
    this.unsent = [];
    // So many fit into a message, whatever their size.
    for (let at = 0; at < calls.length; at += 64) this.stream.write({ calls: calls.slice(at, at + 64) });
  }

  private endIfIdle(): void {
    if (!this.wasUsed && this.open.size === 0) this.finish();
    this.wasUsed = false;
  }

  private fail(why: string): void {
    this.hasEnded = true;
    clearInterval(this.idle);
    for (const end of this.open.values()) end(failure(code.unavailable, why));
  }
}

function failure(status: number, details: string, metadata = new Metadata()): ServiceError {
  return Object.assign(new Error(details), { code: status, details, metadata });
}

/** The error that the unary call would have had. */
function errorOf(status: Buffer): ServiceError {
  const metadata = new Metadata();
  metadata.set(detailsTrailer, status);
  try {
    const decoded = decodeStatus(status);
    return failure(decoded.code, decoded.message, metadata);
  } catch {
    return failure(code.internal, "the status of the call can't be read");
  }
}
