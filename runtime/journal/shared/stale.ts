/** Marks the journals in a store that has lost confirmed rows, so that no replica serves them until they are restored. */

import { NemconError } from "../../base/errors/index.ts";
import { STALE_BODY } from "./body.ts";
import type { LogStore } from "./log.ts";

/**
 * All names of the cluster are marked, since the replicas that could tell what the others have lost may be gone. The mark
 * is a claim, and so fences the name's holder.
 *
 * @param session in which the loss was seen: another one may lead to a server that has lost nothing
 * @param shortened the name that shows the loss. It comes last, so that an interrupted call is made again
 * @throws Error if the store gives no answer
 */
export async function markStale(store: LogStore, session: number, shortened: string, holder: string): Promise<void> {
  for (;;) {
    const heads = await store.heads(null);
    if (store.session !== session) throw new Error("the connection has changed while journals were compared");
    const left = heads.filter(({ state, base }) => state !== "stale" && base > 0);
    const head = left.find(({ name }) => name !== shortened) ?? left[0];
    if (head === undefined) return;
    const row = { ...head, sequence: head.sequence + 1, holder, state: "stale", body: STALE_BODY } as const;
    await store.append(head.name, row, head.holder);
  }
}

/** @param evidence a sentence */
export function staleError(evidence: string): NemconError {
  return new NemconError(
    "JOURNAL_RESTORED",
    `The journals' store has lost confirmed writes, as after a restore or a failover to a standby that was behind. ${evidence} If the server with the newest data still exists, start the replicas on that server. Otherwise restore the journals: run nemcon serve once with --restore, or, for separate servers, take each journal out with nemcon operator move-out and restore it (docs/operate/recovery.md#a-restored-store).`,
  );
}
