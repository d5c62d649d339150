/** Finds the journals that need a restore among those of nodes that are all stopped, by the rules of their links. */

import { lacksSeen } from "../../runtime/engine/index.ts";
import type { StoppedJournal } from "../../runtime/journal/index.ts";

/** Whether an operator has retired the service, and nothing has replaced it since. */
export function isRetired(service: string, journal: StoppedJournal, others: readonly StoppedJournal[]): boolean {
  return others.some((other) => {
    const entry = other.services.get(service);
    return entry?.retired.includes(entry.node) === true && (journal.meta?.succession?.sinceMs ?? 0) <= entry.sinceMs;
  });
}

/** @param service the name that clients use @returns why its node would be refused, for people; null: it would not */
export function whyStale(service: string, journal: StoppedJournal, others: readonly StoppedJournal[]): string | null {
  const { refusal, meta, history } = journal;
  if (refusal !== null) return meta === null ? "its journal is lost" : "its journal is a copy, or is damaged";
  for (const other of others) {
    const current = other.services.get(service);
    const node = current?.node ?? service;
    const isSuccessor = meta?.node !== node && (meta?.succession?.sinceMs ?? 0) > (current?.sinceMs ?? 0);
    const seen = other.seen.get(node);
    if (isSuccessor || (seen === undefined && current === undefined)) continue;
    if (history === null || meta?.node !== node || (seen !== undefined && seen.log !== history.log))
      return "its journal is lost";
    if (seen !== undefined && lacksSeen(history, seen)) return "its journal is an older copy";
  }
  return null;
}
