/** Conflict or failure: whether what stood in a statement's way may go away with another branch. */

import type { AbortReason, TransactionId } from "../../../../protocols/index.ts";
import type { Failed } from "./attempt.ts";
import { describeLock, type Clash, type Lock, type LockTable, tableLock } from "../rows/locks.ts";
import type { Schema } from "../statements/schema.ts";

export interface Obstacle {
  readonly holders: readonly TransactionId[];
  readonly detail: string;
  /** Default: CONFLICT. */
  readonly reason?: AbortReason;
}

export function obstacleOf(clashes: readonly Clash[]): Obstacle | null {
  const first = clashes[0];
  if (first === undefined) return null;
  const holders = [...new Set(clashes.flatMap((clash) => clash.holders))].toSorted();
  const resources = new Set(clashes.map(({ lock }) => lock.resource)).size;
  const more = resources > 1 ? ` (and ${resources - 1} more)` : "";
  return {
    holders,
    detail: `${describeLock(first.search ?? first.lock)}${more} is locked by the transaction ${holders.join(", ")}, which is not finished. Try again.`,
  };
}

/** SQLite does not say which row had no parent or still had a child. */
function hangsOnKeys({ code }: Failed): boolean {
  return code === "SQLITE_CONSTRAINT_FOREIGNKEY" || code === "SQLITE_CONSTRAINT_TRIGGER";
}

/** What has to stay as it is for the call to fail again. */
export function locksOfFailure(failed: Failed): readonly Lock[] {
  const tables = hangsOnKeys(failed) ? failed.reached : failed.written;
  return [...failed.looked, ...[...tables].map((table) => tableLock(table, "read"))];
}

/** The obstacle behind a failure; null where the failure stands whatever other branches do. */
export function obstacleBehind(
  owner: TransactionId,
  failed: Failed,
  locks: LockTable,
  schema: Schema,
): Obstacle | null {
  const read = obstacleOf(locks.clashes(owner, failed.looked));
  if (read !== null) return read;
  const holders = new Set<TransactionId>();
  if (/^SQLITE_CONSTRAINT_(UNIQUE|PRIMARYKEY|ROWID)$/.test(failed.code)) {
    // The work connection still shows values that other branches will delete: such a value can cause a false error.
    const table = /constraint failed: (?:index )?'?([^.']+)/.exec(failed.detail)?.[1]?.toLowerCase() ?? "";
    const tables = schema.tables.has(table) ? [table] : [...failed.written];
    for (const id of tables) for (const holder of locks.othersOn(owner, id, "free")) holders.add(holder);
  }
  if (hangsOnKeys(failed))
    for (const id of failed.reached) for (const holder of locks.othersOn(owner, id, "change")) holders.add(holder);
  if (holders.size === 0) return null;
  return {
    holders: [...holders],
    detail: `${failed.detail}, but the transaction ${[...holders].join(", ")} is changing the conflicting row and is not finished. Try again.`,
  };
}
