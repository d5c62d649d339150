/** Refuses requests by node:http2 to a named service. Such a request sends its headers at once, and can't wait for a ticket. */

import { connect, type ClientHttp2Stream } from "node:http2";
import { PassThrough } from "node:stream";

import { describeCall, TICKET_HEADER } from "../../../runtime/base/values/index.ts";
import { isCallToNemcon, type CurrentCallees } from "./ports.ts";

/** An array has names and values in turn. */
type RequestHeaders = Readonly<Record<string, unknown>> | unknown[];

interface Session {
  request: (this: Session, headers?: RequestHeaders, options?: unknown) => ClientHttp2Stream;
}

const BY_HTTP2 =
  "it was sent by node:http2. Call the global fetch, or pass a ticket with invite. If grpc-js has sent it from a bundle, give enlist that module as the option grpc.";

export function interceptHttp2(currentCallees: CurrentCallees): void {
  const sessions = sessionPrototype();
  const { request } = sessions;
  sessions.request = function (given, options) {
    const callees = currentCallees();
    if (callees === null) return request.call(this, given, options);
    const headers = inLowerCase(given ?? {});
    const url = urlOf(this, headers);
    const callee = url && !isCallToNemcon(url.pathname) && callees(url, headers[":method"] ?? "GET");
    if (!url || !callee || callee.isInvited(headers[TICKET_HEADER.toLowerCase()]))
      return request.call(this, given, options);
    const error = callee.refuse(`${describeCall(headers[":method"] ?? "GET", url)} can't carry a ticket: ${BY_HTTP2}`);
    // The headers may leave before the stream is reset. A malformed ticket keeps the callee from committing alone.
    const stream = request.call(this, { ...headers, [TICKET_HEADER.toLowerCase()]: "missing" }, options);
    return stream.on("error", () => undefined).destroy(error);
  };
}

/** Node does not export the class of sessions, so this makes one that has no socket. */
export function sessionPrototype(): Session {
  const session = connect("http://localhost", { createConnection: () => new PassThrough() });
  session.on("error", () => undefined).destroy();
  return Object.getPrototypeOf(session) as Session;
}

function inLowerCase(headers: RequestHeaders): Record<string, string> {
  const pairs = Array.isArray(headers)
    ? headers.flatMap((name, at) => (at % 2 === 0 ? [[name, headers[at + 1]]] : []))
    : Object.entries(headers);
  return Object.fromEntries(pairs.map(([name, value]) => [String(name).toLowerCase(), String(value)]));
}

/** A session keeps the address that it was given only under symbols. A forwarded header may name another address. */
function urlOf(session: Session, headers: Readonly<Record<string, string>>): URL | null {
  const member = (name: string): string | undefined => {
    const key = Object.getOwnPropertySymbols(session).find(({ description }) => description === name);
    return key && String(Reflect.get(session, key));
  };
  const authority = member("authority") ?? headers[":authority"];
  return URL.parse(`${member("protocol") ?? "http:"}//${authority}${headers[":path"] ?? "/"}`);
}
