/** The locks and the waiters of branches, as `nemcon tx show` and `nemcon operator locks` print them. */

import type * as proto from "../proto/gen/index.ts";

export type BranchEntry = proto.ListBranchesResponse__Output["branches"][number];

/** `waiting` has the transactions that wait for the branch. */
export type ShownLocks = Readonly<Pick<BranchEntry, "locks" | "waitsFor" | "waitingSessions" | "locksUnknown">> & {
  readonly waiting: string[];
};

export const NO_LOCKS: ShownLocks = { locks: [], waitsFor: [], waiting: [], waitingSessions: [], locksUnknown: "" };

/** Leaves out the branches that hold nothing and wait for nothing. */
export function shownLocks(
  branches: readonly BranchEntry[],
): { readonly branch: BranchEntry; readonly shown: ShownLocks }[] {
  // A node of 0.24 names no waiters, so they are also taken from the other branches.
  const waits = branches.flatMap(({ transaction, waitsFor }) => waitsFor.map((holder) => ({ holder, transaction })));
  const byHolder = Map.groupBy(waits, ({ holder }) => holder);
  return branches.flatMap((branch) => {
    const { transaction, locks, waitsFor, waiters, waitingSessions, locksUnknown } = branch;
    const waiting = [...new Set([...waiters, ...(byHolder.get(transaction) ?? []).map((each) => each.transaction)])];
    const shown = { locks, waitsFor, waiting, waitingSessions, locksUnknown };
    return Object.values(shown).some(({ length }) => length > 0) ? [{ branch, shown }] : [];
  });
}

export const LOCKS_HEAD = ["HOLDS", "WAITS FOR", "WAITING FOR IT"] as const;

export function locksCells({ locks, waitsFor, waiting, waitingSessions, locksUnknown }: ShownLocks): string[] {
  const isKnown = locksUnknown === "";
  const none = isKnown ? "-" : "not known";
  return [
    [...locks, ...(isKnown ? [] : [`not known: ${locksUnknown}`])].join("; ") || "nothing yet",
    waitsFor.join(", ") || none,
    [...waiting, ...waitingSessions].join(", ") || none,
  ];
}
