/** CallStream: the calls of interactive transactions on one stream. They go to the handlers of the unary methods. */

import type { MethodDefinition, sendUnaryData } from "@grpc/grpc-js";
import type * as proto from "../../../proto/gen/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { detailsTrailer, metadataWithin, services, statusOf, type StatusToSend } from "../../net/grpc/index.ts";
import { setTraceContext, traceContextIn } from "../../base/telemetry/trace-context/index.ts";
import type { TransactionHandlers } from "./handlers.ts";

/** The largest request on the stream, in bytes. A larger one would hold up the others, and gains little. */
export const STREAMED_REQUEST_BYTES = 32 * 1024;
/** With so many calls under way no more are read, as on a connection with unary calls. */
const CALLS_AT_ONCE = 2_048;
/** The most bytes of responses in a message of several answers, since gRPC clients limit the message size. */
const MESSAGE_BYTES = 256 * 1024;

const coordinatorMethods = ["Begin", "Commit", "Abort", "Join", "Leave"] as const;

/** Whether the stream has the method of this path. */
export function isStreamed(path: string): boolean {
  return (
    path === services.participant.Execute.path ||
    coordinatorMethods.some((name) => services.coordinator[name].path === path)
  );
}

type Stream = Parameters<proto.CoordinatorHandlers["CallStream"]>[0];
type Served = readonly [
  method: Pick<MethodDefinition<unknown, never>, "path" | "requestDeserialize" | "responseSerialize">,
  handle: (call: never, callback: sendUnaryData<unknown>) => void,
];

/** @param calendarMs the current time, on the clock of the calls' deadlines */
export function callStreamHandler(handlers: TransactionHandlers, calendarMs: () => number): (stream: Stream) => void {
  const served: readonly Served[] = [
    ...coordinatorMethods.map((name): Served => [services.coordinator[name], handlers.coordinator[name]]),
    [services.participant.Execute, handlers.participant.Execute],
  ];
  const byPath = new Map(served.map((each) => [each[0].path, each]));

  return (stream) => {
    const answers = new Answers(stream);
    /** @throws NemconError */
    const start = (call: proto.StreamedCall__Output): void => {
      const { tag, path, timeoutMs } = call;
      const found = byPath.get(path);
      if (found === undefined)
        throw new NemconError("NOT_AVAILABLE", `A CallStream has only ${[...byPath.keys()].join(", ")}.`);
      const [method, handle] = found;
      const request = requestOf(method, call.request);
      const metadata = metadataWithin(stream);
      setTraceContext(
        metadata,
        traceContextIn((name) => call[name]),
      );
      const untilMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : calendarMs() + timeoutMs;
      handle({ request, metadata, getDeadline: () => untilMs } as never, (error, response) => {
        if (error === null) answers.add(tag, "response", method.responseSerialize(response as never));
        else answers.refuse(tag, error as StatusToSend);
      });
    };
    stream.on("data", ({ calls }: proto.CallStreamRequest__Output) => {
      for (const call of calls) {
        answers.expect();
        try {
          start(call);
        } catch (thrown) {
          answers.refuse(call.tag, statusOf(thrown));
        }
      }
    });
    stream.write({});
  };
}

/** @throws NemconError MESSAGE_TOO_LARGE, INVALID_REQUEST */
function requestOf({ path, requestDeserialize }: Served[0], bytes: Uint8Array): unknown {
  if (bytes.length > STREAMED_REQUEST_BYTES) {
    const message = `A request on a CallStream may have at most ${STREAMED_REQUEST_BYTES} bytes. Call ${path} itself.`;
    throw new NemconError("MESSAGE_TOO_LARGE", message);
  }
  try {
    return requestDeserialize(Buffer.from(bytes));
  } catch (cause) {
    throw new NemconError("INVALID_REQUEST", `The bytes are not a valid request of ${path}.`, { cause });
  }
}

/** Writes the answers of one turn as one message, and ends the stream after the last one. */
class Answers {
  private readonly stream: Stream;
  private waiting: proto.StreamedAnswer[] = [];
  private bytes = 0;
  private open = 0;
  private hasEnded = false;
  private isGone = false;

  constructor(stream: Stream) {
    this.stream = stream;
    for (const event of ["cancelled", "close", "error"]) stream.on(event, () => (this.isGone = true));
    stream.on("drain", () => this.pace());
    stream.on("end", () => {
      this.hasEnded = true;
      this.flush();
    });
  }

  expect(): void {
    this.open += 1;
    this.pace();
  }

  refuse(tag: number, { metadata }: StatusToSend): void {
    this.add(tag, "status", metadata.get(detailsTrailer)[0] as Buffer);
  }

  add(tag: number, field: "response" | "status", content: Buffer): void {
    if (this.waiting.length === 0) queueMicrotask(() => this.flush());
    else if (this.bytes + content.length > MESSAGE_BYTES) this.flush();
    this.open -= 1;
    this.waiting.push({ tag, [field]: content });
    this.bytes += content.length;
  }

  private flush(): void {
    const answers = this.waiting;
    this.waiting = [];
    this.bytes = 0;
    if (this.isGone) return;
    if (answers.length > 0) this.stream.write({ answers });
    this.pace();
    if (!this.hasEnded || this.open > 0) return;
    this.isGone = true;
    this.stream.end();
  }

  /** If a client does not read its answers, its requests are not read either. */
  private pace(): void {
    if (this.open >= CALLS_AT_ONCE || this.stream.writableNeedDrain) this.stream.pause();
    else this.stream.resume();
  }
}
