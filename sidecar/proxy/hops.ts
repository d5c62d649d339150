/** Requests that go no further, by the rules of RFC 9110 for intermediaries (sections 7.6 and 7.6.2), or since they would commit alone. */

import type { IncomingMessage } from "node:http";
import { PAST_PROXY, refusal, type WholeResponse } from "../../node/enlist/request-rules.ts";
import {
  CONTEXT_HEADER,
  isContextOfTransaction,
  mayWrite,
  NO_TRANSACTION,
  TICKET_HEADER,
} from "../../runtime/base/values/index.ts";
import { forwardsLeft, headerOf, PSEUDONYM } from "./headers.ts";
import { wholeOf } from "./held.ts";

/** A request that has passed so many proxies of nemcon is in a loop. */
const MOST_HOPS = 16;
const LOOP = refusal(502, "INVALID_REQUEST", "The request is in a loop. Check the application's address in --proxy.");
const OPTIONS: WholeResponse = { status: 204, headers: [], body: Buffer.alloc(0) };
const NO_TRACE = refusal(501, "NOT_AVAILABLE", "The proxy does not answer TRACE by itself.");

export const WITHOUT_TICKET = wholeOf(PAST_PROXY);
export const UNMARKED = refusal(
  403,
  "INVALID_REQUEST",
  "This service takes a write only with a ticket, or with the header Nemcon-Context: none. Name it in the caller's services, call it in outside, or open the route by --plain.",
);

/** @param plain as in `ProxyOptions` @returns null: the request is passed on */
export function finalAnswerTo(request: IncomingMessage, plain: readonly string[]): WholeResponse | null {
  if ((request.headers.via ?? "").split(` ${PSEUDONYM}`).length > MOST_HOPS) return LOOP;
  if (forwardsLeft(request) === 0) return request.method === "OPTIONS" ? OPTIONS : NO_TRACE;
  if (!mayWrite(request.method ?? "") || headerOf(request, TICKET_HEADER) !== undefined) return null;
  const context = headerOf(request, CONTEXT_HEADER);
  if (isContextOfTransaction(context)) return WITHOUT_TICKET;
  return context === NO_TRANSACTION || plain.some((prefix) => request.url?.startsWith(prefix)) ? null : UNMARKED;
}
