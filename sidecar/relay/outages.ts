/** Decides whether a relay waits after a failed request to nemcon, and tells a person of a wait that lasts. */

import type { Time } from "../../node/client/time.ts";
import { NemconError, type Reason } from "../../runtime/base/errors/index.ts";
import { pauseMs } from "../../runtime/base/timers/index.ts";

/** How long a relay tries to reach its topic for the first time. */
const CONNECT_MS = 10_000;
/** A shorter wait, such as for a restart, is not told. */
const LOG_AFTER_MS = 3_000;
const HOPELESS: ReadonlySet<Reason> = new Set<Reason>([
  "PARTICIPANT_RETIRED",
  "INVALID_REQUEST",
  "NOT_AVAILABLE",
  "CLIENT_CLOSED",
  "CONSUMER_STOPPED",
]);

export class Outages {
  private readonly time: Time;
  private readonly note: (text: string) => void;
  private wasServed = false;
  /** By kind of request, since reads succeed while a full disk stores no position. */
  private readonly waits = new Map<string, { readonly sinceMs: number; failures: number }>();
  private isTold = false;

  constructor(time: Time, note: (text: string) => void) {
    this.time = time;
    this.note = note;
  }

  noteAnswer(request: string): void {
    this.wasServed = true;
    this.waits.delete(request);
    if (!this.isTold || this.waits.size > 0) return;
    this.isTold = false;
    this.note("The relay goes on.");
  }

  /** @returns the pause before the next request of this kind @throws NemconError if waiting would not help */
  noteFailure(request: string, thrown: unknown): number {
    const error = NemconError.from(thrown);
    const wait = this.waits.get(request) ?? { sinceMs: this.time.nowMs(), failures: 0 };
    this.waits.set(request, wait);
    wait.failures += 1;
    const waitedMs = this.time.nowMs() - wait.sinceMs;
    if (this.wasServed ? HOPELESS.has(error.reason) : !error.retryable || waitedMs > CONNECT_MS) throw error;
    if (!this.isTold && waitedMs >= LOG_AFTER_MS) {
      this.isTold = true;
      this.note(`The relay waits: ${error.message}`);
    }
    return pauseMs(wait.failures, error.retryAfterMs, this.time.random());
  }
}
