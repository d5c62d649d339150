/** One branch in memory: what it would change, its locks by name of its transaction. */

import { Refusal } from "../../../sql/refusal.ts";
import type { BranchKey, TableChange } from "../../../tables/index.ts";
import type { HeldKey } from "./held.ts";
import type { ReadSet } from "./read-set.ts";
import { type Changes, noChanges } from "./redo.ts";

/** A caller's SAVEPOINT (prepare/savepoints.ts). */
export interface Savepoint {
  /** In lower case. */
  readonly name: string;
  /** The branch's changes when it was set. */
  readonly changes: Changes;
  /** An operation on nemcon's own tables came after it, which ROLLBACK TO would not undo. */
  readonly isPassed: boolean;
}

const NO_SAVEPOINTS: readonly Savepoint[] = [];

export interface SqliteBranch {
  /** voting: it can commit, and its yes is not written yet. */
  phase: "active" | "voting" | "prepared";
  /** When its transaction began; 0: it has no locks yet. */
  began: number;
  /** The request to prepare brought work: it may have waited for locks while other branches had voted. */
  votedAtOnce: boolean;
  /** How it has lost to an older transaction or to an outside write, in words; null: it has not. */
  overtaken: string | null;
  /** In the columns that its tables have by now: read them after `refreshSchema`, which sees to it. */
  changes: Changes;
  /** The same as they were when it was worked on last, or prepared (follow.ts). */
  made: Changes;
  /** What has to be unchanged at its vote, beside the rows of `changes`; null: nothing. */
  reads: ReadSet | null;
  /** The innermost last. */
  savepoints: readonly Savepoint[];
  /** What it changes in nemcon's own tables. */
  own: readonly TableChange[];
  /** The idempotency key that it uses up if it commits; null: it has none. */
  key: BranchKey | null;
  /** What nobody outside nemcon may write to (held.ts); null: nothing. */
  held: HeldKey | null;
  /** Tables were changed since it was prepared: others may have locks that it could not know of. */
  isFollowing: boolean;
  /** A migration has run before its vote, so its rows have missed the new triggers, CHECKs and backfills. */
  isOutdated: boolean;
  /** Its new rows get other hidden rowids if another program takes theirs. false: a statement may have revealed them. */
  mayRenumber: boolean;
  wasRenumbered: boolean;
  lastInsertRowid: bigint;
  /** How many rows its last INSERT, UPDATE or DELETE changed; null: it has run none. */
  lastChanges: number | null;
  /** It has voted under `foreignKeys: off`, which holds for its commit even if the setting has changed since. */
  ignoresForeignKeys: boolean;
  /** The deferred foreign key that was broken when its last call ended, in words; null: none was. */
  brokenKey: string | null;
  /** The outside counter under which its rows were last seen unchanged; null: never in this process. */
  seenAt: number | null;
  /** What someone outside nemcon did to its rows, for people; null: nothing that was noticed. */
  outsideWrite: string | null;
  /** Its rows lie on a page that can't be read, for people; null: none that was noticed. */
  unreadable: string | null;
}

/** The branch's new rows keep their rowids from now on. @throws Refusal if they have moved already */
export function pinRowidsOf(branch: SqliteBranch): void {
  if (branch.wasRenumbered)
    throw new Refusal("CONFLICT", "Someone outside nemcon has taken the rowid of a new row. Begin again.");
  branch.mayRenumber = false;
}

export function newBranch(): SqliteBranch {
  return {
    phase: "active",
    began: 0,
    votedAtOnce: false,
    overtaken: null,
    changes: noChanges,
    made: noChanges,
    reads: null,
    savepoints: NO_SAVEPOINTS,
    own: [],
    key: null,
    held: null,
    isFollowing: false,
    isOutdated: false,
    mayRenumber: true,
    wasRenumbered: false,
    lastInsertRowid: 0n,
    lastChanges: null,
    ignoresForeignKeys: false,
    brokenKey: null,
    seenAt: null,
    outsideWrite: null,
    unreadable: null,
  };
}
