/** Calls to other services, which join the transaction with a ticket (docs/use/tickets.md). */

import { TICKET_HEADER } from "../runtime/values/index.ts";
import type { Deadline } from "./deadline.ts";

/** A request with a ticket got no answer, or a status other than 2xx. Its `cause` is the response or the error. */
export class FailedFetch extends Error {
  override readonly name = "FailedFetch";
}

/** For the abort's detail, which is stored and which other callers can read: so no message, body or query. */
export function failureOf(thrown: unknown): string {
  if (thrown instanceof FailedFetch) return thrown.message;
  return `it threw ${thrown instanceof Error ? thrown.name : typeof thrown}.`;
}

/** @throws FailedFetch; the reason of a signal */
export async function fetchWith(ticket: string, request: Request, deadline: Deadline): Promise<Response> {
  const { origin, pathname } = new URL(request.url);
  const what = `${request.method} ${origin}${pathname}`;
  const given = new AbortController();
  const stop = deadline.watch({
    passed: () => given.abort(new FailedFetch(`${what} gave no answer in time.`)),
    cancelled: () => given.abort(deadline.signal?.reason),
  });
  request.headers.set(TICKET_HEADER, ticket);
  const signal = AbortSignal.any([request.signal, given.signal]);
  const response = await fetch(request, { signal })
    .catch((cause: unknown) => {
      signal.throwIfAborted();
      const code = (cause as { readonly cause?: { readonly code?: string } }).cause?.code;
      throw new FailedFetch(`${what} gave no answer${code === undefined ? "" : ` (${code})`}.`, { cause });
    })
    .finally(stop);
  if (response.ok) return response;
  throw new FailedFetch(`${what} answered ${response.status}.`, { cause: response });
}
