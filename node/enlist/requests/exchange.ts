/** What joined requests and keyed requests both do with a framework's request and response. */

import type { EventEmitter } from "node:events";

import { within, type WorkContext } from "../core/context.ts";
import { HELD_BYTES, TOO_LONG, type HandlerResponse } from "./held-response.ts";
import { invalid } from "../options.ts";
import type { TransactionScope } from "../core/scope-ports.ts";

/** What is used of Hono's context. */
export interface FetchContext {
  readonly req: { readonly raw: Request };
  res: Response | undefined;
  /** The exception that `onError` has rendered. */
  readonly error?: unknown;
}

/** The scope of each request, for a second middleware on its way. */
export const scopes = new WeakMap<object, TransactionScope>();

/** Listeners would run in the context of the socket. */
export function bindEvents(context: WorkContext, ...emitters: EventEmitter[]): void {
  for (const emitter of emitters) {
    const emit = emitter.emit.bind(emitter);
    emitter.emit = (name, ...given: unknown[]) => within(context, () => emit(name, ...given));
  }
}

export function replaceResponse(context: FetchContext, response: Response): void {
  // Hono would merge the headers of the response that it has.
  context.res = undefined;
  context.res = response;
}

/** The headers of a redirect can't be changed, so the response is copied. */
export function addHeaders(context: FetchContext, headers: Readonly<Record<string, string>>): void {
  const { res } = context;
  if (res === undefined || Object.keys(headers).length === 0) return;
  const copy = new Response(res.body, res);
  for (const [name, value] of Object.entries(headers)) copy.headers.set(name, value);
  replaceResponse(context, copy);
}

/** Reads the handler's response to its end, and leaves a copy to be sent. */
export async function wholeResponse(context: FetchContext): Promise<HandlerResponse> {
  const response = context.res as Response;
  const body = response.body && (await wholeOf(response.body));
  if (body !== null) replaceResponse(context, new Response(body, response));
  const { status, headers } = response;
  return {
    status,
    isException: context.error !== undefined,
    header: (name) => headers.get(name) ?? "",
    headers: () => [...headers],
    bytes: () => body ?? Buffer.alloc(0),
  };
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
