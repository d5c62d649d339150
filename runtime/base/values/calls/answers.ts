/**
 * What the answer to a call with a ticket means for its transaction (docs/use/aborts.md#what-a-status-does). Whoever sends
 * the ticket judges the answer by these rules: `enlist`, a branch's `fetch`, or the proxy.
 */

import { NemconError } from "../../errors/index.ts";
import { FailedCall, FAILURE_HEADER, printable, ROLLBACK_HEADER } from "./failed-call.ts";

/** A header of a call: the statuses from 300 to 499 that count as its successes. */
export const ACCEPT_HEADER = "Nemcon-Accept";
/** A malformed ticket. A service that joins refuses it, and runs no handler. */
export const PROBE = "probe";

export interface CallAnswer {
  /** Of HTTP, also for a gRPC call. */
  readonly status: number;
  /** The header Nemcon-Failure. */
  readonly failure?: string | undefined;
  /** The header Nemcon-Rollback. */
  readonly rollback?: "always" | "after-call" | undefined;
  /** The header Location. */
  readonly location?: string | undefined;
}

const SAFE_METHODS: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS", "TRACE"]);
/** After these statuses clients send the same call again. */
const REPEATED: ReadonlySet<number> = new Set([401, 408, 429]);
const OF_OUTAGE: ReadonlySet<number> = new Set([502, 503, 504]);
/** These describe a body, which a probe lacks. */
export const OF_BODY = /^(?:content-.*|transfer-encoding|expect)$/i;

export function mayWrite(method: string): boolean {
  return !SAFE_METHODS.has(method.toUpperCase());
}

/** @param header gets a name in lower case */
export function answerOf(status: number, header: (name: string) => unknown): CallAnswer {
  const text = (name: string): string | undefined => {
    const value = header(name.toLowerCase());
    return typeof value === "string" && value !== "" ? printable(value) : undefined;
  };
  const said = text(ROLLBACK_HEADER);
  // A value that is not known must not commit.
  const rollback = said === undefined || said === "after-call" ? said : "always";
  return { status, failure: text(FAILURE_HEADER), rollback, location: text("Location") };
}

/** @param header the value of Nemcon-Accept @returns null: it is malformed */
export function acceptedIn(header: string | null | undefined): number[] | null {
  const words = header ? header.split(",").map((word) => word.trim()) : [];
  return words.every((word) => /^[34]\d\d$/.test(word)) ? words.map(Number) : null;
}

export function malformedAccept(call: string): NemconError {
  const message = `The header ${ACCEPT_HEADER} of ${call} must list statuses from 300 to 499, such as "404, 409".`;
  return new NemconError("INVALID_REQUEST", message);
}

/** An exception that is rendered as a success counts as 400, and so does a GraphQL result with errors. */
export function countedStatus({ status, rollback }: CallAnswer): number {
  return status < 400 && rollback === "after-call" ? 400 : status;
}

/** For a handler's own response, which may well be a redirect, as after a form. */
export function isSuccess(answer: CallAnswer, accepted: readonly number[] = []): boolean {
  const status = countedStatus(answer);
  return status < 400 || accepted.includes(status);
}

/** A redirect may lead to a login page, and so does not show that the call was carried out. */
export function isSuccessfulCall(answer: CallAnswer, accepted: readonly number[]): boolean {
  const status = countedStatus(answer);
  return status < 300 || accepted.includes(status);
}

/** Whether the transaction aborts at once. A refused ticket has the status 400, and may be due to a restart, which is retried. */
export function isFailedCall(answer: CallAnswer): boolean {
  return answer.status >= 500 || isProof(answer);
}

/** Whether clients send a call again after this answer. */
export function invitesRepeat({ status }: CallAnswer): boolean {
  return REPEATED.has(status);
}

/** Why a transaction does not commit after this answer to a call that may write. */
export function refusalOf(call: string, answer: CallAnswer): string {
  const status = countedStatus(answer);
  const how = status === answer.status ? status : `${answer.status} with errors, which counts as ${status}`;
  return `${call} answered ${how}, so the transaction rolls back. Throw or answer with a failure to report that. To go on after it, send the header ${ACCEPT_HEADER}: ${status} with the call.`;
}

/** Whether this answer to a probe shows that the service joins. */
export function isProof({ failure }: CallAnswer): boolean {
  return failure?.startsWith("TICKET_REFUSED") === true;
}

/** Whether the call would have got the same answer as its probe, so that the application should see it, and may retry. */
export function standsForCall({ status }: CallAnswer): boolean {
  return REPEATED.has(status) || OF_OUTAGE.has(status);
}

/**
 * Probes by HEAD. A client may look for an expired token in the body of a 401, so that answer is fetched again by GET.
 *
 * @param discard frees an answer that is not returned
 */
export async function probeOverHttp<Answer extends Pick<CallAnswer, "status">>(
  send: (method: "HEAD" | "GET") => Promise<Answer>,
  discard: (answer: Answer) => void = () => undefined,
): Promise<Answer> {
  const head = await send("HEAD");
  if (head.status !== 401) return head;
  const whole = await send("GET");
  discard(whole.status === 401 ? head : whole);
  return whole.status === 401 ? whole : head;
}

/** @param optOut how this sender turns the probe off */
export function unproven(call: string, answer: CallAnswer, optOut: string): FailedCall {
  const doubt = standsForCall(answer) ? "If the call itself would pass" : "It may lack nemcon and commit alone";
  return new FailedCall(
    `${call} was not sent, since its service answered ${answer.status} to a probe. ${doubt}: put the middleware before its routes, and let gateways pass HEAD and Nemcon-Ticket, past their caches and error pages; or else set ${optOut}.`,
  );
}
