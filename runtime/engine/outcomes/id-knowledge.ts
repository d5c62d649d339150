/** Decides why an id has no state here: it is new, closed, or its records were lost. */

import { parseTransactionId, type NoStateReason, type TransactionId } from "../../../protocols/index.ts";
import type { Outcomes } from "./outcomes.ts";

/** A coordinator knows which ids it gave out; other nodes know which ids coordinators reported as closed. */
export interface IdKnowledge {
  absence(id: TransactionId, outcomes: Outcomes): NoStateReason;
  /** Whether the id was given out after this node started, so that no crash can have lost anything about it. */
  isSinceStart(id: TransactionId, outcomes: Outcomes): boolean;
}

const FRESH: NoStateReason = { kind: "fresh" };
const SINCE_START: NoStateReason = { kind: "fresh", sinceStart: true };

/** For participants and acceptors: ids that their coordinator reported as closed are closed, all others are new. */
export const otherIdKnowledge: IdKnowledge = {
  absence(id, outcomes) {
    const parts = parseTransactionId(id);
    if (parts === null) return { kind: "foreign" };
    if (outcomes.isClosed(parts.coordinator, id)) return { kind: "forgotten" };
    return outcomes.isSinceStart(parts.coordinator, id) ? SINCE_START : FRESH;
  },
  isSinceStart(id, outcomes) {
    const parts = parseTransactionId(id);
    return parts !== null && outcomes.isSinceStart(parts.coordinator, id);
  },
};
