/**
 * How long rows were locked, by PostgreSQL's own account. A participant's trace can't tell: a ticket locks nothing until
 * a service works with it, and a decision unlocks nothing until the database has applied it.
 */

import type { BranchTimes } from "../branch-times.ts";
import type { LockTimes } from "../lock-times.ts";

export const SAMPLE_MS = 50;

/**
 * Each protocol has a schema of its name. A transaction inserts its entry after it has locked its account, so one that
 * only waits for a row is not listed. The lowest id is that of the transaction, and the others are of its savepoints.
 */
export const LOCK_HOLDERS = `
  SELECT holder.xid::text, protocol, gid, (extract(epoch FROM prepared) * 1000)::float8 AS "preparedMs"
  FROM (SELECT min(transactionid::text::bigint) FILTER (WHERE mode = 'ExclusiveLock') AS xid,
      min((SELECT nspname::text FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
        WHERE pg_class.oid = relation AND relname = 'entry')) FILTER (WHERE mode = 'RowExclusiveLock') AS protocol
    FROM pg_locks WHERE granted GROUP BY virtualtransaction, pid) holder
  LEFT JOIN pg_prepared_xacts ON transaction::text::bigint = holder.xid
  WHERE protocol IS NOT NULL AND holder.xid IS NOT NULL`;

export interface HolderRow {
  readonly xid: string;
  readonly protocol: string;
  /** `nc1:OWNER:TRANSACTION`, followed by `/NUMBER` for a service's part; null: it is not prepared. */
  readonly gid: string | null;
  readonly preparedMs: number | null;
}

interface Sighting {
  readonly protocol: string;
  readonly fromMs: number;
  transaction: string;
  lastMs: number;
  /** The first sample without it; null: there is none. */
  goneMs: number | null;
}

/** The samples of one database. */
export class SampledLocks {
  private readonly node: string;
  private readonly all: Sighting[] = [];
  private open = new Map<string, Sighting>();

  constructor(node: string) {
    this.node = node;
  }

  take(holders: readonly HolderRow[], atMs: number): void {
    const before = this.open;
    this.open = new Map();
    for (const { xid, protocol, gid, preparedMs } of holders) {
      const fromMs = Math.min(atMs, Math.round(preparedMs ?? atMs));
      const sighting = before.get(xid) ?? { protocol, fromMs, transaction: `xid ${xid}`, lastMs: atMs, goneMs: null };
      if (!before.delete(xid)) this.all.push(sighting);
      sighting.transaction = gid?.split(/[:/]/)[2] ?? sighting.transaction;
      sighting.lastMs = atMs;
      this.open.set(xid, sighting);
    }
    for (const gone of before.values()) gone.goneMs = atMs;
  }

  /** @param branches their times in doubt tell what happened between two samples, and are believed for no longer */
  lockTimes(branches: readonly BranchTimes[]): LockTimes[] {
    const { node } = this;
    const unseen = new Map(branches.filter((each) => each.node === node).map((each) => [each.transaction, each]));
    const locks = this.all.map(({ transaction, protocol, fromMs, lastMs, goneMs }): LockTimes => {
      const decidedMs = Math.max(lastMs, unseen.get(transaction)?.endedMs ?? lastMs);
      unseen.delete(transaction);
      const untilMs = goneMs === null ? null : Math.min(decidedMs, goneMs, lastMs + SAMPLE_MS);
      return { transaction, protocol, node, fromMs, untilMs };
    });
    for (const { transaction, protocol, preparedMs: fromMs, endedMs } of unseen.values())
      locks.push({ transaction, protocol, node, fromMs, untilMs: Math.min(endedMs ?? Infinity, fromMs + SAMPLE_MS) });
    return locks;
  }
}
