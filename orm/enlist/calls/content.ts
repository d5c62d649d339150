/** What a request asks for, by which a repeat is told from another request to the same path. */

import { createHash } from "node:crypto";

export interface CallContent {
  readonly query: string;
  /** By their names in lower case. */
  readonly headers: Readonly<Record<string, unknown>>;
  /** null: the body can't be read before it is sent. */
  readonly bodyDigest: string | null;
}

export type Sameness = "same" | "different" | "unknown";

/** Each try has its own ticket and its own span. */
const OF_ONE_TRY = /^(nemcon-.*|traceparent|tracestate|baggage|sentry-trace|grpc-trace-bin|b3|x-b3-.*|x-datadog-.*)$/;
const CREDENTIALS = /^(authorization|cookie)$/;

/** @returns null unless all chunks are texts or bytes */
export function digestOf(chunks: readonly unknown[]): string | null {
  const hash = createHash("sha256");
  for (const chunk of chunks) {
    if (typeof chunk === "string" || chunk instanceof URLSearchParams) hash.update(String(chunk));
    else if (ArrayBuffer.isView(chunk)) hash.update(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength));
    else return null;
  }
  return hash.digest("base64");
}

/** @param status with which the first request was refused */
export function samenessOf(first: CallContent, status: number, second: CallContent): Sameness {
  if (first.query !== second.query) return "different";
  if (first.bodyDigest === null || second.bodyDigest === null) return "unknown";
  // A client draws a new boundary whenever it encodes a form.
  const isMultipart = String(first.headers["content-type"]).startsWith("multipart/");
  if (first.bodyDigest !== second.bodyDigest) return isMultipart ? "unknown" : "different";
  const hasSameHeaders = Object.keys({ ...first.headers, ...second.headers })
    .filter((name) => !OF_ONE_TRY.test(name) && !(status === 401 && CREDENTIALS.test(name)))
    .every((name) => JSON.stringify(first.headers[name]) === JSON.stringify(second.headers[name]));
  // A header that differs may count the tries, or name another tenant.
  return hasSameHeaders ? "same" : "unknown";
}
