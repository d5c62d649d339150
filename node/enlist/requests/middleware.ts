/**
 * Opens a scope for a request with a ticket, and answers only when it is prepared, or is closing where the caller allows
 * that. verdict.ts says which responses roll it back, and so does a closed connection.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { Readable } from "node:stream";

import { FAILURE_HEADER, isContextOfTransaction, mayWrite, progressIn } from "../../../runtime/base/values/index.ts";
import { propertyOf } from "../properties.ts";
import { ticketIn, type TicketHeader } from "../tickets.ts";
import { watchExceptions } from "../packages/frameworks.ts";
import { awaitedWithin, currentScope, within, type Unjoined } from "../core/context.ts";
import { guardUntilJoined } from "./before-middleware.ts";
import { addHeaders, bindEvents, replaceResponse, scopes, wholeResponse, type FetchContext } from "./exchange.ts";
import {
  BAD_TICKET,
  callerGone,
  HIDDEN_STATUS,
  KEY_WITHOUT_HOLDER,
  PAST_PROXY,
  PAST_PROXY_DETAIL,
  type FailureResponse,
} from "../core/failure-response.ts";
import { HeldResponse, TOO_LONG } from "./held-response.ts";
import { KeyedRequests } from "./keys/answer-once.ts";
import { answerAtomically, responseForError } from "./handler-run.ts";
import { KEY_HEADER } from "./keys/request.ts";
import { serveOwnFetch, serveOwnNode, type AnswerRequest, type NodeExchange } from "./serve-own.ts";
import { servedByFetch, servedByNode } from "./served-request.ts";
import { bindStream } from "../core/lazy-results.ts";
import { noteJoin, type ReadOnlyCall } from "../core/read-only-call.ts";
import { invalid } from "../options.ts";
import { plainContext } from "../effects/plain-transactions.ts";
import { refusalWithoutTicket } from "./unmarked.ts";
import { failureAtEnd, ResponseVerdict } from "./verdict.ts";
import type { EnlistedPool } from "../core/scope-ports.ts";
import { ticketOrigin, type HeaderOf } from "../scope/origins.ts";
import { RunningScope } from "../scope/scope.ts";

/** What is used of Koa's context. */
interface KoaContext {
  readonly req: IncomingMessage;
  readonly res: ServerResponse;
  body: unknown;
}

export interface ServiceMiddleware {
  /** For Hono and Koa. Fastify's types would refuse narrower parameters. */
  (context: object, next: object): Promise<void>;
  /** For `node:http`, Express, NestJS, and Fastify's hook `onRequest`. */
  (request: object, response: object, next: () => unknown): void;
}

const HEADER = "nemcon-ticket";
const CONTEXT = "nemcon-context";
const CALL = "nemcon-call";
const ACCEPT = "nemcon-accept";
const HIDES_STATUS = /^application\/(?:grpc|connect\+)/i;

interface Served {
  readonly pool: EnlistedPool;
  /** null: the service does not honour the header Idempotency-Key. */
  readonly keyed: KeyedRequests | null;
}

export function middlewareOf(pool: EnlistedPool): ServiceMiddleware {
  guardUntilJoined();
  const { idempotency } = pool.options;
  const served = { pool, keyed: idempotency === undefined ? null : new KeyedRequests(pool, idempotency) };
  return ((first: object, second: object, next?: () => unknown) => {
    if (typeof second === "function" && propertyOf(propertyOf(first, "req"), "raw") !== undefined)
      return serveFetch(served, first as FetchContext, second as () => Promise<void>);
    if (typeof second === "function" && propertyOf(propertyOf(first, "res"), "writeHead") !== undefined)
      return serveKoa(served, first as KoaContext, second as () => Promise<void>);
    if (typeof next !== "function")
      throw invalid(
        "The middleware takes (request, response, next), or (context, next) of Hono or Koa (docs/use/orms.md).",
      );
    // Fastify wraps the request and the response.
    const [request, response] = "writeHead" in second ? [first, second] : [first, second].map(rawOf);
    return serveNode(
      served,
      { request: request as IncomingMessage, response: response as ServerResponse, subject: first, reply: second },
      next,
    );
  }) as ServiceMiddleware;
}

function rawOf(wrapper: object): unknown {
  return propertyOf(wrapper, "raw");
}

/** @returns null: the header is missing or malformed */
export function scopeFor(pool: EnlistedPool, header: TicketHeader, others: HeaderOf): RunningScope | null {
  noteJoin();
  try {
    return new RunningScope(pool, ticketOrigin(ticketIn(header, true) as string, others));
  } catch {
    return null;
  }
}

