/**
 * A ticket delays a commit beyond its response, so the next request may read the old value and write it back. The guard
 * makes that a conflict (docs/internals/enlist.md). A service applies it on its own connection, and a participant in a branch.
 */

import type { StatementFacts } from "./facts.ts";

/** Around a statement of PostgreSQL, these make it fail where it would wait for a lock. */
export const WITHOUT_WAITING = {
  before: `SELECT set_config('nemcon.lock_timeout', current_setting('lock_timeout'), true), set_config('lock_timeout', '1', true)`,
  after: "SELECT set_config('lock_timeout', current_setting('nemcon.lock_timeout'), true)",
  /** PostgreSQL reports a timeout that ends between two waits as a cancellation. */
  sqlStates: ["55P03", "57014"],
};

/** The catalogs that drivers and nemcon itself read. An application's table may begin with pg_ too. */
const CATALOG =
  /^pg_(?:class|attribute|attrdef|type|range|enum|index|indexes|constraint|namespace|proc|tables|views|settings|extension|sequences?|database|roles|locks|stat_\w+)$/;

export class UnlockedReads {
  private readonly tables = new Set<string>();
  private hasReadData = false;

  has(table: string): boolean {
    return this.tables.has(table);
  }

  /** Takes each statement before it runs. @returns a table that it overwrites after any unlocked read; null: none */
  note({ reads, overwrites }: StatementFacts): string | null {
    const table = this.hasReadData ? (overwrites[0] ?? null) : null;
    this.hasReadData ||= reads.length > 0 && !reads.some((name) => CATALOG.test(name));
    for (const each of reads) this.tables.add(each);
    return table;
  }
}

export function lostUpdateIn(table: string): string {
  return `The request has read without a lock, and would overwrite a row of ${table} that an undecided transaction held.`;
}
