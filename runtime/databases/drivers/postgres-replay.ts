/**
 * Finds PostgreSQL's standbys that receive the log and don't replay it. Such a standby still confirms commits, so nothing
 * else shows that it can't be promoted.
 */

import { setTimeout as delay } from "node:timers/promises";
import { isStandby, type ReplicationFacts, type WalReceiver } from "./postgres-replication.ts";

/** A standby reports its position as soon as it has replayed all that it has. */
const PATIENCE_MS = 3_000;
const LOOK_MS = 100;
const PAGE = "docs/use/databases.md#replication";

/** Takes some seconds if a standby stands still. @returns null: every connected standby replays */
export async function replayWarning(read: () => Promise<ReplicationFacts>): Promise<string | null> {
  const { receivers, role } = await read();
  const standbys = receivers.filter(isStandby);
  const hidden = standbys.filter(({ state }) => state === null);
  if (hidden.length > 0)
    return `PostgreSQL does not tell ${role} whether its standbys replay (${namesOf(hidden)}). One with a lower max_prepared_transactions than the primary does not (${PAGE}). Check with an administrator's address, or let an administrator run: GRANT pg_read_all_stats TO ${role};`;
  let stalled = standbys.filter(({ backlogFrom }) => backlogFrom !== null);
  for (let waitedMs = 0; stalled.length > 0 && waitedMs < PATIENCE_MS; waitedMs += LOOK_MS) {
    await delay(LOOK_MS);
    const now = new Map((await read()).receivers.map(({ pid, backlogFrom }) => [pid, backlogFrom]));
    stalled = stalled.filter(({ pid, backlogFrom }) => now.get(pid) === backlogFrom);
  }
  if (stalled.length === 0) return null;
  return `PostgreSQL has a standby that does not replay what it receives (${namesOf(stalled)}). If its log says "insufficient parameter settings", it would shut down when promoted: give it at least the primary's max_prepared_transactions and max_connections, and restart it (${PAGE}).`;
}

function namesOf(receivers: readonly WalReceiver[]): string {
  return [...new Set(receivers.map(({ name }) => name))].join(", ");
}
