/** Keeps a part at repeatable read from reading a snapshot that the request would not have without a ticket. */

import {
  locksJoinByName,
  withSharedLocks,
  type Dialect,
  type StatementFacts,
} from "../../../../runtime/databases/sql/index.ts";
import { FailedCall, SERIALIZABLE_RERUN } from "../../../../runtime/base/values/index.ts";
import type { DriverStatement } from "../../core/ports.ts";

/** The data dictionary is read on the transaction's snapshot too. */
const DESCRIBES = /^(SHOW|DESCRIBE|DESC|EXPLAIN)$/;
/** With one of these words, a statement that locks or writes may also read the snapshot. */
const MAY_READ = new Set(["information_schema", "union", "except", "intersect"]);

export class PartSnapshot {
  private readonly dialect: Dialect;
  private readonly listed: ReadonlySet<string>;
  private isTaken = false;
  /** Whether the local transaction that took it has ended. */
  private isOld = false;
  private hasLocked = false;

  /** @param listed the lines of the ticket's column unsafe_tables */
  constructor(dialect: Dialect, listed: ReadonlySet<string>) {
    this.dialect = dialect;
    this.listed = listed;
  }

  endLocal(): void {
    this.isOld = this.isTaken;
  }

  /**
   * Code that has taken a lock expects its next read to see what the last holder wrote.
   *
   * @param isAlone whether it is outside a local transaction, where each statement of a procedure has a new snapshot
   * @returns the text to send, or the failure after which the server will lock all reads
   */
  admit({ text, facts }: DriverStatement, isAlone: boolean): string | Error {
    const isPartlyLocked = facts.isQuery && facts.names.has("of") && locksJoinByName(text, this.dialect);
    const hidden = this.hiddenIn(facts);
    const readsWithoutLock = isPartlyLocked || (facts.writes.length === 0 && facts.reads.length > 0);
    this.isTaken ||=
      hidden !== undefined || DESCRIBES.test(facts.verb) || readsWithoutLock || !facts.names.isDisjointFrom(MAY_READ);
    this.hasLocked ||=
      hidden !== undefined || facts.verb === "CALL" || facts.writes.length > 0 || facts.hasLockingClause;
    if (hidden !== undefined && isAlone && facts.verb === "CALL") return rerunFor(hidden);
    if (!this.isOld || !this.hasLocked) return text;
    if (hidden !== undefined) return rerunFor(hidden);
    if (isPartlyLocked) return rerunFor("a join with FOR UPDATE OF");
    if (!facts.isQuery || facts.verb === "SHOW") return text;
    return withSharedLocks(text, this.dialect) ?? rerunFor("a UNION");
  }

  private hiddenIn({ names, calls, writes }: StatementFacts): string | undefined {
    return (
      names.values().find((name) => this.listed.has(`read ${name}`)) ??
      calls.find((name) => this.listed.has(`call ${name}`)) ??
      // DELETE may name its table by an alias.
      (names.has("using") && names.has("delete") ? [...names] : writes).find((name) => this.listed.has(`write ${name}`))
    );
  }
}

function rerunFor(what: string): Error {
  const failure = new FailedCall(
    `${SERIALIZABLE_RERUN} The request would read an old snapshot through ${what}. Give the pool the level read committed, or allow a second attempt, which is serializable.`,
  );
  return Object.assign(failure, { code: "40001" });
}
