/** Connects the requests of `node:http` and of Hono with answer-once.ts. */

import type { IncomingMessage, ServerResponse } from "node:http";

import { bindEvents, replaceResponse, scopes, wholeResponse, type FetchContext } from "../exchange.ts";
import { callerGone } from "../failure-response.ts";
import { HeldResponse, TOO_LONG, type HandlerResponse, type HeaderList } from "../held-response.ts";
import type { TransactionScope } from "../scope-ports.ts";
import type { KeyedRequests } from "./answer-once.ts";
import { peekFetchBody, peekNodeBody } from "./body.ts";
import { KEY_HEADER } from "./request.ts";

export interface NodeExchange {
  /** Express shortens `url` below the path at which middleware is mounted. */
  readonly request: IncomingMessage & { readonly originalUrl?: string };
  readonly response: ServerResponse;
  /** The framework's own request, or Koa's context. */
  readonly subject: object;
}

export async function serveKeyedNode(
  requests: KeyedRequests,
  exchange: NodeExchange,
  next: () => unknown,
  servePlain: () => void,
): Promise<void> {
  const { request, response, subject } = exchange;
  const earlierHeaders = response.getHeaders();
  const run: { held?: HeldResponse } = {};
  const answer = await requests.answer({
    subject,
    header: String(request.headers[KEY_HEADER]),
    method: request.method ?? "",
    target: request.originalUrl ?? request.url ?? "",
    contentType: request.headers["content-type"] ?? "",
    peekBody: (maxBytes) => peekNodeBody(request, maxBytes),
    handle: (scope) =>
      new Promise((resolve, reject) => {
        if (isGone(exchange)) throw callerGone();
        run.held = hold(scope, exchange, resolve, reject);
        void runHandler(scope, next);
      }),
  });
  if (answer === "exempt") return servePlain();
  if (answer === "held") return run.held?.send();
  const headers = byName(answer.headers);
  if (run.held !== undefined) return run.held.replace({ ...answer, headers: { ...earlierHeaders, ...headers } });
  response.statusCode = answer.status;
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  response.end(answer.body);
}

/** After a disconnect, parsers skip the body and streams stop early. What the handler answers then must not be stored. */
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
  scopes.set(request, scope);
  scope.onFailure(reject);
  bindEvents(scope, request, response);
  response.once("close", () => reject(callerGone()));
  return new HeldResponse(response, {
    onEnd: (ended) => (isGone(exchange) ? reject(callerGone()) : resolve(ended)),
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

export async function serveKeyedFetch(
  requests: KeyedRequests,
  context: FetchContext,
  next: () => Promise<void>,
  servePlain: () => Promise<void>,
): Promise<void> {
  const request = context.req.raw;
  const { pathname, search } = new URL(request.url);
  const answer = await requests.answer({
    subject: context,
    header: request.headers.get(KEY_HEADER) ?? "",
    method: request.method,
    target: pathname + search,
    contentType: request.headers.get("content-type") ?? "",
    peekBody: (maxBytes) => peekFetchBody(request, maxBytes),
    handle: async (scope) => {
      scopes.set(context, scope);
      // A later response would replace the middleware's, so the handler is awaited even after a failure.
      await next();
      const response = await wholeResponse(context);
      if (request.signal.aborted) throw callerGone();
      return response;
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
