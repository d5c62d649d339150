/** The application's work after its responses, for which a stop or a reload waits. php-fpm, for one, ends its workers at once. */

import { setTimeout as sleep } from "node:timers/promises";
import type { PendingWork } from "../../runtime/base/values/index.ts";

/** How long an application may take to end its workers after a signal. */
const SIGNAL_MS = 500;

export class LateWork {
  /** Whether the application has ever told of such work. */
  isUsed = false;
  private readonly open = new Set<Promise<void>>();
  private signalled: Promise<unknown> = Promise.resolve();

  /** While a signal waits, the application is kept from answering. If the signal ends that request, its transaction aborts. */
  async add(work: PendingWork): Promise<void> {
    this.isUsed = true;
    for (let awaited = null; awaited !== this.signalled;) await (awaited = this.signalled);
    this.open.add(work.done);
    work.accept();
    await work.done;
    this.open.delete(work.done);
  }

  /** Calls `signal` when no work is open, or after the limit. @returns how much work was still open then */
  async signalWhenDone(signal: () => void, limitMs: number): Promise<number> {
    const ended = Promise.withResolvers<void>();
    const earlier = this.signalled;
    this.signalled = ended.promise;
    // php-fpm loses a signal that arrives while it reloads.
    await earlier;
    await Promise.race([Promise.all(this.open), sleep(limitMs, undefined, { ref: false })]);
    signal();
    setTimeout(ended.resolve, this.isUsed ? SIGNAL_MS : 0);
    return this.open.size;
  }
}
