/** Errors as RFC 9457 has them: `application/problem+json`, with the reasons of docs/reference/errors.md. */

import { aborts, code, reasons, type Code, type NemconError } from "../../base/errors/index.ts";
import type { Aborted } from "../index.ts";

export interface Problem {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Readonly<Record<string, unknown>>;
}

/** The HTTP status of each gRPC status, as google.rpc.Code maps them. */
const statuses: Readonly<Record<Code, number>> = {
  [code.ok]: 200,
  [code.cancelled]: 499,
  [code.unknown]: 500,
  [code.invalidArgument]: 400,
  [code.deadlineExceeded]: 504,
  [code.notFound]: 404,
  [code.alreadyExists]: 409,
  [code.permissionDenied]: 403,
  [code.resourceExhausted]: 429,
  [code.failedPrecondition]: 409,
  [code.aborted]: 409,
  [code.outOfRange]: 400,
  [code.unimplemented]: 501,
  [code.internal]: 500,
  [code.unavailable]: 503,
  [code.dataLoss]: 500,
  [code.unauthenticated]: 401,
};

/** How long a caller should wait who has to ask again for a request that is under way, in seconds. */
const UNDER_WAY_S = 1;

/** @param status default: the one of the error's reason */
export function problemOf(error: NemconError, status: number = statuses[error.code]): Problem {
  const { reason, message, details, retryAfterMs, retryable } = error;
  return {
    status,
    headers: retryAfterMs === null ? {} : { "Retry-After": String(Math.ceil(retryAfterMs / 1_000)) },
    body: { ...described(status, reason, reasons[reason].meaning, message), retryable, ...details },
  };
}

/**
 * The answer to a request whose idempotency key another one has: the key was used for another request, or the first one is
 * under way. null: the abort is an outcome like any other.
 */
export function keyProblem({ transaction, reason, detail, retryable }: Aborted): Problem | null {
  if (reason !== "KEY_REUSED" && reason !== "KEY_IN_PROGRESS") return null;
  const status = reason === "KEY_REUSED" ? 422 : 409;
  return {
    status,
    headers: reason === "KEY_REUSED" ? {} : { "Retry-After": String(UNDER_WAY_S) },
    body: { ...described(status, reason, aborts[reason]?.meaning ?? reason, detail), retryable, transaction },
  };
}

/** For an endpoint that has no outcome among its answers. */
export function abortProblem({ transaction, reason, detail, retryable }: Aborted): Problem {
  const body = { ...described(409, reason, aborts[reason]?.meaning ?? reason, detail), retryable, transaction };
  return { status: 409, headers: {}, body };
}

function described(status: number, reason: string, title: string, detail: string): Readonly<Record<string, unknown>> {
  return { type: `urn:nemcon:${reason.toLowerCase().replaceAll("_", "-")}`, title, status, reason, detail };
}
