/**
 * A caller can't see every client of its process, so a service refuses a write that does not say whether it belongs to a
 * transaction (docs/use/calls.md#writes-without-a-ticket).
 */

import {
  CONTEXT_HEADER,
  isContextOfTransaction,
  NO_TRANSACTION,
  TICKET_HEADER,
} from "../../../runtime/base/values/index.ts";
import { PAST_PROXY, UNMARKED, UNMARKED_DETAIL, type FailureResponse } from "../core/failure-response.ts";
import type { EnlistOptions } from "../options.ts";
import type { HeaderOf } from "../scope/origins.ts";
import { warnOnce } from "../warnings.ts";

/** For a request that may write. @returns null: it may run */
export function refusalWithoutTicket(options: EnlistOptions, path: string, header: HeaderOf): FailureResponse | null {
  if (header(TICKET_HEADER.toLowerCase()) !== undefined) return null;
  const context = header(CONTEXT_HEADER.toLowerCase());
  if (isContextOfTransaction(context)) return PAST_PROXY;
  if (context === NO_TRANSACTION || openPrefixes(options).some((prefix) => path.startsWith(prefix))) return null;
  warnOnce(
    "NEMCON_UNMARKED_WRITE",
    `A request to ${JSON.stringify(path.replace(/\?.*/s, ""))} was refused. ${UNMARKED_DETAIL}`,
  );
  return UNMARKED;
}

function openPrefixes({ plain, participant }: EnlistOptions): readonly string[] {
  const chosen = plain ?? process.env["NEMCON_PLAIN"]?.match(/[^,\s]+/g) ?? participant !== undefined;
  if (typeof chosen !== "boolean") return chosen;
  return chosen ? [""] : [];
}
