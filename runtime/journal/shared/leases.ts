/** Tells from the last rows of names which of them are free, by this process's own clock. A mistake only moves a name. */

import type { Head } from "./log.ts";

export interface WatchedHead extends Head {
  /** Why another replica may claim it; null: none may. */
  readonly free: "released" | "session ended" | "lease over" | null;
  /** For how long it has been free, in milliseconds. */
  readonly freeMs: number;
  /** Whether its holder was seen to append. */
  readonly hasAppended: boolean;
}

interface Seen extends WatchedHead {
  readonly silentMs: number;
  readonly wasConnected: boolean;
}

/** A holder that opens has so many leases, since its replay blocks it. */
const OPENING_LEASES = 10;

export class Leases {
  private readonly leaseMs: number;
  private seen = new Map<string, Seen>();
  private look = { session: 0, atMs: 0 };

  constructor(leaseMs: number) {
    this.leaseMs = leaseMs;
  }

  /** @param session in which the heads were read: after the store was away, holders need time to come back */
  judge(heads: readonly Head[], session: number, nowMs: number): WatchedHead[] {
    // Time in which this process, or the store, stood still does not count.
    const passedMs = Math.min(nowMs - this.look.atMs, this.leaseMs / 6);
    const earlier = session === this.look.session ? this.seen : new Map<string, Seen>();
    this.look = { session, atMs: nowMs };
    const all = heads.map((head) => this.next(head, earlier.get(head.name), passedMs));
    this.seen = new Map(all.map((each) => [each.name, each]));
    return all;
  }

  private next(head: Head, seen: Seen | undefined, passedMs: number): Seen {
    const before = seen?.holder === head.holder ? seen : undefined;
    const silentMs = before?.sequence === head.sequence ? before.silentMs + passedMs : 0;
    const wasConnected = head.isConnected || before?.wasConnected === true;
    const isOpening = head.isConnected && (head.state === "opening" || head.state === "moving");
    const isOver = silentMs > this.leaseMs * (isOpening ? OPENING_LEASES : 1);
    const hasEnded = wasConnected && !head.isConnected;
    const isReleased = head.state === "released" || head.state === "stale";
    const free = isReleased ? "released" : hasEnded ? "session ended" : isOver ? "lease over" : null;
    const freeMs = free !== null && before !== undefined && before.free !== null ? before.freeMs + passedMs : 0;
    const hasAppended = seen !== undefined && (seen.hasAppended || seen.sequence !== head.sequence);
    return { ...head, free, freeMs, hasAppended, silentMs, wasConnected };
  }
}
