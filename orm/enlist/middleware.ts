/**
 * Opens a scope for a request with a ticket, and answers only when it is prepared. A status below 500 prepares, because
 * existing callers handle a 404 and go on. A 5xx or a closed connection rolls back.
 */

import type { EventEmitter } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { Readable } from "node:stream";

import { NemconError } from "../../runtime/errors/index.ts";
import { propertyOf } from "../endings.ts";
import { ticketIn, type TicketHeader } from "../join.ts";
import { awaitedWithin, currentScope, within, type Unjoined, type WorkContext } from "./context.ts";
import { BAD_TICKET, failureResponse } from "./failure-response.ts";
import { HELD_BYTES, HeldResponse, TOO_LONG } from "./held-response.ts";
import { bindStream } from "./lazy-results.ts";
import { invalid } from "./options.ts";
import { examineResponse } from "./rollback-if.ts";
import type { EnlistedPool } from "./scope-ports.ts";
import { RunningScope } from "./scope.ts";

/** What is used of Hono's context. */
interface FetchContext {
  readonly req: { readonly raw: Request };
  res: Response | undefined;
}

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
const CALL = "nemcon-call";
/** The scope of each request, for a second middleware on its way. */
const scopes = new WeakMap<object, RunningScope>();

const handlerFailed = (): Error =>
  new NemconError("NOT_ACTIVE", "The service's handler has answered with a 5xx status, so its request is rolled back.");
const callerGone = (): Error =>
  new NemconError("NOT_ACTIVE", "The caller has disconnected, so its request is rolled back.");

export function middlewareOf(pool: EnlistedPool): ServiceMiddleware {
  return ((first: object, second: object, next?: () => unknown) => {
    if (typeof second === "function" && propertyOf(propertyOf(first, "req"), "raw") !== undefined)
      return serveFetch(pool, first as FetchContext, second as () => Promise<void>);
    if (typeof second === "function" && propertyOf(propertyOf(first, "res"), "writeHead") !== undefined)
      return serveKoa(pool, first as KoaContext, second as () => Promise<void>);
    if (typeof next !== "function")
      throw invalid(
        "The middleware takes (request, response, next), or (context, next) of Hono or Koa (docs/use/orms.md).",
      );
    // Fastify wraps the request and the response.
    const [request, response] = "writeHead" in second ? [first, second] : [first, second].map(rawOf);
    return serveNode(pool, request as IncomingMessage, response as ServerResponse, next);
  }) as ServiceMiddleware;
}

function rawOf(wrapper: object): unknown {
  return propertyOf(wrapper, "raw");
}

/** @returns null: the header is missing or malformed */
function scopeFor(pool: EnlistedPool, header: TicketHeader, call: unknown): RunningScope | null {
  try {
    return new RunningScope(pool, { ticket: ticketIn(header, true) as string, call });
  } catch {
    return null;
  }
}

/** Koa writes the response after its middleware has returned, and turns errors into responses, such as a 404. */
function serveKoa(pool: EnlistedPool, context: KoaContext, next: () => Promise<void>): Promise<void> {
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
    serveNode(pool, context.req, context.res, () => resolve(handle()));
  });
}

function serveNode(pool: EnlistedPool, request: IncomingMessage, response: ServerResponse, next: () => unknown): void {
  const header = request.headers[HEADER];
  const { required = false, strict = false } = pool.options;
  if (header === undefined && !required) return void within(strict ? plainRequest(request, response) : undefined, next);
  if (scopes.has(request)) return void within(scopes.get(request), next);
  const scope = scopeFor(pool, header, request.headers[CALL]);
  if (scope === null) return void response.writeHead(BAD_TICKET.status, BAD_TICKET.headers).end(BAD_TICKET.body);
  scopes.set(request, scope);
  holdUntilClosed(scope, response);
  bindEvents(scope, request, response);
  scope
    .open()
    .then(() => scope.failure ?? within(scope, next))
    .catch((thrown: unknown) => {
      if (!scope.isClosed || scope.failure !== null) scope.fail(thrown);
      else throw thrown;
    });
}

