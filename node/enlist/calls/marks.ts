/**
 * The header Nemcon-Context on writes that get no ticket. By it an enlisted service takes a call that is meant to commit
 * alone, and refuses one from within a transaction whose option `services` lacks that service.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ClientRequest, IncomingMessage } from "node:http";
import {
  CONTEXT_HEADER,
  FAILURE_HEADER,
  isContextOfTransaction,
  TICKET_HEADER,
} from "../../../runtime/base/values/index.ts";
import { urlOfUndici, type UndiciRequest } from "./fetch.ts";
import { urlOfHttp } from "./http.ts";
import type { CallMark, MarkOf } from "./ports.ts";

interface Exchange<Request, Response> {
  readonly request: Request;
  readonly response: Response;
}

/** A response arrives in the context of its connection. */
const marks = new WeakMap<object, CallMark>();

let listeners: Readonly<Record<string, (message: unknown) => void>> = {};

export function markCalls(markOf: MarkOf): void {
  for (const [name, listener] of Object.entries(listeners)) unsubscribe(name, listener);
  listeners = listenersOf(markOf);
  for (const [name, listener] of Object.entries(listeners)) subscribe(name, listener);
}

function listenersOf(markOf: MarkOf): typeof listeners {
  return {
    "undici:request:create": (message) => {
      const { request } = message as Exchange<UndiciRequest, never>;
      const mark = markOf(request.method, () => urlOfUndici(request));
      if (mark === null || typeof request.headers === "string") return;
      const { headers } = request;
      if (!takesMark(valueIn(headers, TICKET_HEADER), valueIn(headers, CONTEXT_HEADER))) return;
      const forwarded = placeIn(headers, CONTEXT_HEADER);
      if (forwarded >= 0) headers.splice(forwarded, 2);
      request.addHeader(CONTEXT_HEADER, mark.context);
      marks.set(request, mark);
    },
    "undici:request:headers": (message) => {
      const { request, response } = message as Exchange<object, { readonly headers: readonly unknown[] }>;
      marks.get(request)?.noteAnswer(valueIn(response.headers, FAILURE_HEADER));
    },
    "http.client.request.created": (message) => {
      const { request } = message as Exchange<ClientRequest, never>;
      const mark = markOf(request.method, () => urlOfHttp(request));
      if (mark === null || !takesMark(request.getHeader(TICKET_HEADER), request.getHeader(CONTEXT_HEADER))) return;
      if (!request.headersSent) request.setHeader(CONTEXT_HEADER, mark.context);
      marks.set(request, mark);
    },
    "http.client.response.finish": (message) => {
      const { request, response } = message as Exchange<object, IncomingMessage>;
      marks.get(request)?.noteAnswer(response.headers[FAILURE_HEADER.toLowerCase()]?.toString());
    },
  };
}

/** A ticket from `invite` speaks for itself, and the context of a proxy's transaction is for a --call port. */
export function takesMark(ticket: unknown, context: unknown): boolean {
  return ticket === undefined && !isContextOfTransaction(context);
}

/** @param headers names and values in turn, as texts or bytes */
function placeIn(headers: readonly unknown[], name: string): number {
  return headers.findIndex((each, at) => at % 2 === 0 && String(each).toLowerCase() === name.toLowerCase());
}

function valueIn(headers: readonly unknown[], name: string): string | undefined {
  const at = placeIn(headers, name);
  return at < 0 ? undefined : String(headers[at + 1]);
}
