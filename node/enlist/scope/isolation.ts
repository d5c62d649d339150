/** A part has one isolation level and, above read committed, one snapshot. This finds the code that needs another. */

import { isStronger, type IsolationName, type StatementFacts } from "../../../runtime/databases/sql/index.ts";
import type { EnlistOptions } from "../options.ts";
import type { PartRoute } from "../core/ports.ts";

export interface StatementContext {
  /** The level that the statement's local transaction names; null: none. */
  readonly asked: IsolationName | null;
  /** Its local transaction, or the statement itself outside of one. */
  readonly transaction: object;
  /** Whether another loan has a local transaction open. */
  readonly isBeside: boolean;
  /** Whether the request may hold a lock outside the database. */
  readonly hasOutsideLock: boolean;
}

export function tooWeak(wanted: IsolationName, level: IsolationName): string {
  return `The code asks for ${wanted}, and the request has joined with ${level}. Give enlist the option isolation: "${wanted}", which applies to all joined requests.`;
}

export function oldSnapshot(level: IsolationName, hasOutsideLock: boolean): string {
  const otherwise = hasOutsideLock
    ? "If its afterDecision releases no lock, call that after the last read instead."
    : `If no read depends on a lock, give it isolation: "${level}" instead.`;
  return `The request may read after a lock or an INSERT that serves as one, but ${level} keeps a snapshot from before the lock. Give enlist isolation: "read committed", and ask for no stronger level elsewhere. ${otherwise}`;
}

export class SnapshotWatch {
  private readonly route: PartRoute;
  private readonly chosen: IsolationName | undefined;
  /** Whether it has taken a lock that even repeatable read takes before its snapshot: of a table, or of the session. */
  private hasEarlyLock = false;
  private hasLock = false;
  private readonly lockedTables = new Set<string>();
  private readonly insertedInto = new Set<string>();
  private firstInserter: object | null = null;

  constructor(route: PartRoute, { isolation }: EnlistOptions) {
    this.route = route;
    this.chosen = isolation;
  }

  /**
   * Code that takes a lock expects its next read to see what the last holder wrote. An inserted row may serve as that lock,
   * and a function may both lock and read.
   *
   * @returns whether the statement may read older rows than its code expects
   */
  note(facts: StatementFacts, { asked, transaction, isBeside, hasOutsideLock }: StatementContext): boolean {
    const { isolation, poolIsolation } = this.route;
    if (poolIsolation === undefined || !hasSnapshot(isolation)) return false;
    // An outside lock protects no read of a snapshot, so the option can't accept that.
    if (hasSnapshot(this.chosen)) return hasOutsideLock && facts.reads.length > 0;
    const expectsLatest = !hasSnapshot(asked ?? poolIsolation);
    const followsLock = this.hasEarlyLock || hasOutsideLock || (this.hasLock && (expectsLatest || isBeside));
    // PostgreSQL itself reports a conflict for a locked row that is newer than the snapshot.
    const searched = [...facts.locks, ...(facts.mayInsert ? [] : facts.writes)];
    const reads = facts.reads.length > 0 || searched.some((table) => !this.lockedTables.has(table));
    const followsInsert = this.insertedInto.size > 0 && facts.reads.some((table) => !this.insertedInto.has(table));
    const runsFunction = facts.verb === "CALL" || facts.verb === "DO" || (facts.isQuery && facts.calls.length > 0);
    this.hasEarlyLock ||= facts.verbs.includes("LOCK") || facts.advisory.some(({ isOfSession }) => isOfSession);
    this.hasLock ||= facts.hasLockingClause || facts.advisory.length > 0;
    for (const table of facts.locks) this.lockedTables.add(table);
    if (facts.mayInsert) for (const table of facts.writes) this.insertedInto.add(table);
    if (facts.mayInsert) this.firstInserter ??= transaction;
    if ((followsLock && reads) || (followsInsert && this.firstInserter !== transaction)) return true;
    return expectsLatest && (followsInsert || runsFunction);
  }
}

export function hasSnapshot(level: IsolationName | undefined): boolean {
  return level !== undefined && isStronger(level, "read committed");
}
