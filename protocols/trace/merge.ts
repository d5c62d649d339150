/** Merges the traces of several processes into one, with every cause before its effects. */

import type { TraceEvent } from "./event.ts";

/** Orders events by Lamport timestamp, and by node if the timestamps are equal (`ConsistentCut` leaves some out). */
export function mergeTraces(traces: readonly (readonly TraceEvent[])[]): TraceEvent[] {
  const events = traces.flat().toSorted(inOrder);
  const cut = new ConsistentCut(events);
  return events.filter((event) => cut.includes(event));
}

export function inOrder(a: TraceEvent, b: TraceEvent): number {
  return a.lamport - b.lamport || (a.node < b.node ? -1 : a.node > b.node ? 1 : 0);
}

/**
 * Files of running processes are read at different times. So a message may be in the receiver's file, but not yet in the
 * sender's. Such messages, and all that follows from them, are left out (a consistent cut: Chandy and Lamport 1985,
 * "Distributed Snapshots"). One pass is enough, since an event comes after all that it follows from.
 */
export class ConsistentCut {
  /** By node: the last event of its trace that is included. */
  private readonly ends = new Map<string, number>();

  /** @param last events among which is the last one of each node; a node without one is included whole */
  constructor(last: Iterable<TraceEvent>) {
    for (const { node, lamport } of last) this.ends.set(node, Math.max(lamport, this.ends.get(node) ?? 0));
  }

  /** To be asked of all events, in their order. */
  includes(event: TraceEvent): boolean {
    const { node, lamport } = event;
    if (lamport > this.endOf(node)) return false;
    if (event.kind !== "receive" || event.sent === null || event.sent <= this.endOf(event.from)) return true;
    this.ends.set(node, lamport - 1);
    return false;
  }

  private endOf(node: string): number {
    return this.ends.get(node) ?? Number.POSITIVE_INFINITY;
  }
}
