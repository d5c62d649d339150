/**
 * An accident is a repeated request or a dead worker. Another run usually succeeds, so the first ones count as
 * conflicts. But a request that kills its worker would do so in each run, so the reruns are counted. Nothing here is durable.
 */

import type { Cause } from "../../../protocols/index.ts";
import type { Scheduler } from "../../../runtime/engine/index.ts";
import type { OpenTransaction } from "../open-transactions.ts";

const MOST_RERUNS = 3;
/** How long an accident counts for the next attempt. Slower attempts do little harm, and end at their timeout. */
const KEPT_MS = 20_000;

export class Accidents {
  /** By the start time that all attempts of a transaction share. */
  private readonly counts = new Map<number, { readonly count: number; readonly expiry: { cancel(): void } }>();
  private readonly scheduler: Pick<Scheduler, "after">;

  constructor(scheduler: Accidents["scheduler"]) {
    this.scheduler = scheduler;
  }

  /** @returns the cause with which this attempt aborts */
  causeFor({ began }: OpenTransaction, cause: Cause): Cause {
    const earlier = this.counts.get(began);
    earlier?.expiry.cancel();
    const count = 1 + (earlier?.count ?? 0);
    this.counts.set(began, { count, expiry: this.scheduler.after(KEPT_MS, () => void this.counts.delete(began)) });
    return { ...cause, reason: count <= MOST_RERUNS ? "CONFLICT" : "NOT_JOINED" };
  }
}
