/**
 * Notices the calls of a transaction that may write, and go to an address that does not join. No rollback undoes them, so their
 * transaction must not run again. They are not refused, since error trackers, searches and token endpoints use POST too.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ClientRequest } from "node:http";
import { describeCall, mayWrite, TICKET_HEADER } from "../../../runtime/base/values/index.ts";
import { runOf } from "../core/client-transact.ts";
import { currentContext, currentScope } from "../core/context.ts";
import { isLoopback } from "./addresses.ts";
import { urlOfUndici, wordsOfUndici, type UndiciRequest } from "./fetch.ts";
import { urlOfHttp } from "./http.ts";
import { isCallToNemcon, type CurrentCallees } from "./ports.ts";

let listeners: (readonly [channel: string, (message: unknown) => void])[] = [];

/** To be called where the application makes a call. @returns what notes that it has gone out with these header values */
export function outsideCallHere(call: string): ((headerValues: readonly unknown[]) => void) | null {
  const context = currentContext();
  const run = context?.kind === "scope" ? context : runOf(context);
  if (run === null) return null;
  const own = context?.kind === "scope" ? context.ticket : null;
  // A handler may forward its request's headers, with the ticket that it has used itself.
  const isInvitation = (value: unknown): boolean => value !== own && String(value).startsWith(`${run.transactionId}~`);
  return (values) => {
    if (!values.some(isInvitation)) run.once ??= `the call ${call}`;
  };
}

/** Patches nothing. */
export function watchOutsideCalls(currentCallees: CurrentCallees): void {
  const note = (method: string, urlOf: () => URL | null, headerValues: () => readonly unknown[]): void => {
    const callees = currentCallees();
    // An agent opens a tunnel by CONNECT, also for a call that only reads.
    const url = callees !== null && mayWrite(method) && method !== "CONNECT" ? urlOf() : null;
    if (!url || isCallToNemcon(url.pathname) || callees?.(url, method)) return;
    if (isLoopback(url.hostname) && currentScope()?.callPorts.includes(url.port)) return;
    // The path of a webhook is its secret.
    const noteSent = outsideCallHere(describeCall(method, { origin: url.origin, pathname: "" }));
    // The application may still add a ticket to a request of node:http, which leaves in a later tick.
    process.nextTick(() => noteSent?.(headerValues()));
  };
  for (const [channel, listener] of listeners) unsubscribe(channel, listener);
  listeners = [
    [
      "undici:request:create",
      (message) => {
        const { request } = message as { readonly request: UndiciRequest };
        note(
          request.method,
          () => urlOfUndici(request),
          () => wordsOfUndici(request),
        );
      },
    ],
    [
      "http.client.request.created",
      (message) => {
        const { request } = message as { readonly request: ClientRequest };
        note(
          request.method,
          () => urlOfHttp(request),
          () => [request.getHeader(TICKET_HEADER)],
        );
      },
    ],
    [
      "http2.client.stream.created",
      (message) => {
        const { headers } = message as { readonly headers: Readonly<Record<string, string | undefined>> };
        const urlOf = (): URL | null =>
          URL.parse(`${headers[":scheme"]}://${headers[":authority"] ?? headers["host"]}${headers[":path"]}`);
        note(headers[":method"] ?? "GET", urlOf, () => Object.values(headers));
      },
    ],
  ];
  for (const [channel, listener] of listeners) subscribe(channel, listener);
}
