/**
 * SQLite resolves the names in a trigger only when it compiles a statement that fires the trigger. So it accepts a trigger
 * that then fails each plain write, and nemcon tries its own before they get into the file.
 */

import SqliteDatabase from "better-sqlite3";
import { quoteName } from "../../../sql/tokens.ts";
import { isUncomputable } from "../statements/failure.ts";
import type { Table } from "../statements/schema.ts";

/**
 * Compiles an INSERT, an UPDATE and a DELETE in an empty database that has only the table's columns. In the file itself,
 * a function that only the application has would fail them with or without these triggers.
 *
 * @param needed the definitions of nemcon's tables that the triggers use
 * @returns SQLite's error; null: all writes work
 */
export function failureOfTriggers(table: Table, needed: Iterable<string>, triggers: Iterable<string>): string | null {
  const name = quoteName(table.name);
  const columns = table.columns.map((column) => quoteName(column.name));
  const db = new SqliteDatabase(":memory:");
  try {
    for (const sql of [`CREATE TABLE ${name} (${columns.join()})`, ...needed, ...triggers]) db.exec(sql);
    db.prepare(`INSERT INTO ${name} DEFAULT VALUES`);
    db.prepare(`UPDATE ${name} SET ${columns.map((column) => `${column} = NULL`).join()}`);
    db.prepare(`DELETE FROM ${name}`);
    return null;
  } catch (error) {
    if (isUncomputable(error)) return error.message;
    throw error;
  } finally {
    db.close();
  }
}
