/** A part has one isolation level and, above read committed, one snapshot. This refuses the code that needs another. */

import { isStronger, type IsolationName, type StatementFacts } from "../../runtime/sql/index.ts";
import type { EnlistOptions } from "./options.ts";
import type { PartRoute } from "./ports.ts";

export function tooWeak(wanted: IsolationName, level: IsolationName): string {
  return `The code asks for ${wanted}, and the request has joined with ${level}. Give enlist the option isolation: "${wanted}".`;
}

export class SnapshotWatch {
  private readonly route: PartRoute;
  private readonly chosen: IsolationName | undefined;
  /** Whether it has taken a lock that even repeatable read takes before its snapshot: of a table, or of the session. */
  private hasEarlyLock = false;
  private hasLock = false;
  private readonly lockedTables = new Set<string>();

  constructor(route: PartRoute, { isolation }: EnlistOptions) {
    this.route = route;
    this.chosen = isolation;
  }

  /**
   * Code that takes a lock expects its next read to see what the last holder wrote.
   *
   * @param asked the level that the statement's local transaction names
   * @returns why the statement must not run; null: it may
   */
  note(facts: StatementFacts, asked: IsolationName | null): string | null {
    const { isolation, poolIsolation } = this.route;
    if (poolIsolation === undefined || !hasSnapshot(isolation) || hasSnapshot(this.chosen)) return null;
    const expectsNewer = this.hasEarlyLock || (this.hasLock && !hasSnapshot(asked ?? poolIsolation));
    // PostgreSQL itself reports a conflict for a locked row that is newer than the snapshot.
    const searched = [...facts.locks, ...(facts.mayInsert ? [] : facts.writes)];
    const table = facts.reads[0] ?? searched.find((each) => !this.lockedTables.has(each));
    if (expectsNewer && table !== undefined)
      return `The request reads ${table} after a lock, but its isolation, ${isolation}, keeps a snapshot from before the lock. Use read committed throughout, or accept this with the option isolation: "${isolation}".`;
    this.hasEarlyLock ||= facts.verbs.includes("LOCK") || facts.advisory.some(({ isOfSession }) => isOfSession);
    this.hasLock ||= facts.hasLockingClause || facts.advisory.length > 0;
    for (const each of facts.locks) this.lockedTables.add(each);
    return null;
  }
}

function hasSnapshot(level: IsolationName | undefined): boolean {
  return level !== undefined && isStronger(level, "read committed");
}
