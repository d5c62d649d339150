/** Warns of clients that send several calls in one request, since that request carries the ticket of only one caller. */

import { propertyOf } from "../../properties.ts";
import { warnOnce } from "../../warnings.ts";

/** A batch of one call counts too, so that a test with one request at a time shows the warning. */
export function warnOfBatch(url: URL, body: unknown): void {
  if (url.searchParams.get("batch") !== "1" && !isListOfCalls(body)) return;
  warnOnce(
    "NEMCON_BATCHED_CALL",
    `A call to ${url.origin} is a batch. If requests share the batching client, their calls run in each other's transactions. Turn batching off: in tRPC, use httpLink in place of httpBatchLink (docs/reference/joined-requests.md).`,
  );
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
