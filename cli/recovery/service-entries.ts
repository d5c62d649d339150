/**
 * Which nodes have served a participant. Transactions name nodes, and each restore gives a participant a new one. A
 * coordinator learns the names over its links, so a lost or older journal lacks some that its transactions use.
 */

import type { Entry, ServiceEntry } from "../../runtime/engine/index.ts";

export function serviceEntriesIn(entries: readonly Entry[]): ServiceEntry[] {
  return entries.filter((entry) => entry.kind === "service");
}

/** The name that clients use for a node; the node's own name if no entry mentions it. */
export function serviceOfNode(node: string, entries: readonly ServiceEntry[]): string {
  return entries.find((each) => each.node === node || each.retired.includes(node))?.service ?? node;
}

/** One entry for each service that the participants have told of, joined with the coordinator's own entry about it. */
export function mergeServiceEntries(told: readonly ServiceEntry[], known: readonly ServiceEntry[]): ServiceEntry[] {
  const merged = new Map<string, ServiceEntry>();
  for (const entry of told) {
    const other = merged.get(entry.service) ?? known.find(({ service }) => service === entry.service);
    merged.set(entry.service, other === undefined ? entry : mergeTwo(entry, other));
  }
  return [...merged.values()];
}

/** The later node serves, and all others are retired. */
function mergeTwo(one: ServiceEntry, other: ServiceEntry): ServiceEntry {
  const [earlier, later] = other.sinceMs < one.sinceMs ? [other, one] : [one, other];
  const replaced = [...earlier.retired, earlier.node].filter((node) => node !== later.node);
  return { ...later, retired: [...new Set([...replaced, ...later.retired])] };
}
