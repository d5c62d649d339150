/** Who waits behind a branch on an SQL server, and for whom the branch waits. */

import type { TransactionId } from "../../../protocols/index.ts";
import type { ServerLockWait } from "./server.ts";

export interface Waiters {
  readonly waitsFor: TransactionId[];
  readonly waiters: TransactionId[];
  /** Sessions that are no branch of this participant, in words. */
  readonly waitingSessions: string[];
}

type Holder = ServerLockWait["holder"];

export interface WaitersQuestion {
  readonly transaction: TransactionId;
  readonly waits: readonly ServerLockWait[];
  /** The transaction of a session or a name; null: it is not this participant's. */
  readonly transactionOf: (holder: Holder) => TransactionId | null;
  readonly sessions: ReadonlyMap<number, string>;
  /** The server gives 0 for every prepared holder without a session. null: the branch is no such holder; else how many there are. */
  readonly nameless: number | null;
}

export function waitersOf({ transaction, waits, transactionOf, sessions, nameless }: WaitersQuestion): Waiters {
  const isOwn = (each: Holder): boolean => transactionOf(each) === transaction || (each === 0 && nameless !== null);
  const behind = new Set(waits.filter(({ holder }) => isOwn(holder)).map(({ waiter }) => waiter));
  // A second waiter for a row waits for the first one. The set grows while it is walked.
  for (const each of behind) for (const { waiter, holder } of waits) if (holder === each) behind.add(waiter);
  const others = (all: Iterable<Holder>): TransactionId[] =>
    [...new Set(Array.from(all, transactionOf))].filter((id) => id !== null).filter((id) => id !== transaction);
  const doubt = (nameless ?? 0) > 1 ? ", perhaps behind another prepared transaction" : "";
  return {
    waitsFor: others(waits.filter(({ waiter }) => isOwn(waiter)).map(({ holder }) => holder)),
    waiters: others(behind),
    waitingSessions: [...behind]
      .filter((each) => transactionOf(each) === null)
      .map((each) => `session ${each} (${sessions.get(Number(each)) || "unknown"})${doubt}`),
  };
}
