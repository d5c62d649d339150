/**
 * Notices the calls of a scope that may write, and go to an address that does not join. No rollback undoes them, so their
 * transaction must not run again. They are not refused, since error trackers, searches and token endpoints use POST too.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ClientRequest } from "node:http";
import { describeCall, mayWrite, TICKET_HEADER } from "../../../runtime/values/index.ts";
import { currentScope } from "../core/context.ts";
import type { TransactionScope } from "../core/scope-ports.ts";
import { isLoopback } from "./addresses.ts";
import { urlOfUndici, wordsOfUndici, type UndiciRequest } from "./fetch.ts";
import { urlOfHttp } from "./http.ts";
import { isCallToNemcon, type CurrentCallees } from "./ports.ts";

const TICKET = TICKET_HEADER.toLowerCase();

let listeners: (readonly [channel: string, (message: unknown) => void])[] = [];

/** @param call names it, without data */
export function noteOutsideCall(scope: TransactionScope, call: string): void {
  scope.once ??= `the call ${call}`;
}

/** Patches nothing. */
export function watchOutsideCalls(currentCallees: CurrentCallees): void {
  const note = (method: string, urlOf: () => URL | null, hasTicket: () => boolean): void => {
    const scope = currentScope();
    const url = scope !== undefined && mayWrite(method) ? urlOf() : null;
    if (!scope || !url || isCallToNemcon(url.pathname) || currentCallees()?.(url, method)) return;
    if (isLoopback(url.hostname) && scope.callPorts.includes(url.port)) return;
    // The path of a webhook is its secret.
    const call = describeCall(method, { origin: url.origin, pathname: "" });
    // The application may still add a ticket to a request of node:http, which leaves in a later tick.
    process.nextTick(() => hasTicket() || noteOutsideCall(scope, call));
  };
  for (const [channel, listener] of listeners) unsubscribe(channel, listener);
  listeners = [
    [
      "undici:request:create",
      (message) => {
        const { request } = message as { readonly request: UndiciRequest };
        const hasTicket = (): boolean => wordsOfUndici(request).some((word) => String(word).toLowerCase() === TICKET);
        note(request.method, () => urlOfUndici(request), hasTicket);
      },
    ],
    [
      "http.client.request.created",
      (message) => {
        const { request } = message as { readonly request: ClientRequest };
        note(
          request.method,
          () => urlOfHttp(request),
          () => request.hasHeader(TICKET),
        );
      },
    ],
    [
      "http2.client.stream.created",
      (message) => {
        const { headers } = message as { readonly headers: Readonly<Record<string, string | undefined>> };
        const urlOf = (): URL | null =>
          URL.parse(`${headers[":scheme"]}://${headers[":authority"] ?? headers["host"]}${headers[":path"]}`);
        note(headers[":method"] ?? "GET", urlOf, () =>
          Object.keys(headers).some((name) => name.toLowerCase() === TICKET),
        );
      },
    ],
  ];
  for (const [channel, listener] of listeners) subscribe(channel, listener);
}
