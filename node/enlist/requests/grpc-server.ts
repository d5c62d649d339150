/**
 * The middleware's counterpart for a server of grpc-js: it opens a scope for a call with a ticket, and answers only when
 * that scope has closed. As an interceptor it lies below NestJS, so guards, pipes and Observables run in the scope.
 */

import { ACCEPT_HEADER, FAILURE_HEADER, TICKET_HEADER } from "../../../runtime/base/values/index.ts";
import { currentScope, within, type WorkContext } from "../core/context.ts";
import { BAD_TICKET, callerGone, type FailureResponse } from "../core/failure-response.ts";
import { followsPlain, scopeFor } from "./middleware.ts";
import { invalid } from "../options.ts";
import { plainContext } from "../effects/plain-transactions.ts";
import { refusalWithoutTicket } from "./unmarked.ts";
import { failureAtEnd, ResponseVerdict } from "./verdict.ts";
import type { EnlistedPool } from "../core/scope-ports.ts";
import type { RunningScope } from "../scope/scope.ts";
import {
  emptyLike,
  httpStatusOf,
  INTERNAL,
  INVALID_ARGUMENT,
  OK,
  PERMISSION_DENIED,
  PUSHBACK_TRAILER,
  REPEAT_TRAILER,
  type GrpcMetadata,
  type GrpcStatus,
} from "../calls/grpc/status.ts";

interface GrpcMethod {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
}

// oxlint-disable-next-line typescript/no-explicit-any -- grpc-js asks for its own class, which has private members.
export type GrpcInterceptor = (method: GrpcMethod, call: object) => any;

interface ServerListener {
  onReceiveMetadata(metadata: GrpcMetadata): void;
  onReceiveMessage(message: unknown): void;
  onReceiveHalfClose(): void;
  /** Called at the end of every call, also after its status. */
  onCancel(): void;
}

interface ServerCall {
  start(listener: ServerListener): void;
  sendMessage(message: unknown, onSent: () => void): void;
  sendStatus(status: GrpcStatus): void;
}

/** An interceptor covers a whole server, and these calls write nothing. */
const PROBES = /^\/grpc\.(health|reflection)\./;
const CODES: Readonly<Record<number, number>> = { 400: INVALID_ARGUMENT, 403: PERMISSION_DENIED };
const INTERCEPTED: ReadonlySet<unknown> = new Set<keyof ServerCall>(["start", "sendMessage", "sendStatus"]);

export function grpcInterceptorOf(pool: EnlistedPool): GrpcInterceptor {
  return (method, call) => {
    if (!("sendStatus" in call))
      throw invalid("grpcInterceptor is for a server. A client needs only the option services (docs/use/calls.md).");
    const served = new ServedCall(pool, method, call as ServerCall);
    // Releases of grpc-js add methods to a call, so all others are passed on.
    return new Proxy(call, {
      get(_, name) {
        const owner = INTERCEPTED.has(name) ? served : call;
        const member: unknown = Reflect.get(owner, name);
        return typeof member === "function" ? member.bind(owner) : member;
      },
    });
  };
}

class ServedCall implements ServerCall {
  private readonly pool: EnlistedPool;
  private readonly method: GrpcMethod;
  private readonly call: ServerCall;
  private context: WorkContext;
  /** null: this interceptor has not joined the call. */
  private held: HeldAnswer | null = null;

  constructor(pool: EnlistedPool, method: GrpcMethod, call: ServerCall) {
    this.pool = pool;
    this.method = method;
    this.call = call;
  }

  start(listener: ServerListener): void {
    this.call.start({
      onReceiveMetadata: (metadata) =>
        this.admit(metadata, () => within(this.context, () => listener.onReceiveMetadata(metadata))),
      onReceiveMessage: (message) => within(this.context, () => listener.onReceiveMessage(message)),
      onReceiveHalfClose: () => within(this.context, () => listener.onReceiveHalfClose()),
      onCancel: () => {
        const { context } = this;
        if (context?.kind === "unjoined") context.isOver = true;
        else if (context?.isClosed === false) context.fail(callerGone());
        within(context, () => listener.onCancel());
      },
    });
  }

  sendMessage(message: unknown, onSent: () => void): void {
    (this.held ?? this.call).sendMessage(message, onSent);
  }

  sendStatus(status: GrpcStatus): void {
    (this.held ?? this.call).sendStatus(status);
  }