/** Koa writes the response after its middleware has returned, and turns errors into responses, such as a 404. */
function serveKoa(served: Served, context: KoaContext, next: () => Promise<void>): Promise<void> {
  const handle = async (): Promise<void> => {
    await next();
    const scope = currentScope();
    if (scope === undefined) return;
    // Koa would read a streamed body outside the scope.
    if (context.body instanceof ReadableStream) context.body = Readable.from(context.body, { objectMode: false });
    bindStream(scope, context.body);
  };
  return new Promise((resolve) => {
    // A request that can't join is answered without its handler.
    if (context.res.destroyed) setImmediate(resolve);
    else context.res.once("close", resolve);
    serveNode(served, { request: context.req, response: context.res, subject: context, reply: context }, () =>
      resolve(handle()),
    );
  });
}

/** @returns null: the request is no call that lacks its ticket */
function readOnlyCallOf(header: HeaderOf): ReadOnlyCall | null {
  if (header(HEADER) !== undefined || !isContextOfTransaction(header(CONTEXT))) return null;
  return { kind: "unjoined", isOver: false, hasRefusedWrite: false };
}

/** The response is not held, so only its head can tell of a refused write. */
function serveReadOnly(call: ReadOnlyCall, { request, response }: NodeExchange, next: () => unknown): void {
  const writeHead = response.writeHead.bind(response) as (...given: unknown[]) => ServerResponse;
  response.writeHead = (status: number, ...rest: unknown[]) => {
    if (!call.hasRefusedWrite) return writeHead(status, ...rest);
    response.setHeader(FAILURE_HEADER, `INVALID_REQUEST ${PAST_PROXY_DETAIL}`);
    return writeHead(PAST_PROXY.status, ...rest.filter((each) => typeof each !== "string"));
  };
  bindEvents(call, request);
  within(call, next);
}

/** @returns the response to a request that would commit alone, or twice; null: it may run */
function refusalOf({ pool, keyed }: Served, method: string, path: string, header: HeaderOf): FailureResponse | null {
  if (!mayWrite(method)) return null;
  if (header(HEADER) === undefined) return refusalWithoutTicket(pool.options, path, header);
  if (HIDES_STATUS.test(String(header("content-type")))) return HIDDEN_STATUS;
  const ignoresKey = keyed !== null && header(KEY_HEADER) !== undefined;
  return ignoresKey && progressIn(header(CALL)).isKeyed !== true ? KEY_WITHOUT_HOLDER : null;
}

/** @returns what runs the request in a transaction that the middleware begins; null: it needs none */
function ownTransactionOf(
  { pool, keyed }: Served,
  subject: object,
  { hasKey, hasTicket }: Readonly<Record<"hasKey" | "hasTicket", boolean>>,
): AnswerRequest | null {
  if (hasTicket) return null;
  if (keyed === null || !hasKey) return atomicRequestOf(pool, subject);
  return async (exchange) => {
    const answer = await keyed.answer(exchange);
    return answer === "exempt" ? (atomicRequestOf(pool, subject)?.(exchange) ?? answer) : answer;
  };
}

function atomicRequestOf(pool: EnlistedPool, subject: object): AnswerRequest | null {
  try {
    const isChosen: unknown = pool.options.atomicRequests?.when(subject);
    if (isChosen instanceof Promise) throw invalid("The function atomicRequests.when must not be async.");
    return isChosen ? (exchange) => answerAtomically(pool, exchange) : null;
  } catch (thrown) {
    return async () => responseForError(thrown);
  }
}

/** Express takes the prefix of a mounted router out of `url`. */
function pathOf(request: IncomingMessage & { readonly originalUrl?: string }): string {
  return request.originalUrl ?? request.url ?? "";
}

function serveNode(served: Served, exchange: NodeExchange, next: () => unknown): void {
  const { pool } = served;
  const { request, response } = exchange;
  const header = request.headers[HEADER];
  const servePlain = (): void => void within(followsPlain(pool) ? plainRequest(pool, exchange) : undefined, next);
  if (scopes.has(request)) return void within(scopes.get(request), next);
  const headerOf: HeaderOf = (name) => request.headers[name];
  // A handler that forwards its headers would accept for its own calls what only its caller has accepted.
  const accept = request.headers[ACCEPT]?.toString();
  if (accept !== undefined) delete request.headers[ACCEPT];
  const refused = refusalOf(served, request.method ?? "", pathOf(request), headerOf);
  if (refused !== null) return void response.writeHead(refused.status, refused.headers).end(refused.body);
  const call = readOnlyCallOf(headerOf);
  if (call !== null) return serveReadOnly(call, exchange, next);
  const hasKey = KEY_HEADER in request.headers && mayWrite(request.method ?? "");
  const own = ownTransactionOf(served, exchange.subject, { hasKey, hasTicket: header !== undefined });
  if (own !== null)
    return void serveOwnNode(own, exchange, next, servePlain).catch((thrown: unknown) =>
      response.destroy(thrown as Error),
    );
  if (header === undefined) return servePlain();
  const scope = scopeFor(pool, header, headerOf);
  if (scope === null) return void response.writeHead(BAD_TICKET.status, BAD_TICKET.headers).end(BAD_TICKET.body);
  scopes.set(request, scope);
  holdUntilClosed(scope, exchange, accept);
  bindEvents(scope, request, response);
  scope
    .open()
    .then(() => scope.failure ?? within(scope, next))
    .catch((thrown: unknown) => {
      if (!scope.isClosed || scope.failure !== null) scope.fail(thrown);
      else throw thrown;
    });
}

