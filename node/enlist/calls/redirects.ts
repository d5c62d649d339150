/** The Fetch standard's rules for the request that follows a redirect. */

import { CALL_HEADER, TICKET_HEADER } from "../../../runtime/base/values/index.ts";

export const MOST_REDIRECTS = 20;

const STATUSES: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);
const BODY_HEADERS = ["content-encoding", "content-language", "content-length", "content-location", "content-type"];
const ORIGIN_HEADERS = ["authorization", "cookie", "host", "proxy-authorization"];

/** Reads the first request's body again; null: it has none, or it is a stream. */
type SpareBody = (() => string | Promise<ArrayBuffer>) | null;

export function isRedirect({ status, headers }: Response): boolean {
  return STATUSES.has(status) && headers.has("location");
}

/** To be called before the request is sent. */
export function bodyForRedirect(request: Request, { body }: RequestInit): SpareBody {
  if (typeof body === "string") return () => body;
  if (request.body === null || request.redirect !== "follow" || Symbol.asyncIterator in Object(body)) return null;
  const copy = request.clone();
  let bytes: Promise<ArrayBuffer> | undefined;
  return () => (bytes ??= copy.arrayBuffer());
}

/** @throws TypeError, as `fetch` does */
export async function redirected(request: Request, response: Response, spare: SpareBody): Promise<Request> {
  const { status } = response;
  const url = URL.parse(response.headers.get("location") ?? "", request.url);
  if (url === null || !/^https?:$/.test(url.protocol)) throw fetchFailed("the redirect has no HTTP URL");
  if (status !== 303 && request.body !== null && spare === null) throw fetchFailed("a stream can't be sent again");
  const becomesGet = status === 303 ? request.method !== "HEAD" : status < 303 && request.method === "POST";
  const headers = new Headers(request.headers);
  headers.delete(TICKET_HEADER);
  headers.delete(CALL_HEADER);
  if (becomesGet) for (const name of BODY_HEADERS) headers.delete(name);
  if (url.origin !== new URL(request.url).origin) for (const name of ORIGIN_HEADERS) headers.delete(name);
  const body = becomesGet || request.body === null || spare === null ? null : await spare();
  return new Request(url, { method: becomesGet ? "GET" : request.method, headers, body });
}

export function fetchFailed(why: string): TypeError {
  return new TypeError("fetch failed", { cause: new Error(why) });
}
