/** The tables that a request has read and written through all its pools, of which one may lead to a read replica. */

import { UnlockedReads, type StatementFacts } from "../../../../runtime/databases/sql/index.ts";
import { ADVISORY_LOCK } from "../../other-parts.ts";
import type { RouteScope } from "../../core/scope-ports.ts";
import { textRows, type PgConnection } from "./driver.ts";

/** Of the names in $2, those that are a table of $1, a view of one, or the parent of one. */
const AFFECTED = `
WITH RECURSIVE affected (id) AS (
  SELECT oid FROM pg_class WHERE lower(relname) = ANY ($1) AND relkind IN ('r', 'p', 'v')
  UNION SELECT whole FROM affected, LATERAL (
    SELECT ev_class FROM pg_depend JOIN pg_rewrite r ON r.oid = objid WHERE refclassid = 'pg_class'::regclass AND refobjid = id
    UNION ALL SELECT inhparent FROM pg_inherits WHERE inhrelid = id) wholes (whole))
SELECT relname::text FROM affected JOIN pg_class ON oid = id WHERE lower(relname) = ANY ($2) AND relkind <> 'm'`;

const ofScopes = new WeakMap<RouteScope, UsedTables>();

export class UsedTables {
  readonly unlockedReads = new UnlockedReads();
  /** Those that its statements have read or locked. */
  readonly read = new Set<string>();
  /** The names in its statements that do not wait for a lock, and `ADVISORY_LOCK` if it has tried one. */
  readonly triedLocks = new Set<string>();
  /** By the identity of their database. */
  private readonly written = new Map<string, Set<string>>();

  static of(scope: RouteScope): UsedTables {
    const used = ofScopes.get(scope) ?? new UsedTables();
    ofScopes.set(scope, used);
    return used;
  }

  noteUse(database: string, { reads, locks, writes, names, calls }: StatementFacts): void {
    if (names.has("nowait") || (names.has("skip") && names.has("locked")))
      for (const name of names) this.triedLocks.add(name);
    if (calls.some((name) => name.startsWith("pg_try_advisory_xact_lock"))) this.triedLocks.add(ADVISORY_LOCK);
    for (const table of [...reads, ...locks]) this.read.add(table);
    for (const table of writes)
      this.written.set(database, (this.written.get(database) ?? new Set<string>()).add(table));
  }

  /** For a pool without a ticket. @returns a table or view in which the query would miss the request's writes */
  async missedBy(connection: PgConnection, database: string, { reads }: StatementFacts): Promise<string | undefined> {
    const written = this.written.get(database);
    if (written === undefined || reads.length === 0) return undefined;
    return (await textRows(connection, AFFECTED, [[...written], reads]))[0]?.[0];
  }
}
