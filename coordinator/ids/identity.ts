/** Tells why a coordinator has no state for an id: from the ids that it gave out and the outcomes that it keeps. */

import {
  parseTransactionId,
  type NoStateReason,
  type OutcomeRow,
  type NodeId,
  type TransactionId,
} from "../../protocols/index.ts";
import type { IdKnowledge, Outcomes } from "../../runtime/engine/index.ts";
import type { Ids } from "./ids.ts";

/**
 * The outcome of a closed id without an outcome row, while rows of that time are still kept: it was never begun or
 * never committed, and can't commit any more. A commit's outcome is in the journal before its id is reported closed
 * (`Engine.openIds`), and stays until retention deletes it.
 */
const NEVER_COMMITTED: OutcomeRow = {
  outcome: "aborted",
  reason: "COORDINATOR_RESTARTED",
  detail: "it was never begun, or its coordinator restarted before it was decided",
  result: null,
  participants: [],
  until: "retention",
};

export function coordinatorIdKnowledge(self: NodeId, incarnation: number, ids: Ids): IdKnowledge {
  return {
    absence(id: TransactionId, outcomes: Outcomes): NoStateReason {
      const parts = parseTransactionId(id);
      // An id of a later incarnation: this journal is an older copy, so it proves nothing about that id.
      if (parts === null || parts.coordinator !== self || parts.incarnation > incarnation) return { kind: "foreign" };
      // Never given out by this process. A lost part of the journal may have given it out, so the watermark proves
      // nothing here.
      if (parts.incarnation === incarnation && !ids.wasGiven(id)) return { kind: "fresh" };
      if (outcomes.isForgotten(id)) return { kind: "forgotten" };
      // The acceptors of a closed id may no longer exist, so nothing may be recovered from them.
      if (outcomes.isClosed(self, id)) return { kind: "closed", closed: NEVER_COMMITTED };
      if (parts.incarnation < incarnation) return { kind: "lost" };
      return ids.isUnused(id) ? { kind: "fresh" } : { kind: "lost" };
    },
    isSinceStart(id: TransactionId): boolean {
      return ids.wasGiven(id);
    },
  };
}
