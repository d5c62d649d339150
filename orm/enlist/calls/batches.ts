/** Recognizes clients that send several calls in one request, which could carry the ticket of only one caller. */

import { propertyOf } from "../../properties.ts";

export const BATCH =
  "is a batch, whose calls may belong to other transactions. Turn batching off: in tRPC, use httpLink in place of httpBatchLink. Send a batch of one transaction's own calls by invite.";

/** A batch of one call counts too, so that a test with one request at a time meets the refusal. */
export function isBatch(url: URL, body: unknown): boolean {
  return url.searchParams.get("batch") === "1" || isListOfCalls(body);
}

/** GraphQL and JSON-RPC send a batch as a JSON array. */
function isListOfCalls(body: unknown): boolean {
  if (typeof body !== "string" && !Buffer.isBuffer(body)) return false;
  if (body.indexOf("[") !== 0) return false;
  try {
    const [first] = JSON.parse(body.toString()) as unknown[];
    return ["query", "operationName", "jsonrpc"].some((key) => typeof propertyOf(first, key) === "string");
  } catch {
    return false;
  }
}
