/** `--open-snapshot`: a long transaction in each database, as of a backup, keeps PostgreSQL from removing dead rows. */

import type { BenchDatabase, BenchDatabases } from "../databases/connections.ts";

/** The state at the start of a round. */
export interface SnapshotAge {
  readonly round: number;
  /** How long the snapshots have been open. */
  readonly seconds: number;
  /** How many transaction ids the servers have assigned since; the smaller of their two counts. */
  readonly transactions: number;
}

// A transaction takes its snapshot with its first query.
const OPEN = ["BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", "SELECT 1"];
const AGE = `SELECT max(age(backend_xmin)) FROM pg_stat_activity WHERE state = 'idle in transaction' AND query = $1`;

/** @returns what is called before each round. Its first call opens the snapshots, which last until the run ends */
export function snapshotHolder(databases: BenchDatabases, banks: readonly BenchDatabase[]) {
  let openedMs: number | null = null;
  return async (round: number): Promise<SnapshotAge> => {
    if (openedMs === null) for (const { url } of banks) await databases.open(url, OPEN);
    openedMs ??= performance.now();
    const ages = await Promise.all(banks.map((bank) => bank.number(AGE, OPEN.at(-1))));
    return { round, seconds: (performance.now() - openedMs) / 1_000, transactions: Math.min(...ages) };
  };
}