  /** grpc-js reads the request, and runs the handler, only after `proceed`. */
  private admit(metadata: GrpcMetadata, proceed: () => void): void {
    const { pool, method, call } = this;
    const tickets = metadata.get(TICKET_HEADER);
    const isStream = method.requestStream || method.responseStream;
    if (tickets.length === 0) {
      const header = (name: string): string | undefined => metadata.get(name).join() || undefined;
      const isExempt = isStream || PROBES.test(method.path);
      const refused = isExempt ? null : refusalWithoutTicket(pool.options, method.path, header);
      if (refused !== null) return call.sendStatus(statusOf(refused, metadata));
      this.context = followsPlain(pool) ? plainContext(pool.options) : undefined;
      return proceed();
    }
    // The interceptor of another pool has joined already.
    if (currentScope()?.ticket === tickets.join()) {
      this.context = currentScope();
      return proceed();
    }
    const scope = scopeFor(pool, tickets.join(), (name) => metadata.get(name).join());
    if (scope === null) return call.sendStatus(statusOf(BAD_TICKET, metadata));
    this.context = scope;
    this.held = new HeldAnswer(scope, call, metadata);
    if (isStream)
      return void scope.refuse(
        `${method.path} is a stream, and only unary calls can join a transaction. Call it in service.outside.`,
      );
    scope
      .open()
      .then(() => scope.failure ?? proceed())
      .catch((thrown: unknown) => scope.fail(thrown));
  }
}

/** Keeps the handler's reply and status until its work is prepared or rolled back. */
class HeldAnswer {
  private readonly scope: RunningScope;
  private readonly call: ServerCall;
  private readonly metadata: GrpcMetadata;
  private readonly verdict: ResponseVerdict;
  private reply: { readonly message: unknown } | null = null;
  private status: GrpcStatus | null = null;
  private isAnswering = false;

  constructor(scope: RunningScope, call: ServerCall, metadata: GrpcMetadata) {
    this.scope = scope;
    this.call = call;
    this.metadata = metadata;
    this.verdict = new ResponseVerdict(scope, metadata.get(ACCEPT_HEADER).join());
    metadata.remove(ACCEPT_HEADER);
    scope.onFailure(() => void this.answer());
  }

  sendMessage(message: unknown, onSent: () => void): void {
    if (this.status === null) this.reply ??= { message };
    onSent();
  }

  sendStatus(status: GrpcStatus): void {
    if (this.status !== null) return;
    this.status = status;
    const bytes = (): Buffer => jsonOf(this.reply?.message);
    const serverError = this.verdict.note({ status: httpStatusOf(status), header: () => "", bytes });
    if (serverError !== null) this.scope.fail(serverError);
    void this.answer();
  }

  private async answer(): Promise<void> {
    if (this.isAnswering) return;
    this.isAnswering = true;
    const { scope, call, verdict } = this;
    const failure = await failureAtEnd(scope.close());
    const { reply, status } = this;
    if (status === null || (failure !== null && !verdict.isTrueAfter(failure)))
      return call.sendStatus(statusOf(verdict.replacement(failure), this.metadata));
    // Prepared work has used its ticket up, so a retry with that ticket could only abort the transaction.
    const stopsRetries = failure === null && status.code !== OK;
    const metadata = status.metadata?.clone() ?? emptyLike(this.metadata);
    if (stopsRetries) metadata.set(PUSHBACK_TRAILER, "-1");
    for (const [name, value] of Object.entries(verdict.headers)) metadata.set(name, value.trimEnd());
    if (reply === null) call.sendStatus({ ...status, metadata });
    else call.sendMessage(reply.message, () => call.sendStatus({ ...status, metadata }));
  }
}

function statusOf({ status, headers }: FailureResponse, request: GrpcMetadata): GrpcStatus {
  const details = headers[FAILURE_HEADER.toLowerCase()] ?? "";
  const metadata = emptyLike(request);
  for (const [name, value] of Object.entries(headers))
    if (name.startsWith("nemcon-")) metadata.set(name, value.trimEnd());
  if (details.startsWith("TICKET_REFUSED ") && request.get("grpc-previous-rpc-attempts").length > 0)
    metadata.set(REPEAT_TRAILER, "1");
  return { code: CODES[status] ?? INTERNAL, details, metadata };
}

function jsonOf(message: unknown = null): Buffer {
  return Buffer.from(
    JSON.stringify(message, (_, value: unknown) => (typeof value === "bigint" ? String(value) : value)),
  );
}
