/** Runs a schema of SQLite: as a person writes it, or as `.dump` and `.schema` of the sqlite3 shell print it. */

import type { Database } from "better-sqlite3";
import { readTextFile } from "../../runtime/base/text/index.ts";

/** What may hold a semicolon that ends no statement. */
const QUOTED_OR_COMMENT = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--[^\n]*|\/\*[^]*?(?:\*\/|$)/g;
const PART = new RegExp(`${QUOTED_OR_COMMENT.source}|;`, "g");

const skipped: readonly RegExp[] = [
  // The whole file runs in one transaction. A bare END is that of a trigger.
  /^(BEGIN(\s+(DEFERRED|IMMEDIATE|EXCLUSIVE))?|COMMIT)(\s+TRANSACTION)?$|^END\s+TRANSACTION$/i,
  // SQLite makes its own tables, and refuses statements that do.
  /^CREATE\s+TABLE\s+(IF\s+NOT\s+EXISTS\s+)?["'`]?sqlite_(sequence|stat\d)\b/i,
  // Which tables of statistics there are depends on how SQLite was built.
  /^INSERT\s+INTO\s+["'`]?sqlite_stat[2-4]\b/i,
];
const NO_FOREIGN_KEYS = /^PRAGMA\s+foreign_keys\s*=\s*(OFF|0|FALSE|NO)$/i;

/** @throws SqliteError, SyntaxError, and as `readTextFile` */
export function runSchemaFile(database: Database, file: string): void {
  const sql = readTextFile(file, withoutComments);
  // SQLite would take it for the end of the file.
  const nul = sql.indexOf("\0");
  if (nul >= 0) throw new SyntaxError(`line ${sql.slice(0, nul).split("\n").length} has a NUL character`);
  const statements = statementsOf(sql).map((text) => ({
    text,
    bare: withoutComments(text).trim(),
  }));
  // A dump has rows before those that they refer to, and within a transaction this pragma does nothing.
  if (statements.some(({ bare }) => NO_FOREIGN_KEYS.test(bare))) database.pragma("foreign_keys = OFF");
  // A dump makes a virtual table by writing to sqlite_schema and to the table's shadow tables.
  database.unsafeMode();
  const kept = statements.filter(({ bare }) => !skipped.some((form) => form.test(bare)));
  database
    .exec("BEGIN")
    .exec(kept.map(({ text }) => text).join(";"))
    .exec("COMMIT");
}

/** The body of a trigger comes in pieces, which are whole again when they are joined. */
function statementsOf(sql: string): string[] {
  const statements: string[] = [];
  let start = 0;
  for (const { 0: part, index } of sql.matchAll(PART))
    if (part === ";") {
      statements.push(sql.slice(start, index));
      start = index + 1;
    }
  return [...statements, sql.slice(start)];
}

function withoutComments(sql: string): string {
  return sql.replaceAll(QUOTED_OR_COMMENT, (part) => (/^[-/]/.test(part) ? " " : part));
}
