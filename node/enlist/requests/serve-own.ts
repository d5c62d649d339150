/** Connects the requests of `node:http` and of Hono with the transactions that the middleware begins. */

import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import { Socket } from "node:net";

import { propertyOf } from "../properties.ts";
import { watchExceptions } from "../packages/frameworks.ts";
import { addHeaders, bindEvents, replaceResponse, scopes, wholeResponse, type FetchContext } from "./exchange.ts";
import { callerGone } from "../core/failure-response.ts";
import { HeldResponse, TOO_LONG, type HandlerResponse, type HeaderList } from "./held-response.ts";
import type { TransactionScope } from "../core/scope-ports.ts";
import { TRANSACTION_HEADER } from "../../../runtime/base/values/index.ts";
import type { KeyedAnswer, KeyedExchange } from "./keys/answer-once.ts";
import { peekFetchBody, peekNodeBody } from "./keys/body.ts";
import { KEY_HEADER } from "./keys/request.ts";

export interface NodeExchange {
  /** Express shortens `url` below the path at which middleware is mounted. */
  readonly request: IncomingMessage & { readonly originalUrl?: string };
  readonly response: ServerResponse;
  /** The framework's own request, or Koa's context. */
  readonly subject: object;
  /** The framework's own response. */
  readonly reply: object;
}

/** Never rejects. */
export type AnswerRequest = (exchange: KeyedExchange) => Promise<KeyedAnswer>;

export async function serveOwnNode(
  answerOf: AnswerRequest,
  exchange: NodeExchange,
  next: () => unknown,
  servePlain: () => void,
): Promise<void> {
  const { request, response, subject } = exchange;
  const earlierHeaders = response.getHeaders();
  const run: { held?: HeldResponse; transaction: string } = { transaction: "" };
  const answer = await answerOf({
    subject,
    header: String(request.headers[KEY_HEADER]),
    traceparent: String(request.headers["traceparent"] ?? ""),
    method: request.method ?? "",
    target: request.originalUrl ?? request.url ?? "",
    contentType: request.headers["content-type"] ?? "",
    peekBody: (maxBytes) => peekNodeBody(request, maxBytes),
    handle: (scope) =>
      new Promise((resolve, reject) => {
        if (isGone(exchange)) throw callerGone();
        hideDisconnect(request, response);
        run.transaction = scope.transactionId;
        run.held = hold(scope, exchange, (ended) => resolve(withoutHeaders(ended, earlierHeaders)), reject);
        void runHandler(scope, next);
      }),
  });
  if (answer === "exempt") return servePlain();
  // Koa's error page would remove a header that is set earlier.
  if (answer === "held") return run.held?.send({ [TRANSACTION_HEADER]: run.transaction });
  const headers = byName(answer.headers);
  if (run.held !== undefined) return run.held.replace({ ...answer, headers: { ...earlierHeaders, ...headers } });
  response.statusCode = answer.status;
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  response.end(answer.body);
}

/**
 * A handler that has begun has to finish, so that its client's retry finds the response. After a disconnect, parsers skip
 * the body, streams stop early and Koa does not answer. Node notices none while it does not read from the socket.
 */
function hideDisconnect(request: unknown, response: unknown): void {
  const socket = propertyOf(request, "httpVersionMajor") === 1 ? propertyOf(request, "socket") : null;
  if (!(socket instanceof Socket) || propertyOf(request, "complete") !== true) return;
  socket.pause();
  (response as ServerResponse).once("finish", () => socket.resume());
}

/** Earlier middleware also runs for a replay, and its headers, such as those for CORS, have to be fresh. */
function withoutHeaders(response: HandlerResponse, earlier: OutgoingHttpHeaders): HandlerResponse {
  const isOwn = (name: string): boolean => !(name in earlier) || String(earlier[name]) !== response.header(name);
  return { ...response, headers: () => response.headers().filter(([name]) => isOwn(name)) };
}

function isGone({ request, response }: NodeExchange): boolean {
  // The sockets of test tools have no such member.
  const { readable = true } = request.socket as { readonly readable?: boolean };
  return response.destroyed || !readable;
}

function hold(
  scope: TransactionScope,
  exchange: NodeExchange,
  resolve: (response: HandlerResponse) => void,
  reject: (failure: Error) => void,
): HeldResponse {
  const { request, response } = exchange;
  const hasThrown = watchExceptions(request, exchange.subject, exchange.reply);
  scopes.set(request, scope);
  scope.onFailure(reject);
  bindEvents(scope, request, response);
  response.once("close", () => {
    // HTTP/1 shows no disconnect, so the service has destroyed the response. Or the handler would answer without its body.
    if (request.httpVersionMajor === 1 || !request.complete || request.readableLength > 0) reject(callerGone());
  });
  return new HeldResponse(response, {
    onEnd: (ended) => resolve({ ...ended, isException: hasThrown() }),
    onTooLong: () => void scope.refuse(TOO_LONG),
  });
}

/** An error after the response is left to the process, as it is without nemcon. */
async function runHandler(scope: TransactionScope, next: () => unknown): Promise<void> {
  try {
    await next();
  } catch (thrown) {
    if (scope.isClosed && scope.failure === null) throw thrown;
    scope.fail(thrown);
  }
}

function byName(headers: HeaderList): Record<string, string | string[]> {
  const all = new Map<string, string | string[]>();
  for (const [name, value] of headers) {
    const earlier = all.get(name);
    all.set(name, earlier === undefined ? value : [earlier, value].flat());
  }
  return Object.fromEntries(all);
}

export async function serveOwnFetch(
  answerOf: AnswerRequest,
  context: FetchContext,
  next: () => Promise<void>,
  servePlain: () => Promise<void>,
): Promise<void> {
  const request = context.req.raw;
  const { pathname, search } = new URL(request.url);
  const answer = await answerOf({
    subject: context,
    header: request.headers.get(KEY_HEADER) ?? "",
    traceparent: request.headers.get("traceparent") ?? "",
    method: request.method,
    target: pathname + search,
    contentType: request.headers.get("content-type") ?? "",
    peekBody: (maxBytes) => peekFetchBody(request, maxBytes),
    handle: async (scope) => {
      if (request.signal.aborted) throw callerGone();
      const bindings = propertyOf(context, "env");
      hideDisconnect(propertyOf(bindings, "incoming"), propertyOf(bindings, "outgoing"));
      scopes.set(context, scope);
      // A later response would replace the middleware's, so the handler is awaited even after a failure.
      await next();
      addHeaders(context, { [TRANSACTION_HEADER]: scope.transactionId });
      return wholeResponse(context);
    },
  });
  if (answer === "exempt") return servePlain();
  if (answer === "held") return;
  const body = answer.body.length === 0 ? null : new Uint8Array(answer.body);
  const response = new Response(body, {
    status: answer.status,
    headers: answer.headers.map(([name, value]) => [name, value]),
  });
  // Until the handler has run, Hono has only the headers of earlier middleware, such as those for CORS, and merges them.
  if (scopes.has(context)) replaceResponse(context, response);
  else context.res = response;
}
