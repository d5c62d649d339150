/** Bounds a diagram: leaves out what came after a moment, and the middle of what is still too long. */

import { inRows, type Messages } from "./order.ts";
import type { TraceEvent } from "../event.ts";

/** Leaves out later events, and messages that arrived later. @param untilMs calendar milliseconds */
export function eventsUntil(events: readonly TraceEvent[], { arrival }: Messages, untilMs: number): TraceEvent[] {
  return events.filter((event) => ((event.kind === "send" ? arrival.get(event) : undefined) ?? event).atMs <= untilMs);
}

/** Which part of the rows that remain of a long diagram are its first ones. */
const BEGINNING = 0.6;

/** Leaves out messages and steps from the middle of a diagram with more rows than `mostRows`, and says how many. */
export function withoutMiddle(
  events: readonly TraceEvent[],
  messages: Messages,
  mostRows: number,
): readonly TraceEvent[] {
  const rows = inRows(events, messages);
  if (rows.length <= mostRows) return events;
  const beginning = Math.floor(mostRows * BEGINNING);
  const end = rows.length - (mostRows - beginning - 1);
  const middle = rows
    .slice(beginning, end)
    .flatMap((row) => (row.kind === "message" ? [row.send, row.receive] : [row]));
  const leftOut = new Set(middle.flatMap((event) => wholeOf(event, messages)));
  const count = (kind: TraceEvent["kind"]): number => [...leftOut].filter((event) => event.kind === kind).length;
  const text = `${count("send")} messages and ${count("step")} steps are left out here.`;
  const first = events.find((event) => leftOut.has(event));
  return events.flatMap((event): TraceEvent[] => {
    if (!leftOut.has(event)) return [event];
    const { lamport, node, host, incarnation, atMs } = event;
    return event === first ? [{ lamport, node, host, incarnation, atMs, kind: "note", text }] : [];
  });
}

/** What is left out with an event: half a message would look as if it had been lost. */
function wholeOf(event: TraceEvent, { arrival, sentAs }: Messages): TraceEvent[] {
  const other = event.kind === "send" ? arrival.get(event) : event.kind === "receive" ? sentAs.get(event) : undefined;
  if (other !== undefined) return [event, other];
  return event.kind === "send" || event.kind === "receive" || event.kind === "step" ? [event] : [];
}
