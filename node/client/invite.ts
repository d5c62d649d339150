/** Calls to other services, which join the transaction with a ticket (docs/reference/tickets.md). */

import {
  ACCEPT_HEADER,
  acceptedIn,
  answerOf,
  countedStatus,
  describeCall,
  FailedCall,
  malformedAccept,
  OF_BODY,
  PROBE,
  refusalOf,
  standsForCall,
  TICKET_HEADER,
  unproven,
  type CallAnswer,
} from "../../runtime/base/values/index.ts";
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
  readonly accepted: readonly number[];
  /** The options of `fetch` that a request does not keep, such as undici's `dispatcher`. */
  readonly init: RequestInit;
}

/** What a call needs from its transaction. */
export interface FetchPorts {
  readonly deadline: Deadline;
  /** Ends the request, and the reading of its response. */
  readonly cancel: AbortController;
  /** As `Proofs.check`. */
  check<Answer extends CallAnswer>(origin: string, probe: () => Promise<Answer>): Promise<Answer | null>;
  noteAnswer(): void;
}

/** @throws TypeError as `fetch` would, or INVALID_REQUEST, but before a ticket is taken, so that the transaction can go on */
export function checkedRequest(url: string | URL, given: RequestInit): CheckedRequest {
  // A redirect would take the ticket to another host.
  const init: RequestInit = { redirect: "manual", ...given };
  const body = typeof init.body === "string" && !/^(GET|HEAD)$/i.test(init.method ?? "GET") ? init.body : null;
  const request = new Request(url, body === null ? init : { ...init, body: null });
  const accepted = acceptedIn(request.headers.get(ACCEPT_HEADER));
  if (accepted === null) throw malformedAccept(describeCall(request.method, new URL(request.url)));
  return { request, body, signal: init.signal || url instanceof Request ? request.signal : null, accepted, init };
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

/**
 * Unlike a call under `enlist`, this one throws for every answer that its caller has not asked for, so that code which
 * does not look at the status can't go on.
 *
 * @throws FailedCall; the reason of a signal
 */
export async function fetchWith(
  ticket: string,
  { request, body, signal: own, accepted, init }: CheckedRequest,
  { deadline, cancel, ...ports }: FetchPorts,
): Promise<Response> {
  const url = new URL(request.url);
  const call = describeCall(request.method, url);
  const signal = own === null ? cancel.signal : AbortSignal.any([own, cancel.signal]);
  const send = async (
    input: Request | URL,
    given: RequestInit,
  ): Promise<CallAnswer & { readonly response: Response }> => {
    const answer = fetch(input, { ...given, signal }).catch((cause: unknown) => {
      signal.throwIfAborted();
      throw FailedCall.unanswered(call, cause);
    });
    const response = await answerWithin(deadline, call, answer).catch((thrown: unknown) => {
      cancel.abort(thrown);
      throw thrown;
    });
    return { ...answerOf(response.status, (name) => response.headers.get(name)), response };
  };
  const noProof = await ports.check(url.origin, () => {
    const headers = new Headers([...request.headers].filter(([name]) => !OF_BODY.test(name)));
    headers.set(TICKET_HEADER, PROBE);
    return send(url, { ...init, method: "HEAD", headers, body: null, redirect: "manual" });
  });
  if (noProof !== null && !standsForCall(noProof)) throw unproven(call, noProof, "the option probe: false");
  request.headers.set(TICKET_HEADER, ticket);
  const answer = noProof ?? (await send(request, { method: request.method, body }));
  const { response, status, failure } = answer;
  ports.noteAnswer();
  const counted = countedStatus(answer);
  if (noProof === null && (counted < 300 || (accepted.includes(counted) && failure === undefined))) return response;
  if (counted !== status) throw new FailedCall(refusalOf(call, answer), { cause: response });
  throw FailedCall.answered(call, status, failure, response);
}
