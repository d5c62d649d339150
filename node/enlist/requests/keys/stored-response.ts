/** The value that a request stores with its key, and the response that a repeated request gets from it. */

import { deflateSync, inflateSync } from "node:zlib";

import { limits, TRANSACTION_HEADER, type RequestOrigin } from "../../../../runtime/base/values/index.ts";
import { propertyOf } from "../../properties.ts";
import { warnOnce } from "../../warnings.ts";
import type { HandlerResponse, HeaderList } from "../held-response.ts";
import { invalid } from "../../options.ts";

export interface WholeResponse {
  readonly status: number;
  readonly headers: HeaderList;
  readonly body: Buffer;
}

/** Only the console reads it, so a release that does not know it takes the value all the same. */
export type StoredOrigin = Pick<RequestOrigin, "key" | "request">;

/** The Python package has the same format. `request` is the fingerprint, and `body` is deflated and in base64. */
export type StoredResponse = { readonly version: 1; readonly origin?: StoredOrigin } & (
  | {
      readonly kind: "response";
      readonly request: string;
      readonly status: number;
      readonly headers: HeaderList;
      readonly body: string;
    }
  | { readonly kind: "too-large"; readonly request: string; readonly status: number }
  | { readonly kind: "refused" }
);

/** A cookie is often a credential, which must not rest in a journal. The others describe one transmission. */
const UNSTORED: ReadonlySet<string> = new Set([
  "set-cookie",
  "date",
  "connection",
  "keep-alive",
  "transfer-encoding",
  "content-length",
]);
const REPLAYED: HeaderList = [["idempotent-replayed", "true"]];
const NOT_STORED =
  "A response is too large to store with its Idempotency-Key. Its request commits once, and a repeat gets the status 410. Answer with a reference to the data.";

export type ResponseToStore = Pick<HandlerResponse, "status" | "headers" | "bytes">;

export function toStored(request: string, response: ResponseToStore, origin: StoredOrigin): StoredResponse {
  const { status } = response;
  const headers = response.headers().filter(([name]) => !UNSTORED.has(name));
  const body = deflateSync(response.bytes()).toString("base64");
  const stored = { version: 1, kind: "response", origin, request, status, headers, body } as const;
  if (JSON.stringify(stored).length <= limits.keyValueLength) return stored;
  warnOnce("NEMCON_RESPONSE_NOT_STORED", NOT_STORED);
  return { version: 1, kind: "too-large", origin, request, status };
}

/** @returns null: the earlier request was refused, and this one may run @throws NemconError for an unknown format */
export function replayOf(stored: StoredResponse, request: string): WholeResponse | null {
  if (propertyOf(stored, "version") !== 1)
    throw invalid("The response of this Idempotency-Key is stored in an unknown format. Upgrade the library.");
  if (stored.kind === "refused") return null;
  if (stored.request !== request)
    return refusal(422, "KEY_REUSED", "This Idempotency-Key was used for a request with another method, URL or body.");
  const { status } = stored;
  if (stored.kind === "response")
    return { status, headers: [...stored.headers, ...REPLAYED], body: inflateSync(Buffer.from(stored.body, "base64")) };
  const message = `This request was carried out, and answered with the status ${status}. That response was too large to store.`;
  return refusal(410, "MESSAGE_TOO_LARGE", message, REPLAYED);
}

export function refusal(status: number, reason: string, message: string, headers: HeaderList = []): WholeResponse {
  const body = Buffer.from(JSON.stringify({ reason, message }));
  return { status, headers: [["content-type", "application/json"], ...headers], body };
}

/** @param transaction empty: none has begun */
export function withTransaction(response: WholeResponse, transaction: string): WholeResponse {
  if (transaction === "") return response;
  const name = TRANSACTION_HEADER.toLowerCase();
  return { ...response, headers: [...response.headers.filter(([each]) => each !== name), [name, transaction]] };
}
