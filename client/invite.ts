/** Calls to other services, which join the transaction with a ticket (docs/reference/tickets.md). */

import { describeCall, FailedCall, FAILURE_HEADER, ROLLBACK_HEADER, TICKET_HEADER } from "../runtime/values/index.ts";
import type { Deadline } from "./deadline.ts";

/** A ticket that came with its transaction's begin. */
export interface BroughtTicket {
  readonly participant: string;
  readonly ticket: string;
  /** Whether its participant can wait for a part whose PREPARE is under way. */
  readonly awaitsClosing?: boolean;
}

export interface CheckedRequest {
  readonly request: Request;
  /** A text stays outside the request, from which `fetch` would copy it through a stream. */
  readonly body: string | null;
  readonly signal: AbortSignal | null;
}

/** @throws TypeError as `fetch` would, but before a ticket is taken, so that the transaction can go on */
export function checkedRequest(url: string | URL, given: RequestInit): CheckedRequest {
  // A redirect would take the ticket to another host.
  const init: RequestInit = { redirect: "manual", ...given };
  const body = typeof init.body === "string" && !/^(GET|HEAD)$/i.test(init.method ?? "GET") ? init.body : null;
  const request = new Request(url, body === null ? init : { ...init, body: null });
  return { request, body, signal: init.signal || url instanceof Request ? request.signal : null };
}

/** The deadline has passed during a call with a ticket. */
export class LateCall extends FailedCall {}

/** Waits for a call's answer. @param call names it @throws LateCall; the signal's reason; what the call throws */
export function answerWithin<T>(deadline: Deadline, call: string, answer: T | PromiseLike<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = deadline.watch({
      passed: () => reject(new LateCall(`${call} gave no answer in time.`)),
      cancelled: (reason) => {
        stop();
        reject(reason);
      },
    });
    void Promise.resolve(answer).then(resolve, reject).finally(stop);
  });
}

/** @param cancel ends the request, and the reading of its response @throws FailedCall; the reason of a signal */
export async function fetchWith(
  ticket: string,
  { request, body, signal: own }: CheckedRequest,
  deadline: Deadline,
  cancel: AbortController,
): Promise<Response> {
  const call = describeCall(request.method, new URL(request.url));
  request.headers.set(TICKET_HEADER, ticket);
  const signal = own === null ? cancel.signal : AbortSignal.any([own, cancel.signal]);
  const answer = fetch(request, { signal, method: request.method, body }).catch((cause: unknown) => {
    signal.throwIfAborted();
    throw FailedCall.unanswered(call, cause);
  });
  const response = await answerWithin(deadline, call, answer).catch((thrown: unknown) => {
    cancel.abort(thrown);
    throw thrown;
  });
  // The service has rendered an exception as a success, which counts as its 4xx would.
  if (response.ok && response.headers.get(ROLLBACK_HEADER) !== "after-call") return response;
  throw FailedCall.answered(call, response.status, response.headers.get(FAILURE_HEADER), response);
}
