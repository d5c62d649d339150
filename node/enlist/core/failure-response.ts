/** The response of a request whose part has failed. It replaces the handler's, and tells the caller the cause. */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import { printable, SERIALIZABLE_RERUN } from "../../../runtime/base/values/index.ts";
import { propertyOf } from "../properties.ts";
import { warnOnce } from "../warnings.ts";
import { isOutage } from "./outage.ts";
import { isUnverified } from "./unverified.ts";

export interface FailureResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** The reasons with which a database or a coordinator refuses a made-up ticket. */
const OF_UNKNOWN_TICKET: ReadonlySet<string> = new Set([
  "TICKET_REFUSED",
  "NOT_MINE",
  "INVALID_TRANSACTION_ID",
  "UNKNOWN_TRANSACTION",
  "RECORD_LOST",
]);

/** A bad ticket is its sender's error. All get the same answer, which tells a stranger nothing about the service. */
export const BAD_TICKET = responseOf(
  400,
  "TICKET_REFUSED",
  "The request has no ticket that is valid here. Check that the caller names the participant of this service's database.",
);

export const PAST_PROXY_DETAIL =
  "This call is made within a transaction, and has no ticket, so it would commit alone. Name this service in the caller's services or NEMCON_SERVICES, send the call to a --call port of the caller's sidecar, or make it in outside.";

/** For a request that writes, and has the context of a proxy's transaction without a ticket. */
export const PAST_PROXY = responseOf(500, "INVALID_REQUEST", PAST_PROXY_DETAIL);

export const UNMARKED_DETAIL =
  "This service takes a write only with a ticket, or with the header Nemcon-Context: none. Name it in the caller's services, call it in outside, or open the route by the option plain or NEMCON_PLAIN.";

/** For a request that writes, and says nothing of a transaction. */
export const UNMARKED = responseOf(403, "INVALID_REQUEST", UNMARKED_DETAIL);

/** For a call whose key would be ignored, while no other key keeps its transaction from being repeated. */
export const KEY_WITHOUT_HOLDER = responseOf(
  500,
  "INVALID_REQUEST",
  "This call has an Idempotency-Key, and its transaction has none, so a repeat would take effect again. Give the key to the caller's transact, or leave the header out.",
);

/** For a request with a ticket whose response has the status 200 after a failure too. */
export const HIDDEN_STATUS = responseOf(
  500,
  "INVALID_REQUEST",
  "The status of gRPC, gRPC-Web or a stream of Connect can't be read by this middleware, so a failure would commit. Use unary calls of Connect's own protocol, or a server of grpc-js.",
);

export const handlerFailed = (): Error =>
  new NemconError("NOT_ACTIVE", "The service's handler has answered with a 5xx status, so its request is rolled back.");
export const callerGone = (): Error =>
  new NemconError("NOT_ACTIVE", "The caller has disconnected, so its request is rolled back.");

export function isUnknownTicket(reason: string): boolean {
  return OF_UNKNOWN_TICKET.has(reason);
}

export function failureResponse(failure: unknown, transaction = ""): FailureResponse {
  const [reason, detail] = causeOf(failure);
  if (reason !== "CONFLICT" && reason !== "TICKET_REFUSED" && !isCancelled(failure))
    warnOnce("NEMCON_ROLLED_BACK", `A joined request was rolled back: ${String(failure)}`, reason, transaction);
  if (!isUnverified(failure)) return responseOf(500, reason, detail);
  if (isUnknownTicket(reason)) return BAD_TICKET;
  return responseOf(500, reason, "The service could not check the ticket. Its log has the error.");
}

/** The participant cancels the lock wait of an aborted transaction. A statement_timeout differs only in its text. */
export function isCancelled(failure: unknown): boolean {
  if (propertyOf(failure, "code") === "ER_QUERY_INTERRUPTED") return true;
  return propertyOf(failure, "code") === "57014" && String(failure).endsWith("due to user request");
}

function responseOf(status: number, reason: string, detail: string): FailureResponse {
  const header = printable(`${reason} ${detail}`);
  return {
    status,
    headers: { "content-type": "application/json", "nemcon-failure": header },
    body: JSON.stringify({ reason, message: detail }),
  };
}

/** A driver's message may have data or addresses, so only the service's own log gets it. */
export function causeOf(failure: unknown): [reason: string, detail: string] {
  if (NemconError.is(failure) && failure.message.endsWith("not for this database"))
    return [
      failure.reason,
      `${failure.message}. Check that the caller names the participant of this service's database.`,
    ];
  if (NemconError.is(failure)) return [failure.reason, failure.message];
  const outcome = propertyOf(failure, "outcome") as { readonly reason: string; readonly detail: string } | undefined;
  if (propertyOf(outcome, "isOverloaded") === true) return ["OVERLOADED", outcome?.detail ?? ""];
  if (propertyOf(outcome, "isUnavailable") === true) return ["RESOURCE_FAILED", outcome?.detail ?? ""];
  if (outcome !== undefined) return [outcome.reason === "CONFLICT" ? "CONFLICT" : "NOT_ACTIVE", outcome.detail];
  const code = propertyOf(failure, "code");
  const message = String(propertyOf(failure, "message"));
  if (message.startsWith(SERIALIZABLE_RERUN)) return ["CONFLICT", message.slice("CONFLICT ".length)];
  if (code === "40001" || code === "40P01") return ["CONFLICT", `The service has lost a conflict (SQLSTATE ${code}).`];
  const known = typeof code === "string" ? ` with ${code}` : "";
  return [
    isOutage(failure) ? "RESOURCE_FAILED" : "OPERATION_FAILED",
    `The service's part has failed${known}. Its log has the error.`,
  ];
}
