/**
 * Lets requests wait for each other while the server is short of CPU time. A server pays mostly for each time that it wakes
 * up, and requests that go on together share turns, statements and forced writes. To a transaction this is a slower network.
 */

import type { Scheduler } from "../../runtime/engine/index.ts";

export interface GatheringOptions {
  readonly scheduler: Pick<Scheduler, "after">;
  /** Whether the process is short of CPU time. */
  readonly isBusy: () => boolean;
  /** How many transactions have callers that wait or work. */
  readonly underway: () => number;
}

interface Group extends PromiseWithResolvers<void> {
  readonly timer: { cancel(): void };
}

/** A group has half of the transactions under way, so that the other half keeps the server at work. */
const [SMALLEST_GROUP, LARGEST_GROUP] = [4, 16];
const LONGEST_WAIT_MS = 12;
/** On a hot row no second request comes, since the one that waits holds the lock. So many then go on without a wait. */
const LONGEST_REST = 63;

export class Gathering {
  /** How many requests wait. */
  size = 0;
  private readonly options: GatheringOptions;
  private group: Group | null = null;
  /** How many requests do not wait after the next wait in vain, and how many of the last rest are left. */
  private nextRest = 0;
  private restLeft = 0;

  constructor(options: GatheringOptions) {
    this.options = options;
  }

  /** @returns null: the request goes on at once */
  join(): Promise<void> | null {
    const { scheduler, isBusy, underway } = this.options;
    const wanted = Math.min(LARGEST_GROUP, Math.floor(underway() / 2));
    if (this.group === null) {
      if (wanted < SMALLEST_GROUP || !isBusy()) return null;
      if (this.restLeft > 0) {
        this.restLeft -= 1;
        return null;
      }
      this.group = { ...Promise.withResolvers<void>(), timer: scheduler.after(LONGEST_WAIT_MS, () => this.release()) };
    }
    const { promise } = this.group;
    this.size += 1;
    if (this.size >= wanted) this.release();
    return promise;
  }

  private release(): void {
    if (this.size === 1)
      [this.restLeft, this.nextRest] = [this.nextRest, Math.min(2 * this.nextRest + 1, LONGEST_REST)];
    else this.nextRest = 0;
    this.group?.timer.cancel();
    this.group?.resolve();
    [this.group, this.size] = [null, 0];
  }
}
