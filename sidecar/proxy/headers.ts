/** The headers that pass the proxy. They stay in Node's raw form, a flat list of names and values, and so keep their spelling. */

import type { IncomingMessage } from "node:http";

import { CONTEXT_HEADER } from "../../runtime/base/values/index.ts";

export type RawHeaders = string[];
type Head = Pick<IncomingMessage, "headers" | "rawHeaders">;

/** Node's own limit is below what browsers' cookies and applications' responses reach. */
export const MAX_HEADER_BYTES = 64 * 1_024;

/** The proxy's name in the header Via. */
export const PSEUDONYM = "nemcon";

/** The headers of one connection, and nemcon's own. CGI reads Nemcon_Ticket as Nemcon-Ticket, so all such spellings count. */
const NEVER_PASSED =
  "connection|keep-alive|proxy-connection|http2-settings|te|trailer|upgrade|expect|nemcon[^a-z](?:ticket|context|call|accept|failure|rollback|library|connections)";
const droppedWith = (names: string): RegExp => new RegExp(`^(?:${NEVER_PASSED}|${names})$`, "i");
const OF_REQUEST = droppedWith("baggage|x-forwarded-for");
const OF_CALL = droppedWith("baggage|host");
const OF_RESPONSE = droppedWith("transfer-encoding");
/** Without these a message would be read in another way, so the header Connection can't remove them. */
const ALWAYS_KEPT: ReadonlySet<string> = new Set(["host", "content-length", "transfer-encoding"]);
const DISPOSITION = /^content-disposition$/i;

/** OpenTelemetry copies the header baggage from a request to its calls, so the context travels there too. */
const IN_BAGGAGE = /^\s*nemcon\s*=\s*(\w*)/;

export function without(headers: readonly string[], dropped: RegExp): RawHeaders {
  const kept: RawHeaders = [];
  for (let at = 0; at < headers.length; at += 2) {
    const name = headers[at] ?? "";
    if (!dropped.test(name)) kept.push(name, headers[at + 1] ?? "");
  }
  return kept;
}

/** Node decodes a Content-Disposition that follows Content-Length, and so garbles or refuses a file name that is not ASCII. */
export function inSendingOrder(headers: RawHeaders): RawHeaders {
  const others = without(headers, DISPOSITION);
  if (others.length === headers.length) return headers;
  return [...headers.filter((_, at) => DISPOSITION.test(headers[at - (at % 2)] ?? "")), ...others];
}

/** A message's headers without those that its header Connection names (RFC 9110, 7.6.1). */
function endToEnd({ headers, rawHeaders }: Head): RawHeaders {
  const options = (headers.connection?.toLowerCase().split(",") ?? []).map((name) => name.trim());
  const named = new Set(options.filter((name) => name in headers && name !== "keep-alive" && !ALWAYS_KEPT.has(name)));
  if (named.size === 0) return rawHeaders;
  return rawHeaders.filter((_, at) => !named.has(rawHeaders[at - (at % 2)]?.toLowerCase() ?? ""));
}

/** The headers of a request for its next hop, with this one in Via and Max-Forwards (RFC 9110, 7.6.2 and 7.6.3). */
function forwarded(request: IncomingMessage, dropped: RegExp): RawHeaders {
  const headers = [...without(endToEnd(request), dropped), "Via", `${request.httpVersion} ${PSEUDONYM}`];
  const left = forwardsLeft(request);
  return left === null ? headers : [...without(headers, /^max-forwards$/i), "Max-Forwards", String(left - 1)];
}

/** @returns null: the request may be forwarded without a limit */
export function forwardsLeft({ method, headers }: IncomingMessage): number | null {
  const value = method === "OPTIONS" || method === "TRACE" ? String(headers["max-forwards"]) : "";
  return /^\d+$/.test(value) ? Math.min(Number(value), Number.MAX_SAFE_INTEGER) : null;
}

export function headersForApplication(request: IncomingMessage, context: string): RawHeaders {
  const headers = forwarded(request, OF_REQUEST);
  const { host, "x-forwarded-for": earlier } = request.headers;
  // Without this header every client would look local to the application.
  const client = request.socket.remoteAddress ?? "unknown";
  headers.push("X-Forwarded-For", earlier === undefined ? client : `${String(earlier)}, ${client}`);
  headers.push(CONTEXT_HEADER, context, "baggage", [`nemcon=${context}`, ...otherBaggage(request)].join());
  // A request of HTTP/1.0 may lack its host, and goes on as one of HTTP/1.1.
  if (host === undefined) headers.push("Host", "localhost");
  return headers;
}

export function headersForCallee(call: IncomingMessage, origin: URL): RawHeaders {
  const baggage = otherBaggage(call).join();
  return ["Host", origin.host, ...forwarded(call, OF_CALL), ...(baggage === "" ? [] : ["baggage", baggage])];
}

export function headersForClient(response: Head): RawHeaders {
  return without(endToEnd(response), OF_RESPONSE);
}

/** Whether the client sends its body only after a 100. Node has refused all other expectations. */
export function expectsContinue({ headers, httpVersion }: IncomingMessage): boolean {
  return headers.expect !== undefined && httpVersion === "1.1";
}

/** @returns undefined: the call names none */
export function contextOf(call: IncomingMessage): string | undefined {
  const inBaggage = (): string | undefined => baggageOf(call).flatMap((each) => IN_BAGGAGE.exec(each)?.[1] ?? [])[0];
  return headerOf(call, CONTEXT_HEADER) || inBaggage() || undefined;
}

export function headerOf({ headers }: IncomingMessage, name: string): string | undefined {
  return headers[name.toLowerCase()]?.toString();
}

function baggageOf(message: IncomingMessage): string[] {
  return headerOf(message, "baggage")?.split(",") ?? [];
}

function otherBaggage(message: IncomingMessage): string[] {
  return baggageOf(message).filter((each) => each !== "" && !IN_BAGGAGE.test(each));
}
