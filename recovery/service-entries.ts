/**
 * Which nodes have served a participant. Transactions name nodes, and each restore gives a participant a new one. A
 * coordinator learns the names over its links, so a lost or older journal lacks some that its transactions use.
 */

import type { Entry, ServiceEntry } from "../runtime/engine/index.ts";

export function serviceEntriesIn(entries: readonly Entry[]): ServiceEntry[] {
  return entries.filter((entry) => entry.kind === "service");
}

/** The name that clients use for a node; the node's own name if no entry mentions it. */
export function serviceOfNode(node: string, entries: readonly ServiceEntry[]): string {
  return entries.find((each) => each.node === node || each.retired.includes(node))?.service ?? node;
}

/** Joins what a participant's own journal says of its service with a coordinator's entries. The later node serves. */
export function mergeServiceEntry(own: ServiceEntry, known: readonly ServiceEntry[]): ServiceEntry {
  const other = known.find(({ service }) => service === own.service);
  if (other === undefined) return own;
  const [earlier, later] = other.sinceMs < own.sinceMs ? [other, own] : [own, other];
  const replaced = [...earlier.retired, earlier.node].filter((node) => node !== later.node);
  return { ...later, retired: [...new Set([...replaced, ...later.retired])] };
}
