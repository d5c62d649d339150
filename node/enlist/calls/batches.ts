/** Recognizes clients that send several calls in one request, which could carry the ticket of only one caller. */

import { propertyOf } from "../properties.ts";

export const BATCH =
  "is a batch, whose calls may belong to other transactions. Turn batching off: in tRPC, use httpLink in place of httpBatchLink. Send a batch of one transaction's own calls by tx.on(name).fetch.";

/** A batch of one call counts too, so that a test with one request at a time meets the refusal. */
export function isBatch(url: URL, body: unknown): boolean {
  const text = typeof body === "string" || Buffer.isBuffer(body) ? body : "";
  const isOfTrpc =
    url.searchParams.get("batch") === "1" &&
    (url.searchParams.has("input") || /^{(}|"\d+":)/.test(text.slice(0, 16).toString()));
  return isOfTrpc || isListOfCalls(text);
}

/** GraphQL and JSON-RPC send a batch as a JSON array. */
function isListOfCalls(body: string | Buffer): boolean {
  if (body.indexOf("[") !== 0) return false;
  try {
    const [first] = JSON.parse(body.toString()) as unknown[];
    const query = propertyOf(first, "query");
    const isNamed = ["operationName", "jsonrpc"].some((key) => typeof propertyOf(first, key) === "string");
    return (
      isNamed ||
      (typeof query === "string" && /^\s*(?:{|#|(?:query|mutation|subscription|fragment)\b[^{]*{)/.test(query))
    );
  } catch {
    return false;
  }
}
