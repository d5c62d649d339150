/** The locks of an open transaction at each of its participants, for `nemcon tx show`. */

import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Called } from "../../runtime/net/grpc/index.ts";
import type { TransactionStatus } from "../../runtime/api/index.ts";
import { branchesAndLocks } from "../branch-pages.ts";
import { LOCKS_HEAD, locksCells, NO_LOCKS, shownLocks, type ShownLocks } from "../branch-locks.ts";
import { table } from "../output.ts";

export type LocksAt = ShownLocks & { readonly participant: string };

/** How long a participant may keep the transaction's state from being shown, in milliseconds. */
const ANSWER_MS = 3_000;

/** A participant that does not answer is listed with the reason, since the transaction's state is known without it. */
export async function locksOf(called: Called, { transaction, participants }: TransactionStatus): Promise<LocksAt[]> {
  const at = async (participant: string): Promise<LocksAt[]> => {
    try {
      const { branches } = await branchesAndLocks(called, participant, { asksDatabase: true, transaction }, ANSWER_MS);
      // A node of 0.24 lists all branches.
      return shownLocks(branches)
        .filter(({ branch }) => branch.transaction === transaction)
        .map(({ shown }) => ({ participant, ...shown }));
    } catch (thrown) {
      if (!NemconError.is(thrown) || called.signal.aborted) throw thrown;
      return [{ participant, ...NO_LOCKS, locksUnknown: thrown.message }];
    }
  };
  return (await Promise.all(participants.map(at))).flat();
}

export function locksTable(branches: readonly LocksAt[]): string {
  return table(
    ["PARTICIPANT", ...LOCKS_HEAD],
    branches.map((each) => [each.participant, ...locksCells(each)]),
  );
}
