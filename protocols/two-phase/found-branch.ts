/**
 * A branch whose record does not say whether it has voted (protocols §A.20): the record was forced ahead of the vote, or
 * a migration has made it from the database's list. It may have voted yes, so it is in doubt. It may also have been cut
 * off before its vote, with keys or messages that are lost, so it never votes yes again.
 */

import type { Env } from "../machine.ts";
import type { Message } from "../message.ts";
import type { ParticipantRecord } from "../record.ts";
import { ownerOf, type NodeId, type TransactionId } from "../transaction.ts";
import type { State } from "./participant-state.ts";

export const FOUND_VOTE = {
  kind: "vote",
  vote: "no",
  reason: "BRANCH_LOST",
  detail: "the participant has restarted",
} as const satisfies Message;

/** Whether a message is of a way to commit in which a branch has a forced record before anybody relies on it. */
export function provesNoVote({ kind }: Message): boolean {
  return kind === "commit-one-phase" || kind === "resolve-one-phase" || kind === "state-request" || kind === "preabort";
}

/** Its records name no other participant: it asks no peer, and answers none. */
export function recordsOfFound(self: NodeId, id: TransactionId, redo: Uint8Array): readonly ParticipantRecord[] {
  const coordinator = ownerOf(id);
  return [
    { kind: "prepare", coordinator, participants: [self], token: null, redo, result: new Uint8Array(0) },
    { kind: "prepared-after-restart" },
  ];
}

/** Also true of a transaction's only branch that was prepared after a restart, which loses nothing by a no. */
export function isFound(env: Env, { phase, participants, neverRestarted }: State): boolean {
  const isWaiting = phase === "prepared" || phase === "heuristic";
  return isWaiting && !env.sharesLog && !neverRestarted && participants.length === 1;
}
