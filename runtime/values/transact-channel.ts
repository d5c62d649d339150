/** The channel on which a client announces the work of `transact` to `nemcon/orm`. Neither imports the other. */

import { channel } from "node:diagnostics_channel";

export interface TransactRun {
  isOver: boolean;
}

/** Its message is the run, or null for a call with a ticket, which joins by itself. */
export const transactChannel = channel("nemcon:transact");

/** Runs `work` in the context that `enlist` derives from `run`. In a process without `enlist` it only calls `work`. */
export function announced<T>(run: TransactRun | null, work: () => T): T {
  return transactChannel.runStores(run, work);
}
