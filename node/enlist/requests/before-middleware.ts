/**
 * A request with a ticket may only read until it has joined. A route in front of the middleware would otherwise commit
 * alone, since the probe of another route proves the whole address.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { IncomingMessage, ServerResponse } from "node:http";
import { TICKET_HEADER } from "../../../runtime/base/values/index.ts";
import { storage, within } from "../core/context.ts";
import type { ReadOnlyCall } from "../core/read-only-call.ts";
import { scopes } from "./exchange.ts";

const REQUEST_START = "http.server.request.start";

export function guardUntilJoined(): void {
  unsubscribe(REQUEST_START, guard);
  subscribe(REQUEST_START, guard);
}

function guard(message: unknown): void {
  const { request, response } = message as { readonly request: IncomingMessage; readonly response: ServerResponse };
  if (request.headers[TICKET_HEADER.toLowerCase()] === undefined) return;
  const call: ReadOnlyCall = { kind: "unjoined", isOver: false, hasRefusedWrite: false, hasTicket: true };
  response.once("close", () => (call.isOver = call.hasJoined === true));
  // The body's listeners would run in the context of the socket.
  const emit = request.emit.bind(request);
  request.emit = (name: string, ...given: unknown[]) =>
    scopes.has(request) ? emit(name, ...given) : within(storage.getStore() ?? call, () => emit(name, ...given));
  // The server calls its listeners next, and leaves this context when they have returned.
  storage.enterWith(call);
}
