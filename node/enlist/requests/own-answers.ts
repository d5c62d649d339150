/** What a client is told when the transaction of its request has failed (docs/use/keys.md#the-middlewares-own-answers). */

import type { Aborted, Committed, Outcome } from "../../client/index.ts";
import { aborts, NemconError } from "../../../runtime/base/errors/index.ts";
import { propertyOf } from "../properties.ts";
import { causeOf } from "../core/failure-response.ts";
import type { HeaderList } from "./held-response.ts";
import { refusal, type WholeResponse } from "./keys/stored-response.ts";

export const RETRY_SOON: HeaderList = [["retry-after", "1"]];
export const IN_PROGRESS = refusal(
  409,
  "KEY_IN_PROGRESS",
  "A request with this Idempotency-Key is in progress. Retry with the same key.",
  RETRY_SOON,
);

const FORGOTTEN = refusal(
  410,
  "KEY_EXPIRED",
  "A request with this Idempotency-Key may have been carried out, and its response is lost. Check that before you send it with a new key.",
);

const MESSAGES = {
  500: "The request has failed. The service's log has the error.",
  503: "The request could not be completed now. Retry it, with the same Idempotency-Key if it has one.",
  504: "It is not known whether the request was carried out. Check that before you repeat it.",
};

export interface RequestFailure {
  readonly status: keyof typeof MESSAGES;
  readonly reason: string;
  /** The client may be a stranger, so only the service's log gets the detail. */
  readonly detail: string;
}

export function failureOfOutcome(outcome: Exclude<Outcome, Committed>, hasKey: boolean): RequestFailure {
  if (outcome.kind !== "aborted")
    return { status: hasKey ? 503 : 504, reason: "DEADLINE_EXCEEDED", detail: "its outcome is not known" };
  return { status: isPassing(outcome) ? 503 : 500, reason: outcome.reason, detail: outcome.detail };
}

export function failureOfError(thrown: unknown): RequestFailure {
  const [cause] = causeOf(thrown);
  const reason = propertyOf(propertyOf(thrown, "outcome"), "reason") === "KEY_EXPIRED" ? "KEY_EXPIRED" : cause;
  const mayPass = NemconError.is(thrown)
    ? thrown.retryable || reason === "DEADLINE_EXCEEDED"
    : reason !== "OPERATION_FAILED";
  return { status: mayPass ? 503 : 500, reason, detail: String(thrown) };
}

export function responseTo({ status, reason }: RequestFailure): WholeResponse {
  if (reason === "KEY_IN_PROGRESS") return IN_PROGRESS;
  if (reason === "KEY_EXPIRED") return FORGOTTEN;
  return refusal(status, reason, MESSAGES[status], status === 503 ? RETRY_SOON : []);
}

/** The client cancels a transaction whose coordinator it has lost. */
function isPassing({ reason, isOverloaded, isUnavailable }: Aborted): boolean {
  return (
    aborts[reason]?.retryable === true || reason === "CANCELLED" || isOverloaded === true || isUnavailable === true
  );
}
