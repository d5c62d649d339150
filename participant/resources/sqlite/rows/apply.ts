/** A prepared branch onto the file, inside the journal's transaction: it can't fail, or nothing of it is done. */

import type Database from "better-sqlite3";
import { isError } from "../../../../runtime/errors/index.ts";
import { codeOf, isUncomputable, isUnreadable } from "../statements/failure.ts";
import { checkForeignKeys } from "./foreign-keys.ts";
import { counted, differenceFrom, needsMore, writeImages } from "./images.ts";
import type { Changes, RowChange } from "./redo.ts";
import type { FullRow, Rows } from "./rows.ts";
import type { Schema } from "../statements/schema.ts";

/**
 * Someone outside wrote to the file: each locked row, unique value and parent is looked at first.
 *
 * @returns what was found changed, for people, and then nothing was applied; null: applied
 */
export function applyChecked(db: Database.Database, rows: Rows, schema: Schema, changes: Changes): string | null {
  const difference = differenceFrom(rows, schema, changes);
  if (difference !== null) return difference;
  db.exec("SAVEPOINT nemcon_apply");
  const found = tryApply(rows, schema, changes);
  if (found !== null) db.exec("ROLLBACK TO nemcon_apply");
  db.exec("RELEASE nemcon_apply");
  return found;
}

/**
 * Tries out, inside a transaction, whether changes can be applied, and takes them back.
 *
 * @returns what would be in the way of its commit, for people; null: nothing
 */
export function misfitOf(db: Database.Database, rows: Rows, schema: Schema, changes: Changes): string | null {
  db.exec("SAVEPOINT nemcon_trial");
  try {
    return applyChecked(db, rows, schema, changes);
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
    applyChecked(db, rows, schema, changes);
    return null;
  } catch (error) {
    return isUnreadable(error) ? error.message : null;
  } finally {
    if (db.inTransaction) db.exec("ROLLBACK");
  }
}

function tryApply(rows: Rows, schema: Schema, changes: Changes): string | null {
  try {
    const before = changes.rows.map((row) => rowBefore(rows, schema, row));
    counted(rows, () => writeImages(rows, schema, [changes]));
    return brokenKeyOf(rows, schema, changes, before);
  } catch (error) {
    // A value that the branch had reserved, or a rule that is new.
    if (isError(error) && codeOf(error).startsWith("SQLITE_CONSTRAINT")) return error.message;
    if (isUncomputable(error)) return needsMore(error);
    throw error;
  }
}

/** An image lacks generated columns, and one of them may be a parent key. */
function rowBefore(rows: Rows, schema: Schema, row: RowChange): FullRow | null {
  const table = schema.tables.get(row.table);
  if (table === undefined || row.before === null) return null;
  return table.stored.length === table.columns.length ? row.before : rows.read(table, row.key);
}

function brokenKeyOf(rows: Rows, schema: Schema, changes: Changes, before: readonly (FullRow | null)[]): string | null {
  const touched = changes.rows.flatMap((row, at) => {
    const table = schema.tables.get(row.table);
    const after = table === undefined || row.after === null ? null : rows.read(table, row.key);
    return table === undefined ? [] : [{ table, before: before[at] ?? null, after }];
  });
  return checkForeignKeys(rows, schema, touched).violation;
}
