/** What a service adds to the options of a keyed transaction: the key's home, and the ticket for its own pool. */

import type { TransactOptions } from "../../client/index.ts";
import { withPort } from "../../../runtime/base/values/index.ts";
import type { EnlistedPool } from "../core/scope-ports.ts";
import type { RunningScope } from "../scope/scope.ts";

const NAMES = [
  "key",
  "keyAt",
  "fingerprint",
  "timeoutMs",
  "signal",
  "protocol",
  "initiator",
  "tickets",
  "shared",
  "attempts",
  "retryConflicts",
] as const;

/** The pools whose latest keyed run has had statements. A ticket that the next run does not use costs a round trip. */
const expectingStatements = new WeakSet<EnlistedPool>();

export function noteKeyedRun(pool: EnlistedPool, { finished, failure }: RunningScope): void {
  if (finished > 0 && failure === null) expectingStatements.add(pool);
  else expectingStatements.delete(pool);
}

export function keyedOptions(pool: EnlistedPool, options: TransactOptions | undefined): TransactOptions | undefined {
  const { participant } = pool.options;
  if (options?.key === undefined || participant === undefined) return options;
  const bringsTicket =
    expectingStatements.has(pool) && options.tickets === undefined && options.initiator === undefined;
  const all = { ...options, ...(bringsTicket && { tickets: [participant] }) };
  // The spread has left out what the options inherit, such as the getters of a class.
  for (const name of NAMES) if (name in options && !(name in all)) Reflect.set(all, name, options[name]);
  return options.keyAt === undefined ? withPort(all, { defaultKeyAt: participant }) : all;
}
