/** A call that has come from within a transaction without a ticket. It may read, and its writes would commit alone. */

import { invalid } from "../options.ts";
import type { Unjoined, WorkContext } from "./context.ts";
import { PAST_PROXY_DETAIL } from "./failure-response.ts";

export interface ReadOnlyCall extends Unjoined {
  hasRefusedWrite: boolean;
}

export function isReadOnlyCall(context: WorkContext): context is ReadOnlyCall {
  return context?.kind === "unjoined" && "hasRefusedWrite" in context;
}

/** The call's response reports the refusal, even if the handler catches this error. */
export function refuseWrite(call: ReadOnlyCall): Error {
  call.hasRefusedWrite = true;
  return invalid(PAST_PROXY_DETAIL);
}
