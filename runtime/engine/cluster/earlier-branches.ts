/**
 * The question that a restarted coordinator asks its participants, and their answer: which of its earlier transactions
 * are still open there, and which committed. The coordinator's own journal does not tell (coordinator/ids/earlier-ids.ts).
 */

import { ownerOf, protocols, type NodeId, type ProtocolName, type TransactionId } from "../../../protocols/index.ts";
import type { Engine } from "../engine.ts";
import { namesOf } from "./membership.ts";
import { IdRanges, rangeOf } from "../outcomes/ranges.ts";

export interface BranchesRequest {
  /**
   * Ids of the coordinator, single or as ranges (ranges.ts). Ids of coordinators that it replaced are always included.
   */
  readonly ranges: readonly string[];
  /** The last id of the previous page; "": the first page is asked for. */
  readonly after: TransactionId;
}

export interface BranchesReport {
  /** true: some of the ids are still open here. The other fields are empty then; the coordinator asks again later. */
  readonly isOpen: boolean;
  /** One page, in order of ids, of committed transactions whose outcome the coordinator's journal may lack. */
  readonly committed: readonly CommittedBranch[];
  readonly isLast: boolean;
  /** All participants that are known here. A coordinator that was restored from a copy may not know some of them. */
  readonly participants: readonly NodeId[];
}

export interface CommittedBranch {
  readonly transaction: TransactionId;
  readonly protocol: ProtocolName;
  /** Empty: the branch was the only one of its transaction. */
  readonly participants: readonly NodeId[];
}

/** Transactions in one answer, at about ten bytes each. */
const PAGE = 1_024;

export function reportBranches(
  engine: Engine,
  coordinator: NodeId,
  { ranges, after }: BranchesRequest,
  page = PAGE,
): BranchesReport {
  const asked = IdRanges.of(ranges.map(rangeOf));
  const { services } = engine;
  const replaced = new Set(services.replacedBy(coordinator));
  const isAsked = (id: TransactionId): boolean => {
    const owner = ownerOf(id);
    return owner === coordinator ? asked.has(id) : replaced.has(owner);
  };
  // A journal that may be an older copy proves nothing, and a replaced coordinator must not close ids.
  const mayAnswer = engine.isJournalConfirmed && !services.isRetired(coordinator);
  if (!mayAnswer || engine.openIds().some(isAsked) || engine.queuedIds().some(isAsked))
    return { isOpen: true, committed: [], isLast: false, participants: [] };
  const ended = [...engine.outcomes.entries()].filter(([id]) => isAsked(id));
  const committed = ended
    .filter(([id, { closed, protocol }]) => {
      const isUnwritten = protocols[protocol].acceptor !== null || !id.startsWith(`${coordinator}.`);
      return isUnwritten && closed.outcome === "committed" && id > after;
    })
    .map(([transaction, { protocol, closed }]) => ({ transaction, protocol, participants: closed.participants }))
    .toSorted((a, b) => (a.transaction < b.transaction ? -1 : 1));
  // A participant may be linked with coordinators only. It knows other participants from transactions alone.
  const known = new Set([
    ...namesOf(engine.cluster, "participant"),
    ...ended.flatMap(([, { closed }]) => closed.participants),
  ]);
  return {
    isOpen: false,
    committed: committed.slice(0, page),
    isLast: committed.length <= page,
    participants: [...known].filter((node) => !services.isRetired(node)),
  };
}
