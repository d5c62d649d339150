/**
 * A branch's earlier rows have to be put back without triggers and foreign keys, and SQLite can switch off neither within
 * a transaction. So the work connection knows each table a second time, as a bare table: another name for the same pages,
 * with the same indexes and nothing else (https://sqlite.org/imposter.html). The file never gets these definitions.
 */

import type Database from "better-sqlite3";
import { listAt } from "../../../../runtime/databases/sql/index.ts";
import { isSymbol, isWord, nameOf, quoteName, sqlOf, type Token, tokensOf } from "../../../sql/tokens.ts";
import { BARE_PREFIX } from "../rows/rows.ts";
import { entriesOf, type Schema, type SchemaEntry } from "../statements/schema.ts";

const AUTOMATIC_INDEX = "sqlite_autoindex_";

const knownEntries = new WeakMap<Schema, readonly SchemaEntry[]>();

/** Writes the definitions to `sqlite_schema`, in the transaction of `hideTriggers`. */
export function addBareTables(db: Database.Database, schema: Schema): void {
  const isWritable = ({ type, tbl_name }: SchemaEntry): boolean =>
    type !== "trigger" && schema.tables.get(tbl_name.toLowerCase())?.refusal === null;
  const entries = knownEntries.get(schema) ?? entriesOf(db).filter(isWritable).map(bareEntry);
  knownEntries.set(schema, entries);
  const insert = db.prepare("INSERT INTO main.sqlite_schema VALUES (:type, :name, :tbl_name, :rootpage, :sql)");
  for (const entry of entries) insert.run(entry);
}

function bareEntry(entry: SchemaEntry): SchemaEntry {
  const table = BARE_PREFIX + entry.tbl_name;
  if (entry.sql === null)
    return { ...entry, tbl_name: table, name: entry.name.replace(AUTOMATIC_INDEX, AUTOMATIC_INDEX + BARE_PREFIX) };
  const name = BARE_PREFIX + entry.name;
  return { ...entry, tbl_name: table, name, sql: bareDefinition(tokensOf(entry.sql), name, table) };
}

function bareDefinition(tokens: readonly Token[], name: string, table: string): string {
  const body = tokens.slice(tokens.findIndex((token) => isSymbol(token, "(")));
  if (isWord(tokens[1], "TABLE")) return `CREATE TABLE ${quoteName(name)} ${withoutForeignKeys(withoutChecks(body))}`;
  // The WHERE of a partial index may qualify its columns by the table's own name.
  const unqualified = body.filter((token, at) => !isSymbol(token, ".") && !isSymbol(body[at + 1], "."));
  const kind = isWord(tokens[1], "UNIQUE") ? "UNIQUE INDEX" : "INDEX";
  return `CREATE ${kind} ${quoteName(name)} ON ${quoteName(table)} ${sqlOf(unqualified)}`;
}

/** Each CHECK becomes one that always holds. AUTOINCREMENT goes too, since its high values are kept by the table's name. */
function withoutChecks(tokens: readonly Token[]): Token[] {
  const kept: Token[] = [];
  let resumeAt = 0;
  for (const [at, token] of tokens.entries()) {
    if (at < resumeAt || isWord(token, "AUTOINCREMENT")) continue;
    kept.push(token);
    if (!isWord(token, "CHECK")) continue;
    kept.push(...tokensOf("(1)"));
    resumeAt = afterParentheses(tokens, at + 1);
  }
  return kept;
}

/** CREATE TABLE without its references; a table constraint leaves CHECK (1), a column's constraint name may stand alone. */
export function withoutForeignKeys(tokens: readonly Token[]): string {
  const kept: string[] = [];
  for (let at = 0; at < tokens.length; at += 1) {
    if (isWord(tokens[at], "FOREIGN") && isWord(tokens[at + 1], "KEY")) {
      kept.push("CHECK (1)");
      at = afterParentheses(tokens, at + 2);
    }
    if (isWord(tokens[at], "REFERENCES")) at = afterReference(tokens, at) - 1;
    else kept.push(tokens[at]?.text ?? "");
  }
  return kept.join(" ");
}

function afterParentheses(tokens: readonly Token[], start: number): number {
  return isSymbol(tokens[start], "(") ? listAt(tokens, start + 1).end + 1 : start;
}

function afterReference(tokens: readonly Token[], references: number): number {
  let at = afterParentheses(tokens, references + 2);
  for (;;) {
    if (isWord(tokens[at], "ON")) at += isWord(tokens[at + 2], "SET", "NO") ? 4 : 3;
    else if (isWord(tokens[at], "MATCH") && nameOf(tokens[at + 1]) !== null) at += 2;
    else if (isWord(tokens[at], "NOT") && isWord(tokens[at + 1], "DEFERRABLE")) at += 1;
    else if (isWord(tokens[at], "DEFERRABLE")) at += 1;
    else if (isWord(tokens[at], "INITIALLY")) at += 2;
    else return at;
  }
}
