/** An open connection to a coordinator, and how gRPC opens one. */

import {
  Client as GrpcClient,
  connectivityState,
  Metadata,
  type ClientDuplexStream,
  type ClientReadableStream,
  type ServiceError,
} from "@grpc/grpc-js";
import { channelOptions, services, targetOf } from "../../../runtime/net/grpc/index.ts";
import {
  channelTo,
  environmentSecurity,
  hostOf,
  troubleWithTls,
  defaultKeepalive,
  type Security,
} from "../../../runtime/net/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { setTraceContext, type TraceContext } from "../../../runtime/base/telemetry/trace-context/index.ts";
import { ID_STEPS_KEY, isStreamed, STREAMED_REQUEST_BYTES, type Method } from "../../../runtime/api/grpc/index.ts";
import { firstReady } from "./attempts.ts";
import { CallStream } from "./call-stream.ts";

export interface OpenConnection {
  /** Whether calls can be sent now. */
  readonly isReady: boolean;
  /** @param traceContext sent as metadata; undefined: none */
  unary<Request, Answer>(
    method: Method<Request, Answer>,
    request: Request,
    timeoutMs: number,
    traceContext: TraceContext | undefined,
    done: (error: ServiceError | null, answer?: Answer) => void,
  ): { cancel(): void };
  /** A stream in both directions, without a deadline. */
  duplex<Request, Answer>(method: Method<Request, Answer>): ClientDuplexStream<Request, Answer>;
  /** A stream of answers to one request. */
  answers<Request, Answer>(method: Method<Request, Answer>, request: Request): ClientReadableStream<Answer>;
  close(): void;
}

/**
 * Connects to an address; null: nothing answers there.
 *
 * @param signal cancels the attempt
 * @throws NemconError COORDINATOR_UNREACHABLE if it is known why there is no connection
 */
export type Dial = (address: string, signal: AbortSignal) => Promise<OpenConnection | null>;

/** What this library says of itself when it opens a stream. */
export function streamMetadata(): Metadata {
  const metadata = new Metadata();
  metadata.set(ID_STEPS_KEY, "1");
  return metadata;
}

/** How long after a stream of calls was not answered another one is tried, in milliseconds. */
const TRY_AGAIN_MS = 10_000;
/** How many bytes a server may send on a stream before the client has read them. */
const FLOW_CONTROL_BYTES = 1024 * 1024;

/**
 * How many calls a connection takes. HTTP/2 has 2^30 stream ids for a client, and after the last one grpc-js keeps the
 * connection and fails every call. The other half is for calls that had chosen the connection before it was replaced.
 */
const MOST_CALLS = 2 ** 29;
/** How long a connection stays open after that, in milliseconds: closing it fails the calls that have not started yet. */
const LAST_CALLS_MS = 5_000;

const IN_PROCESS = Symbol.for("nemcon.coordinators");
/**
 * By address, the test clusters of this process, for all copies of this module. They are called without a socket, since
 * HTTP/2 can't connect while nock or msw intercepts sockets.
 */
export const inProcess: Map<string, () => OpenConnection> = ((
  globalThis as { [IN_PROCESS]?: Map<string, () => OpenConnection> }
)[IN_PROCESS] ??= new Map());

/** Connects over gRPC. @param security default: that of the environment */
export function grpcDial(security: Security = environmentSecurity(), mostCalls = MOST_CALLS): Dial {
  return async (address, signal) => {
    const openDirect = inProcess.get(address);
    if (openDirect !== undefined) return openDirect();
    const { credentials, options } = channelTo(address, security);
    const attempt = (): GrpcClient =>
      new GrpcClient(targetOf(address), credentials, {
        ...channelOptions,
        ...options,
        "grpc.keepalive_time_ms": defaultKeepalive.timeMs,
        "grpc.keepalive_timeout_ms": defaultKeepalive.timeoutMs,
        "grpc-node.flow_control_window": FLOW_CONTROL_BYTES,
      });
    const client = await firstReady(attempt, signal);
    if (client !== null) return new GrpcConnection(client, mostCalls);
    const trouble = signal.aborted ? "" : await troubleWithTls(...hostAndPort(address), security.identity);
    if (trouble !== "")
      throw new NemconError("COORDINATOR_UNREACHABLE", `No connection to the coordinator at ${address}. ${trouble}`, {
        details: { address },
      });
    return null;
  };
}

function hostAndPort(address: string): [host: string, port: number] {
  return [hostOf(address), Number(address.slice(address.lastIndexOf(":") + 1))];
}

class GrpcConnection implements OpenConnection {
  private readonly client: GrpcClient;
  private calls: CallStream | null = null;
  /** When `calls` was opened, in milliseconds. */
  private triedMs = 0;
  private isClosed = false;
  /** Each call outside `calls` takes one of HTTP/2's stream ids. */
  private callsLeft: number;

  constructor(client: GrpcClient, mostCalls: number) {
    this.client = client;
    this.callsLeft = mostCalls;
  }

  get isReady(): boolean {
    return this.callsLeft > 0 && this.client.getChannel().getConnectivityState(false) === connectivityState.READY;
  }

  unary<Request, Answer>(
    { path, requestSerialize, responseDeserialize }: Method<Request, Answer>,
    request: Request,
    timeoutMs: number,
    traceContext: TraceContext | undefined,
    done: (error: ServiceError | null, answer?: Answer) => void,
  ): { cancel(): void } {
    const { calls } = this;
    const mayStream = isStreamed(path);
    if (mayStream && calls?.isGreeted === true && !calls.isOver && timeoutMs > 0) {
      const bytes = requestSerialize(request);
      if (bytes.length <= STREAMED_REQUEST_BYTES)
        return calls.send(path, bytes, timeoutMs, traceContext, (error, response) =>
          error === null && response !== undefined ? done(null, responseDeserialize(response)) : done(error),
        );
    }
    const options = { deadline: Date.now() + timeoutMs };
    const metadata = new Metadata();
    setTraceContext(metadata, traceContext);
    const answered: typeof done = (error, answer) => {
      // Only now: a caller without the right would be refused twice.
      if (mayStream && error === null) this.openCalls();
      done(error, answer);
    };
    this.callsLeft -= 1;
    return this.client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      metadata,
      options,
      answered,
    );
  }

  duplex<Request, Answer>(method: Method<Request, Answer>): ClientDuplexStream<Request, Answer> {
    const { path, requestSerialize, responseDeserialize } = method;
    this.callsLeft -= 1;
    return this.client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, streamMetadata());
  }

  answers<Request, Answer>(method: Method<Request, Answer>, request: Request): ClientReadableStream<Answer> {
    const { path, requestSerialize, responseDeserialize } = method;
    this.callsLeft -= 1;
    return this.client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request);
  }

  close(): void {
    this.isClosed = true;
    const close = (): void => {
      this.calls?.finish();
      this.client.close();
    };
    if (this.callsLeft > 0) close();
    else setTimeout(close, LAST_CALLS_MS).unref();
  }

  private openCalls(): void {
    const { calls } = this;
    if (this.isClosed || calls?.isOver === false) return;
    if (calls?.isGreeted === false && performance.now() - this.triedMs < TRY_AGAIN_MS) return;
    this.triedMs = performance.now();
    this.calls = new CallStream(this.duplex(services.coordinator.CallStream));
  }
}
