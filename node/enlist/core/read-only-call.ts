/** A call that has come from within a transaction, and has not joined it. It may read, and its writes would commit alone. */

import { invalid } from "../options.ts";
import { currentContext, type Unjoined, type WorkContext } from "./context.ts";
import { PAST_PROXY_DETAIL } from "./failure-response.ts";

export interface ReadOnlyCall extends Unjoined {
  hasRefusedWrite: boolean;
  /** true: this code precedes the middleware. Its calls may pass the ticket on. */
  readonly hasTicket?: true;
  /** If the request has joined, what its earlier middleware has started may write after the response. */
  hasJoined?: true;
}

const BEFORE_MIDDLEWARE =
  "This request has a ticket, and has not joined, so its write would commit alone. Put the middleware of enlist before this code, or run it in service.outside.";

export function isReadOnlyCall(context: WorkContext): context is ReadOnlyCall {
  return context?.kind === "unjoined" && "hasRefusedWrite" in context && !("hasTicket" in context && context.isOver);
}

export function noteJoin(): void {
  const context = currentContext();
  if (isReadOnlyCall(context)) context.hasJoined = true;
}

/** The call's response reports the refusal, even if the handler catches this error. */
export function refuseWrite(call: ReadOnlyCall): Error {
  call.hasRefusedWrite = true;
  return invalid(call.hasTicket ? BEFORE_MIDDLEWARE : PAST_PROXY_DETAIL);
}
