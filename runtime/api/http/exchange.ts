/** What endpoints need of a request, and how they answer with a problem. */

import type { Context } from "hono";
import type { ContentfulStatusCode } from "hono/utils/http-status";
import { NemconError } from "../../base/errors/index.ts";
import { charsetOf, decodeText, WrongEncoding } from "../../base/text/index.ts";
import { traceContextIn } from "../../base/telemetry/trace-context/index.ts";
import type { Caller } from "../index.ts";
import { ORIGIN_HEADERS, originOf, type RequestOrigin } from "../../base/values/index.ts";
import type { Problem } from "./problem.ts";

/** How long a request is answered after the time that the transaction itself has, in milliseconds. */
const GRACE_MS = 5_000;
/** How long a request may take that names no time, in milliseconds. */
const USUAL_MS = 30_000;

/** @param timeoutMs how long the request says that it may take; 0: it does not */
export function callerOf(context: Context, timeoutMs = 0): Caller {
  return {
    identity: context.get("identity") as string | null,
    leftMs: timeoutMs === 0 ? USUAL_MS : timeoutMs + GRACE_MS,
    signal: context.req.raw.signal,
    traceContext: traceContextIn((name) => context.req.header(name)),
  };
}

/** Whether the caller still has the right to what it gets. @throws NemconError CALLER_REFUSED */
export function checkAgain(context: Context): void {
  (context.get("checkAgain") as () => unknown)();
}

/**
 * Reads a body of unknown length for `bodyOf`. Hono's `bodyLimit` works only where the global Request is Hono's own.
 *
 * @returns how many bytes have come; it stops when they are more than `mostBytes`
 */
export async function readChunks(context: Context, mostBytes: number): Promise<number> {
  // One buffer that grows: a list of tiny chunks would take many times their size.
  const bytes = new Uint8Array(new ArrayBuffer(0, { maxByteLength: mostBytes }));
  const body: ReadableStream<Uint8Array> | null = context.req.raw.body;
  // To cancel it would close the connection before the answer.
  for await (const chunk of body?.values({ preventCancel: true }) ?? []) {
    const sizeBytes = bytes.length + chunk.length;
    if (sizeBytes > mostBytes) return sizeBytes;
    bytes.buffer.resize(sizeBytes);
    bytes.set(chunk, sizeBytes - chunk.length);
  }
  context.set("body", bytes.slice());
  return bytes.length;
}

/** @throws NemconError INVALID_REQUEST */
export async function bodyOf(context: Context): Promise<string> {
  const { req } = context;
  const bytes = (context.get("body") as Uint8Array | undefined) ?? new Uint8Array(await req.arrayBuffer());
  try {
    return decodeText(bytes, { charset: charsetOf(req.header("content-type")) });
  } catch (thrown) {
    if (!(thrown instanceof WrongEncoding)) throw thrown;
    throw new NemconError("INVALID_REQUEST", `the body: ${thrown.message}, or name its charset in the Content-Type`);
  }
}

/** The body. An empty one counts as an object without keys, and so does the `null` of generated clients in Go. */
export async function textOf(context: Context): Promise<string> {
  const body = await bodyOf(context);
  return body === "" || body.trim() === "null" ? "{}" : body;
}

/** A whole number in the query. @throws NemconError INVALID_REQUEST */
export function wholeOf(context: Context, name: string, otherwise: number): number {
  const text = context.req.query(name);
  if (text === undefined) return otherwise;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new NemconError("INVALID_REQUEST", `${name}=${text}: expected a whole number.`);
}

export function answer(context: Context, { status, headers, body }: Problem): Response {
  return context.body(JSON.stringify(body), status as ContentfulStatusCode, {
    ...headers,
    "Content-Type": "application/problem+json",
  });
}

/** The request for which a caller begins a transaction. Its trace id comes with the header traceparent. */
export function originIn({ req }: Context): RequestOrigin {
  return originOf(req.header(ORIGIN_HEADERS.request) ?? "", req.header(ORIGIN_HEADERS.key));
}
