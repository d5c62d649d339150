/** Keeps a branch, and a member of a convoy, from the `currval` and `lastval` of an earlier one in its session. */

import type { CallerStatement, RunStatements, ServerStatement } from "../sql-common/server.ts";

const DISCARD: ServerStatement = { text: "DISCARD SEQUENCES", values: [], isReused: true };
const ANY_CACHE: ServerStatement = {
  text: "SELECT 1 FROM pg_catalog.pg_sequence WHERE seqcache > 1 LIMIT 1",
  values: [],
  isReused: true,
};

/**
 * DISCARD also throws away the numbers that a session has reserved. After each transaction, that would use up a sequence
 * with CACHE 1000 a thousand times as fast. So a database with such a sequence gets it only where a statement needs it.
 */
export class SequenceValues {
  private hasCaches = false;

  readonly inspect = async (run: RunStatements): Promise<void> => {
    this.hasCaches = (await run(ANY_CACHE)).rows.length > 0;
  };

  /** Follows a transaction's work. Before the work, DISCARD would take the snapshot that LOCK TABLE has to precede. */
  after(): readonly ServerStatement[] {
    return this.hasCaches ? [] : [DISCARD];
  }

  /** Precedes a transaction's first statement. */
  before(first: CallerStatement | undefined): readonly ServerStatement[] {
    return this.hasCaches && first !== undefined && /\b(currval|lastval)\b/i.test(first.text) ? [DISCARD] : [];
  }
}
