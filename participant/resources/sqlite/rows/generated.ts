/** The values of generated columns, which an image lacks, and which may be unique or part of a foreign key. */

import SqliteDatabase from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { quoteName } from "../../../sql/tokens.ts";
import type { Table } from "../statements/schema.ts";
import type { FullRow, Image } from "./rows.ts";

/** Lets SQLite compute the values in empty copies of the tables. */
export class GeneratedColumns {
  private db: SqliteDatabase.Database | null = null;
  private readonly copied = new Set<Table>();

  /** @returns null: the table's definition needs a function or collation of the application, or refuses the row */
  complete(table: Table, image: Image): FullRow | null {
    if (table.stored.length === table.columns.length) return image;
    const db = (this.db ??= new SqliteDatabase(":memory:").exec("PRAGMA foreign_keys = OFF"));
    const name = quoteName(table.name);
    try {
      db.prepare(this.copied.has(table) ? `DELETE FROM ${name}` : table.definition).run();
      this.copied.add(table);
      db.prepare(`INSERT INTO ${name} VALUES (${image.map(() => "?").join(", ")})`).run(...image);
      return db.prepare<[], SqlValue[]>(`SELECT * FROM ${name}`).raw(true).safeIntegers(true).get() ?? null;
    } catch (error) {
      if (error instanceof SqliteDatabase.SqliteError) return null;
      throw error;
    }
  }

  close(): void {
    this.db?.close();
  }
}

/** An image as a full row, with NULL in its generated columns. */
export function spread(table: Table, image: Image): FullRow {
  return table.columns.map((_, at) => image[table.stored.indexOf(at)] ?? null);
}
