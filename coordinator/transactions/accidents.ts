/**
 * An accident is a repeated request or a dead worker. Another run usually succeeds, and every client runs a transaction again
 * after a conflict. But a request that kills its worker would do so in each run, so the reruns are counted. Nothing here is durable.
 */

import type { Cause } from "../../protocols/index.ts";
import type { Session } from "./sessions.ts";

const MOST_RERUNS = 3;
const MOST_REMEMBERED = 4_096;

export class Accidents {
  /** By the start time that all attempts of a transaction share, the oldest first. */
  private readonly counts = new Map<number, number>();

  /** @returns the cause with which this attempt aborts */
  causeFor({ began }: Session, cause: Cause): Cause {
    const count = 1 + (this.counts.get(began) ?? 0);
    this.counts.set(began, count);
    const [oldest = began] = this.counts.keys();
    if (this.counts.size > MOST_REMEMBERED) this.counts.delete(oldest);
    return { ...cause, reason: count <= MOST_RERUNS ? "CONFLICT" : "NOT_JOINED" };
  }
}
