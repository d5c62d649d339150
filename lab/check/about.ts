/** Selects the events of a trace that matter for some transactions, so that they can be drawn out of a large one. */

import { parseTransactionId } from "../../protocols/index.ts";
import type { TraceEvent } from "../../protocols/trace/index.ts";

/**
 * Keeps the events of these transactions, and what happened to nodes: starts, crashes, notes, and of durable rows in
 * succession the first.
 */
export function eventsAbout(events: Iterable<TraceEvent>, transactions: ReadonlySet<string>): TraceEvent[] {
  const kept: TraceEvent[] = [];
  /** By node: the kind of its last event that was kept. */
  const last = new Map<string, TraceEvent["kind"]>();
  for (const event of events) {
    const { node, kind } = event;
    if ("transaction" in event && !transactions.has(event.transaction)) continue;
    if (kind === "durable" && last.get(node) === kind) continue;
    if (kind === "note" && isAboutOthers(event.text, transactions)) continue;
    last.set(node, kind);
    kept.push(event);
  }
  return kept;
}

function isAboutOthers(text: string, transactions: ReadonlySet<string>): boolean {
  const ids = text.split(/[\s(),;:]+/).filter((word) => parseTransactionId(word) !== null);
  return ids.length > 0 && !ids.some((id) => transactions.has(id));
}
