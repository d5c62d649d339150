/** Who waits for whom on one server, at one moment. Sessions that nemcon does not know are part of it. */

import type { ServerLockWait } from "./server.ts";

export type Locker = ServerLockWait["holder"];

export class WaitGraph {
  private readonly waits: ReadonlyMap<Locker, readonly ServerLockWait[]>;

  constructor(waits: readonly ServerLockWait[]) {
    this.waits = Map.groupBy(waits, ({ waiter }) => waiter);
  }

  /** The server also names those that are ahead in the queue for a row. */
  holdersOf(waiter: Locker): Locker[] {
    return this.waits.get(waiter)?.map(({ holder }) => holder) ?? [];
  }

  /** As `holdersOf`, and also the holders of a row for which it queues behind others. */
  holdersBehindQueue(waiter: Locker): Locker[] {
    const ahead = this.waits.get(waiter)?.filter(({ isQueued }) => isQueued === true) ?? [];
    return [waiter, ...ahead.map(({ holder }) => holder)].flatMap((each) => this.holdersOf(each));
  }

  /** All that it waits for, directly or through others. In a cycle that includes itself. */
  reachedFrom(waiter: Locker): Locker[] {
    const reached = new Set(this.holdersOf(waiter));
    for (const each of reached) for (const holder of this.holdersOf(each)) reached.add(holder);
    return [...reached];
  }

  /** Those at the far ends of its waits, which do not wait here themselves. */
  headsOf(waiter: Locker): Locker[] {
    return this.reachedFrom(waiter).filter((each) => !this.waits.has(each));
  }
}
