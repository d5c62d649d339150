/** A prepared branch onto the file, inside the journal's transaction: it can't fail, or nothing of it is done. */

import type Database from "better-sqlite3";
import { isError } from "../../../../runtime/base/errors/index.ts";
import { codeOf, isUncomputable, isUnreadable } from "../statements/failure.ts";
import type { SqliteBranch } from "./branch.ts";
import { checkForeignKeys } from "./foreign-keys.ts";
import { counted, differenceFrom, needsMore, tableOf, writeImages } from "./images.ts";
import type { Changes, RowChange } from "./redo.ts";
import type { FullRow, Rows } from "./rows.ts";
import type { Schema } from "../statements/schema.ts";

/** Why a branch can't be applied. */
export interface Misfit {
  readonly detail: string;
  /** A search index refuses one of its rows. Otherwise another program has written what is in the way. */
  readonly isOfIndex: boolean;
}

type Applied = Pick<SqliteBranch, "changes" | "ignoresForeignKeys">;

/** Whether applying the changes fires index triggers, which may fail whatever the branch has locked. */
export function firesIndexTriggers(schema: Schema, { signatures }: Changes): boolean {
  for (const id of signatures.keys()) if (schema.tables.get(id)?.indexing) return true;
  return false;
}

export function outsideMisfit(detail: string | null | undefined): Misfit | null {
  return typeof detail === "string" ? { detail, isOfIndex: false } : null;
}

/**
 * Someone outside wrote to the file: each locked row, unique value and parent is looked at first.
 *
 * @returns what was found changed, for people, and then nothing was applied; null: applied
 */
export function applyChecked(db: Database.Database, rows: Rows, schema: Schema, branch: Applied): Misfit | null {
  const difference = differenceFrom(rows, schema, branch.changes);
  if (difference !== null) return outsideMisfit(difference);
  db.exec("SAVEPOINT nemcon_apply");
  const found = tryApply(rows, schema, branch);
  if (found !== null) db.exec("ROLLBACK TO nemcon_apply");
  db.exec("RELEASE nemcon_apply");
  return found;
}

/**
 * Tries out, inside a transaction, whether changes can be applied, and takes them back.
 *
 * @returns what would be in the way of its commit, for people; null: nothing
 */
export function misfitOf(db: Database.Database, rows: Rows, schema: Schema, branch: Applied): Misfit | null {
  return undoing(db, () => applyChecked(db, rows, schema, branch));
}

/** Runs a trial inside a transaction, and takes its writes back. */
export function undoing<Result>(db: Database.Database, run: () => Result): Result {
  db.exec("SAVEPOINT nemcon_trial");
  try {
    return run();
  } finally {
    // After a page that can't be read SQLite ends the transaction by itself.
    if (db.inTransaction) db.exec("ROLLBACK TO nemcon_trial; RELEASE nemcon_trial");
  }
}

/**
 * Applies the changes and rolls them back, outside any transaction, to find damaged pages of indexes before the vote. Such
 * a page would otherwise end the process at the commit, and again at each start.
 *
 * @returns what can't be read, in SQLite's words; null: nothing. Other errors show when the changes are applied
 */
export function unreadableFor(db: Database.Database, rows: Rows, schema: Schema, changes: Changes): string | null {
  try {
    db.exec("BEGIN IMMEDIATE");
    applyChecked(db, rows, schema, { changes, ignoresForeignKeys: false });
    return null;
  } catch (error) {
    return isUnreadable(error) ? error.message : null;
  } finally {
    if (db.inTransaction) db.exec("ROLLBACK");
  }
}

function tryApply(rows: Rows, schema: Schema, { changes, ignoresForeignKeys }: Applied): Misfit | null {
  try {
    const before = changes.rows.map((row) => rowBefore(rows, schema, row));
    counted(rows, schema, () => writeImages(rows, schema, [changes]));
    return ignoresForeignKeys ? null : outsideMisfit(brokenKeyOf(rows, schema, changes, before));
  } catch (error) {
    if (!isError(error)) throw error;
    const code = codeOf(error);
    const ofIndex = firesIndexTriggers(schema, changes) ? indexFailureOf(error) : null;
    if (ofIndex !== null) return { detail: ofIndex, isOfIndex: true };
    // A value that the branch had reserved, or a rule that is new.
    if (code.startsWith("SQLITE_CONSTRAINT")) return outsideMisfit(error.message);
    if (isUncomputable(error)) return outsideMisfit(needsMore(error));
    throw error;
  }
}

/** A full-text index that lacks a row of its table calls itself corrupt when that row is deleted. */
const INDEX_FAILURES = /^SQLITE_(CONSTRAINT|CONSTRAINT_PRIMARYKEY|MISMATCH|TOOBIG|ERROR|CORRUPT_VTAB)$/;

/** @returns the error in words; null: no search index raises it */
export function indexFailureOf(error: Error): string | null {
  return INDEX_FAILURES.test(codeOf(error)) ? `${error.message} (${codeOf(error)})` : null;
}

/** An image lacks generated columns, and one of them may be a parent key. */
function rowBefore(rows: Rows, schema: Schema, row: RowChange): FullRow | null {
  const table = tableOf(schema, row);
  return table.stored.length === table.columns.length ? row.before : rows.read(table, row.key);
}

function brokenKeyOf(rows: Rows, schema: Schema, changes: Changes, before: readonly (FullRow | null)[]): string | null {
  const touched = changes.rows.map((row, at) => {
    const table = tableOf(schema, row);
    return { table, before: before[at] ?? null, after: rows.read(table, row.key) };
  });
  return checkForeignKeys(rows, schema, touched).violation;
}
