/**
 * Sets receipts back when an operator has accepted an older copy of the database (participant/tables/receipts.ts). They are
 * in the journal, which has not gone back. Each vote has the receipt before its own.
 */

import type { TransactionId } from "../../../protocols/index.ts";
import { receiptsBefore, UNKNOWN_POSITION, type KeyOf } from "../../tables/index.ts";
import { unpackBranch } from "./branch.ts";
import {
  isBeyondJournal,
  preparedIdsOf,
  votesAfter,
  type DatabaseCopy,
  type LostCommitsOptions,
} from "./lost-commits.ts";

export interface EarlierReceipt {
  readonly row: KeyOf<"fences">;
  /** Proves that the data has gone back to this position. */
  readonly back: KeyOf<"fences">;
  readonly position: number;
}

/** @returns the receipts that the copy has in place of the journal's; null: none is known */
export function receiptsOfCopy(options: Omit<LostCommitsOptions, "log">, copy: DatabaseCopy): EarlierReceipt[] | null {
  if (isBeyondJournal(options, copy) || copy.hasReplayGap === true) return null;
  const earlier = new Map<string, EarlierReceipt>();
  const has = (id: TransactionId): boolean => copy.marks.has(id) || copy.prepared.has(id);
  for (const { transaction, redo } of votesAfter(options.journal.rows(), copy.sequence ?? 0)) {
    const parts = preparedIdsOf(transaction, redo);
    for (const { row, back, position, hasInbox } of receiptsBefore(unpackBranch(transaction, redo).branch.changes)) {
      const name = row.at + row.lock;
      // The application's own commits leave no mark, and its inbox knows which of them the copy has.
      const isLost = hasInbox || !parts.every(has);
      // A second delivery would repeat the parts that the copy has.
      const isMixed = parts.some(has) && (isLost || earlier.has(name));
      if (isMixed) earlier.set(name, { row, back, position: UNKNOWN_POSITION });
      else if (isLost && !earlier.has(name)) earlier.set(name, { row, back, position });
    }
  }
  return [...earlier.values()];
}
