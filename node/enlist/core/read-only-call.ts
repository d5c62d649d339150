/** A call that has come from within a transaction, and has not joined it. It may read, and its writes would commit alone. */

import { invalid } from "../options.ts";
import type { Unjoined, WorkContext } from "./context.ts";
import { PAST_PROXY_DETAIL } from "./failure-response.ts";

export interface ReadOnlyCall extends Unjoined {
  hasRefusedWrite: boolean;
  /** true: it has not reached the middleware. Its calls may pass the ticket on, and what it has started is free once it is over. */
  readonly hasTicket?: true;
}

const BEFORE_MIDDLEWARE =
  "This request has a ticket, and has not joined, so its write would commit alone. Put the middleware of enlist before this code, or run it in service.outside.";

export function isReadOnlyCall(context: WorkContext): context is ReadOnlyCall {
  return context?.kind === "unjoined" && "hasRefusedWrite" in context && !("hasTicket" in context && context.isOver);
}

/** The call's response reports the refusal, even if the handler catches this error. */
export function refuseWrite(call: ReadOnlyCall): Error {
  call.hasRefusedWrite = true;
  return invalid(call.hasTicket ? BEFORE_MIDDLEWARE : PAST_PROXY_DETAIL);
}
