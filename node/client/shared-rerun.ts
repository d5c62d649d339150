/** Tells a caller how to save the run by which `transact` learns that its calls need a shared session. */

import { isSharedTicket } from "../../runtime/base/values/index.ts";

const warned = new Set<string>();

/** @param named the option `shared` */
export function warnOfSharedRerun(participant: string, ticket: string, named: readonly string[]): void {
  if (!isSharedTicket(ticket) || named.includes(participant) || warned.has(participant)) return;
  warned.add(participant);
  process.emitWarning(
    `A transaction runs again, since its calls to ${participant} depend on each other. To save the first run, give transact the option shared: ["${participant}"] (docs/use/calls.md#flows).`,
    { type: "NemconWarning", code: "NEMCON_SHARED_RERUN" },
  );
}