function holdUntilClosed(scope: RunningScope, response: ServerResponse): void {
  let ownFailure: Error | null = null;
  let answering: Promise<unknown> | null = null;
  const answer = (): void =>
    void (answering ??= scope
      .close()
      .then(
        () => held.send(),
        (failure: unknown) =>
          failure === ownFailure || failure === scope.rollbackMark
            ? held.send()
            : held.replace(failureResponse(failure)),
      )
      .catch((thrown: unknown) => response.destroy(thrown as Error)));
  const held: HeldResponse = new HeldResponse(response, {
    onEnd: (ended) => {
      if (ended.status >= 500) ownFailure = handlerFailed();
      if (ownFailure === null) examineResponse(scope, ended);
      else scope.fail(ownFailure);
      answer();
    },
    onTooLong: () => void scope.refuse(TOO_LONG),
  });
  scope.onFailure(answer);
  if (response.destroyed) scope.fail(callerGone());
  response.once("close", () => scope.isClosed || scope.fail(callerGone()));
}

function plainRequest(request: IncomingMessage, response: ServerResponse): Unjoined {
  const context: Unjoined = { kind: "unjoined", isOver: false };
  bindEvents(context, request);
  response.once("close", () => (context.isOver = true));
  return context;
}

/** Listeners would run in the context of the socket. */
function bindEvents(context: WorkContext, ...emitters: EventEmitter[]): void {
  for (const emitter of emitters) {
    const emit = emitter.emit.bind(emitter);
    emitter.emit = (name, ...given: unknown[]) => within(context, () => emit(name, ...given));
  }
}

async function serveFetch(pool: EnlistedPool, context: FetchContext, next: () => Promise<void>): Promise<void> {
  const request = context.req.raw;
  const header = request.headers.get(HEADER);
  if (header === null && pool.options.required !== true) {
    const plain: Unjoined = { kind: "unjoined", isOver: false };
    return awaitedWithin(pool.options.strict === true ? plain : undefined, next).finally(() => (plain.isOver = true));
  }
  const outer = currentScope();
  if (header !== null && outer?.ticket === header && !outer.isClosed) return next();
  // Hono would merge the headers of the response that it has.
  const answer = (response: Response): void => void ((context.res = undefined), (context.res = response));
  const scope = scopeFor(pool, header, request.headers.get(CALL));
  if (scope === null) return answer(new Response(BAD_TICKET.body, BAD_TICKET));
  let ownFailure: Error | null = null;
  try {
    request.signal.addEventListener("abort", () => scope.isClosed || scope.fail(callerGone()), { once: true });
    await scope.run(async () => {
      // A signal that has aborted before calls no listener.
      if (request.signal.aborted) throw callerGone();
      await next();
      const response = context.res as Response;
      if (response.status >= 500) throw (ownFailure = handlerFailed());
      const body = response.body && (await wholeOf(response.body));
      if (body !== null) answer(new Response(body, response));
      const { status, headers } = response;
      examineResponse(scope, {
        status,
        header: (name) => headers.get(name) ?? "",
        bytes: () => body ?? Buffer.alloc(0),
      });
    });
  } catch (failure) {
    if (failure === ownFailure || failure === scope.rollbackMark) return;
    const { body, ...head } = failureResponse(failure);
    answer(new Response(body, head));
  }
}

/** A stream may still run statements. A body in one piece has no limit. */
async function wholeOf(body: AsyncIterable<Uint8Array>): Promise<Buffer<ArrayBuffer>> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    if (bytes > HELD_BYTES) throw invalid(TOO_LONG);
    chunks.push(chunk);
    bytes += chunk.length;
  }
  return Buffer.concat(chunks);
}
