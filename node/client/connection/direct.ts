/** A connection to a coordinator of this process. It has the same calls, messages and handlers as a real one, but no network. */

import { duplexPair, type Duplex } from "node:stream";
import {
  Metadata,
  type ClientDuplexStream,
  type ClientReadableStream,
  type ServiceDefinition,
  type ServiceError,
} from "@grpc/grpc-js";
import { code } from "../../../runtime/base/errors/index.ts";
import { setTraceContext, type TraceContext } from "../../../runtime/base/telemetry/trace-context/index.ts";
import type { Method } from "../../../runtime/api/grpc/index.ts";
import { streamMetadata, type OpenConnection } from "./connection.ts";

export interface DirectServer {
  readonly services: readonly { readonly definition: ServiceDefinition; readonly implementation: object }[];
  /** The current time, on the clock of the calls' deadlines. */
  nowMs(): number;
  after(delayMs: number, run: () => void): { cancel(): void };
  /** Calls `run` once when the server is gone. @returns a function that cancels this */
  onEnd(run: () => void): () => void;
}

/** A method together with the functions by which its server reads requests and writes answers. */
interface ServedMethod<Request, Answer> extends Method<Request, Answer> {
  readonly requestDeserialize: (bytes: Buffer) => unknown;
  readonly responseSerialize: (answer: never) => Buffer;
}

type Handler = (call: object, callback?: (error: ServiceError | null, answer?: unknown) => void) => void;

export class DirectConnection implements OpenConnection {
  private readonly server: DirectServer;
  private readonly handlers = new Map<string, Handler | undefined>();
  private isOpen = true;

  constructor(server: DirectServer) {
    this.server = server;
    for (const { definition, implementation } of server.services)
      for (const [name, { path }] of Object.entries(definition))
        this.handlers.set(path, (implementation as Readonly<Record<string, Handler | undefined>>)[name]);
    server.onEnd(() => {
      this.isOpen = false;
    });
  }

  get isReady(): boolean {
    return this.isOpen;
  }

  unary<Request, Answer>(
    method: Method<Request, Answer>,
    request: Request,
    timeoutMs: number,
    traceContext: TraceContext | undefined,
    done: (error: ServiceError | null, answer?: Answer) => void,
  ): { cancel(): void } {
    const { server } = this;
    const untilMs = server.nowMs() + timeoutMs;
    let isOver = false;
    const end = (error: ServiceError | null, answer?: Answer): void => {
      if (isOver) return;
      isOver = true;
      timer?.cancel();
      stopWatching();
      done(error, answer);
    };
    const stopWatching = server.onEnd(() => end(failure(code.unavailable, "the connection was lost")));
    const late = (): void => end(failure(code.deadlineExceeded, "the time is over"));
    const timer = Number.isFinite(timeoutMs) ? server.after(timeoutMs, late) : null;
    const served = servedOf(method);
    const metadata = new Metadata();
    setTraceContext(metadata, traceContext);
    const message = served.requestDeserialize(method.requestSerialize(request));
    const call = { request: message, getDeadline: () => untilMs, metadata };
    // Only after the caller has the return value of `unary`.
    queueMicrotask(() => {
      if (isOver) return;
      if (!this.isOpen) end(failure(code.unavailable, "the connection was lost"));
      else
        this.handler(method)(call, (error, answer) => {
          if (error === null) end(null, method.responseDeserialize(served.responseSerialize(answer as never)));
          else end(error);
        });
    });
    return { cancel: () => end(failure(code.cancelled, "the call was cancelled")) };
  }

  duplex<Request, Answer>(method: Method<Request, Answer>): ClientDuplexStream<Request, Answer> {
    return this.stream(method, {}) as unknown as ClientDuplexStream<Request, Answer>;
  }

  answers<Request, Answer>(method: Method<Request, Answer>, request: Request): ClientReadableStream<Answer> {
    const message = servedOf(method).requestDeserialize(method.requestSerialize(request));
    return this.stream(method, { request: message }) as unknown as ClientReadableStream<Answer>;
  }

  close(): void {
    this.isOpen = false;
  }

  private stream<Request, Answer>(method: Method<Request, Answer>, call: object): Duplex {
    const served = servedOf(method);
    const [client, server] = duplexPair({ objectMode: true });
    const [toServer, toClient] = [client.write.bind(client), server.write.bind(server)];
    const stopWatching = this.server.onEnd(() => {
      server.removeAllListeners();
      server.on("error", () => undefined);
      client.destroy(failure(code.unavailable, "the connection was lost"));
    });
    Object.assign(server, call, {
      getDeadline: () => Number.POSITIVE_INFINITY,
      metadata: streamMetadata(),
      write: (answer: never) => toClient(method.responseDeserialize(served.responseSerialize(answer))),
    });
    // As gRPC does it: an error that is emitted becomes the status, and the client of a stream that is destroyed hears
    // nothing.
    server.on("error", (error) => client.destroy(error));
    Object.assign(client, {
      write: (request: Request) => toServer(served.requestDeserialize(method.requestSerialize(request))),
      cancel: () => {
        client.destroy();
        server.destroy();
      },
    });
    client.on("close", () => {
      stopWatching();
      client.emit("status");
    });
    this.handler(method)(server);
    return client;
  }

  private handler({ path }: { readonly path: string }): Handler {
    const handler = this.handlers.get(path);
    if (handler === undefined) throw new Error(`The coordinator does not serve ${path}.`);
    return handler;
  }
}

function servedOf<Request, Answer>(method: Method<Request, Answer>): ServedMethod<Request, Answer> {
  return method as ServedMethod<Request, Answer>;
}

function failure(status: number, details: string): ServiceError {
  // No metadata, since no server has sent this error.
  return Object.assign(new Error(details), { code: status, details, metadata: undefined as unknown as Metadata });
}
