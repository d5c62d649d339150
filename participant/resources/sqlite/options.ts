/** What the SQLite resource is opened with. */

import type Database from "better-sqlite3";
import type { TransactionId } from "../../../protocols/index.ts";
import type { BranchWork } from "../../../runtime/base/values/index.ts";
import type { RefusedOperation, ResolvedWork, TableChange, UndecidedChanges } from "../../tables/index.ts";
import type { SqliteSettings } from "./statements/settings.ts";

export interface SqliteResourceOptions extends SqliteSettings {
  /** The user's database, which also holds the journal's tables. */
  readonly file: string;
  /** The journal's connection to it: WAL, synchronous=FULL, foreign_keys=OFF. It stays the journal's to close. */
  readonly journalDatabase: Database.Database;
  /** How long to wait for a writer outside nemcon, in milliseconds. */
  readonly busyMs?: number;
  /** Whether the write lock is kept while a branch is prepared (write-turns/write-hold.ts). Default: false. */
  readonly holdsWriteLock?: boolean;
  /** For tests: "alone" plans no branch. Default: the cheapest way that fits. */
  readonly ways?: "cheapest" | "alone";
  /** Runs statements that may take long. Default: just runs them. */
  readonly watch?: <Result>(statement: string, run: () => Result) => Result;
  /** Writes from outside nemcon to what prepared branches hold: triggers refuse them, or they are only noticed. Default: refused. */
  readonly outsideWrites?: "refused" | "detected";
  /** Why nothing more may be promised, for people; null: there is room for it. Default: there always is. */
  readonly shortage?: () => string | null;
  /** Once a branch: someone outside nemcon changed what it has locked. */
  readonly onOutsideWrite: (transaction: TransactionId, detail: string) => void;
  /** A monotonic clock, in milliseconds. Default: the system's. */
  readonly nowMs?: () => number;
  /** The name by which clients know this participant. Default: none. */
  readonly service?: string;
  /** Why these operations may not add to what the participant keeps, for people; null: they may. Default: they may. */
  readonly fullStore?: (work: ResolvedWork, undecided?: UndecidedChanges) => string | null;
  /** Puts statements and functions in place of calls, or says why the work can't be done. Default: there is nothing to call. */
  readonly resolve?: (work: BranchWork) => ResolvedWork | RefusedOperation;
  /** Changes of nemcon's own tables are committed. */
  readonly onTablesChanged?: (changes: readonly TableChange[]) => void;
}

/** planned: by SELECTs, nothing written; alone: tried out in a savepoint of its own. */
export type PreparePath = "planned" | "alone";
