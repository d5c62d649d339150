/** Branches that a participant's database has prepared, and its journal does not know. No act of nemcon ends them. */

import type * as proto from "../../../proto/gen/index.ts";
import type { NodeId, TransactionId } from "../../../protocols/index.ts";

export interface OrphanedBranch {
  readonly transaction: TransactionId;
  /** Its name in the database. */
  readonly name: string;
  /** When it was first seen, in calendar milliseconds. */
  readonly sinceMs: number;
  /** Whether the participant ends it when a coordinator tells its decision. */
  readonly isInherited: boolean;
}

export interface WithOrphans {
  readonly node: NodeId;
  readonly isConnected: (node: NodeId) => boolean;
  /** What the database has prepared for other journals of this participant. Default: nothing. */
  readonly orphans?: (() => readonly OrphanedBranch[]) | undefined;
}

/** One for each transaction, which has several branches in a database if tickets were used. */
export function orphanedTransactions({
  node,
  orphans,
  isConnected,
}: WithOrphans): (Required<proto.InDoubt> & { readonly forMs: number })[] {
  const byTransaction = Map.groupBy(orphans?.() ?? [], ({ transaction }) => transaction);
  return Array.from(byTransaction, ([transaction, branches]) => {
    const [{ sinceMs, isInherited }] = branches as [OrphanedBranch];
    const coordinator: NodeId = transaction.slice(0, transaction.indexOf("."));
    return {
      transaction,
      protocol: "",
      state: "orphaned",
      coordinator,
      coordinatorConnected: isConnected(coordinator),
      participants: [node],
      forMs: Math.max(0, Date.now() - sinceMs),
      locks: branches.map(({ name }) => `the locks of ${name}`),
      detail: isInherited
        ? "prepared before a restore, and ends by itself only if a coordinator knows its decision"
        : "prepared with another journal, and does not end by itself",
      replacedBy: "",
    };
  });
}
