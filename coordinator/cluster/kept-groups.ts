/** Shows why a group of acceptors is still needed, so that operators know when they can switch one off. */

import { parseTransactionId, type TransactionId } from "../../protocols/index.ts";
import type { GroupEntry, IdRange } from "../../runtime/engine/index.ts";
import { stepAt } from "../ids/check.ts";

export interface KeptGroup extends Pick<GroupEntry, "version" | "from" | "acceptors" | "reason" | "atMs"> {
  /** Transactions with this group that have not ended. */
  readonly open: number;
  /** Unused ids with this group, which clients may still use. */
  readonly held: number;
  /**
   * Transactions with this group may be open without this coordinator knowing: it crashed while the group was in use,
   * or has replaced another coordinator.
   */
  readonly unknown: boolean;
}

export interface OpenIds {
  readonly open: readonly TransactionId[];
  readonly held: readonly IdRange[];
  readonly unknown: readonly IdRange[];
}

/** @param groups newest first */
export function keptGroups(groups: readonly GroupEntry[], { open, held, unknown }: OpenIds): KeptGroup[] {
  const ids = [...new Set(open)];
  return groups.map(({ version, from, acceptors, reason, atMs }, at) => {
    const before = groups[at - 1]?.from;
    const isIn = ({ first, last }: IdRange): boolean => last >= from && (before === undefined || first < before);
    return {
      version,
      from,
      acceptors,
      reason,
      atMs,
      open: ids.filter((id) => isIn({ first: id, last: id })).length,
      // All ids of a block have the same group.
      held: held.filter(isIn).reduce((sum, range) => sum + sizeOf(range), 0),
      unknown: unknown.some(isIn),
    };
  });
}

function sizeOf({ first, last }: IdRange): number {
  const [from = 0, to = 0] = [first, last].map((id) => parseTransactionId(id)?.sequence);
  return Math.ceil((to - from + 1) / stepAt(from));
}
