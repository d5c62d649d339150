/** Shortens a diagram: nodes that wait for an answer send the same messages again and again. */

import { messageLabel } from "./label.ts";
import type { Messages, Of } from "./order.ts";
import type { TraceEvent } from "../event.ts";

export interface Repeats {
  readonly events: TraceEvent[];
  /** How often a message was sent that is there once. */
  readonly times: ReadonlyMap<TraceEvent, number>;
}

type Send = Of<"send">;

/**
 * Leaves out repeated messages from one node to another. Of several lost messages in a row the first one stays. A repeated
 * message that arrived is left out if it had no effect.
 *
 * @param traced nodes with a trace: what arrives at others is not known
 */
export function withoutRepeats(
  events: readonly TraceEvent[],
  { arrival, sentAs }: Messages,
  traced: ReadonlySet<string>,
): Repeats {
  const firsts = firstsOf(events, arrival);
  const deeds = deedsAfter(events);
  const hasEffect = (receive: Of<"receive">): boolean => {
    const deed = deeds.get(receive);
    return deed !== undefined && (deed.kind !== "send" || firsts.get(deed) === deed);
  };
  /** By sender and receiver: the last message that did not arrive. */
  const lost = new Map<string, Send>();
  /** The message in whose place a message is shown: itself, or an earlier one that it repeats. */
  const shownAs = (send: Send): Send => {
    const way = `${send.node} ${send.to}`;
    const came = arrival.get(send);
    if (came !== undefined) {
      lost.delete(way);
      return hasEffect(came) ? send : (firsts.get(send) ?? send);
    }
    if (!traced.has(send.to)) return send;
    const before = lost.get(way);
    if (before !== undefined && labelOf(before) === labelOf(send)) return before;
    lost.set(way, send);
    return send;
  };
  const times = new Map<TraceEvent, number>();
  const leftOut = new Set<TraceEvent>();
  for (const event of events) {
    if (event.kind !== "send") continue;
    const shown = shownAs(event);
    times.set(shown, (times.get(shown) ?? 0) + 1);
    if (shown !== event) leftOut.add(event);
  }
  const isShown = (event: TraceEvent): boolean =>
    !leftOut.has((event.kind === "receive" ? sentAs.get(event) : undefined) ?? event);
  return { events: events.filter(isShown), times };
}

function labelOf({ transaction, message }: Send): string {
  return `${transaction} ${messageLabel(message)}`;
}

/** For each message the first equal one between the same runs of two nodes that had the same fate: it arrived, or did not. */
function firstsOf(events: readonly TraceEvent[], arrival: Messages["arrival"]): Map<TraceEvent, Send> {
  const runs = new Map<string, number>();
  const first = new Map<string, Send>();
  const firsts = new Map<TraceEvent, Send>();
  for (const event of events) {
    if (event.kind === "start" || event.kind === "crash") runs.set(event.node, (runs.get(event.node) ?? 0) + 1);
    if (event.kind !== "send") continue;
    const ends = [event.node, event.to].map((node) => `${node} ${runs.get(node) ?? 0}`);
    // Labels leave out much: an acceptor answers two participants' votes with equal ones.
    const key = `${ends.join(" ")} ${arrival.has(event)} ${event.transaction} ${JSON.stringify(event.message)}`;
    const known = first.get(key) ?? event;
    first.set(key, known);
    firsts.set(event, known);
  }
  return firsts;
}

/** What the receiver of each message did next. */
function deedsAfter(events: readonly TraceEvent[]): Map<Of<"receive">, TraceEvent> {
  const next = new Map<string, TraceEvent>();
  const deeds = new Map<Of<"receive">, TraceEvent>();
  for (const event of events.toReversed()) {
    const deed = next.get(event.node);
    if (event.kind !== "receive") next.set(event.node, event);
    else if (deed !== undefined) deeds.set(event, deed);
  }
  return deeds;
}
