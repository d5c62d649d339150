/** By what an operator finds a transaction that a request has begun (docs/operate/operations.md#finding-an-order). */

/** The header of a response with the id of its transaction. */
export const TRANSACTION_HEADER = "Nemcon-Transaction";
/** The headers of a begin over HTTP with the fields of its origin. */
export const ORIGIN_HEADERS = { request: "Nemcon-Request", key: "Nemcon-Request-Key" } as const;

/** Each field is empty if it is not known. */
export interface RequestOrigin {
  /** The method and the path. */
  readonly request: string;
  /** The Idempotency-Key as its client has sent it. */
  readonly key: string;
  readonly traceId: string;
}

export const NO_ORIGIN: RequestOrigin = { request: "", key: "", traceId: "" };
const MOST_CHARACTERS = 256;

/** A query may have a credential, so it is left out. */
export function originOf(request: string, key = "", traceparent = ""): RequestOrigin {
  return {
    request: request.slice(0, MOST_CHARACTERS).replace(/[?#].*/s, ""),
    key: key.slice(0, MOST_CHARACTERS),
    traceId: traceIdIn(traceparent),
  };
}

/** Takes a header traceparent, or a trace id alone. @returns empty: the text is neither */
export function traceIdIn(text: string): string {
  return /^(?:[\da-f]{2}-)?([\da-f]{32})(?:-|$)/.exec(text)?.[1] ?? "";
}