function holdUntilClosed(
  scope: RunningScope,
  { request, response, subject, reply }: NodeExchange,
  accept?: string,
): void {
  const verdict = new ResponseVerdict(scope, accept);
  const hasThrown = watchExceptions(request, subject, reply);
  let answering: Promise<unknown> | null = null;
  const answer = (): void =>
    void (answering ??= failureAtEnd(scope.close())
      .then((failure) => {
        if (failure === null) return held.send({ ...scope.partHeaders, ...verdict.headers });
        return verdict.isTrueAfter(failure) ? held.send(verdict.headers) : held.replace(verdict.replacement(failure));
      })
      .catch((thrown: unknown) => response.destroy(thrown as Error)));
  const held: HeldResponse = new HeldResponse(response, {
    onEnd: (ended) => {
      const serverError = verdict.note(ended, hasThrown());
      if (serverError !== null) scope.fail(serverError);
      answer();
    },
    onTooLong: () => void scope.refuse(TOO_LONG),
  });
  scope.onFailure(answer);
  if (response.destroyed) scope.fail(callerGone());
  response.once("close", () => scope.isClosed || scope.fail(callerGone()));
}

/** Whether a request without a ticket needs a context. */
export function followsPlain({ options }: EnlistedPool): boolean {
  return options.strict === true || options.client !== undefined;
}

function plainRequest(pool: EnlistedPool, exchange: NodeExchange): Unjoined {
  const { request, response } = exchange;
  const context = { ...plainContext(pool.options), served: servedByNode(exchange) };
  bindEvents(context, request);
  response.once("close", () => (context.isOver = true));
  return context;
}

async function serveFetch(served: Served, context: FetchContext, next: () => Promise<void>): Promise<void> {
  const { pool } = served;
  const request = context.req.raw;
  const header = request.headers.get(HEADER);
  const servePlain = (): Promise<void> => {
    const plain = { ...plainContext(pool.options), served: servedByFetch(context) };
    return awaitedWithin(followsPlain(pool) ? plain : undefined, next).finally(() => {
      plain.isOver = true;
      plain.served.finish();
    });
  };
  if (scopes.has(context)) return awaitedWithin(scopes.get(context), next);
  const headerOf: HeaderOf = (name) => request.headers.get(name) ?? undefined;
  const accept = request.headers.get(ACCEPT);
  if (accept !== null) request.headers.delete(ACCEPT);
  const refused = refusalOf(served, request.method, new URL(request.url).pathname, headerOf);
  if (refused !== null) return replaceResponse(context, new Response(refused.body, refused));
  const call = readOnlyCallOf(headerOf);
  if (call !== null) {
    await awaitedWithin(call, next);
    return call.hasRefusedWrite ? replaceResponse(context, new Response(PAST_PROXY.body, PAST_PROXY)) : undefined;
  }
  const hasKey = request.headers.has(KEY_HEADER) && mayWrite(request.method);
  const own = ownTransactionOf(served, context, { hasKey, hasTicket: header !== null });
  if (own !== null) return serveOwnFetch(own, context, next, servePlain);
  if (header === null) return servePlain();
  const outer = currentScope();
  if (header !== null && outer?.ticket === header && !outer.isClosed) return next();
  const scope = scopeFor(pool, header, headerOf);
  if (scope === null) return replaceResponse(context, new Response(BAD_TICKET.body, BAD_TICKET));
  const verdict = new ResponseVerdict(scope, accept);
  request.signal.addEventListener("abort", () => scope.isClosed || scope.fail(callerGone()), { once: true });
  const failure = await failureAtEnd(
    scope.run(async () => {
      // A signal that has aborted before calls no listener.
      if (request.signal.aborted) throw callerGone();
      await next();
      const { status } = context.res as Response;
      // The body of a 5xx is not read, since it can't change the verdict.
      const response =
        status >= 500 ? { status, header: () => "", bytes: () => Buffer.alloc(0) } : await wholeResponse(context);
      const serverError = verdict.note(response, context.error !== undefined);
      if (serverError !== null) throw serverError;
    }),
  );
  if (failure === null) return addHeaders(context, { ...scope.partHeaders, ...verdict.headers });
  if (verdict.isTrueAfter(failure)) return addHeaders(context, verdict.headers);
  const { body, ...head } = verdict.replacement(failure);
  replaceResponse(context, new Response(body, head));
}
