/**
 * Keeps a trigger from firing again for the row that it is running for, as when it stamps `updated_at`. An ordinary
 * connection gets that from `recursive_triggers = OFF`. The work connection needs the setting on (capture.ts), so it
 * reads the user's triggers with calls added that note what is running. The file keeps them as they were written.
 */

import type Database from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/values/index.ts";
import { keyNames } from "../rows/rows.ts";
import { keysOf } from "../rows/keys.ts";
import { isGuard, type Schema, type Table } from "../statements/schema.ts";
import { isSymbol, isWord, quoteName, type Token, tokensOf } from "../../../sql/tokens.ts";

export class Reentry {
  private readonly db: Database.Database;
  /** The texts that this connection reads in place of the file's, by those. */
  private readonly texts = new Map<string, string>();
  /** The table of each of those triggers, by its number in the calls. */
  private readonly tables: Table[] = [];
  /** Triggers with their rows, the innermost last. */
  private readonly running: string[] = [];

  constructor(db: Database.Database, schema: Schema) {
    this.db = db;
    const triggers = db.prepare<[], { name: string; tbl_name: string; sql: string }>(
      "SELECT name, tbl_name, sql FROM main.sqlite_schema WHERE type = 'trigger'",
    );
    for (const { name, tbl_name, sql } of triggers.all()) {
      const table = schema.tables.get(tbl_name.toLowerCase());
      if (table === undefined || table.refusal !== null || isGuard(name)) continue;
      const text = withCalls(sql, table, this.tables.length);
      if (text === null) continue;
      this.texts.set(sql, text);
      this.tables.push(table);
    }
    const options = { safeIntegers: true, varargs: true };
    db.function("nemcon_is_running", options, (...call: unknown[]) => Number(this.running.includes(this.idOf(call))));
    db.function("nemcon_enter", options, (...call: unknown[]) => this.running.push(this.idOf(call)));
    db.function("nemcon_leave", () => Number(this.running.pop() !== undefined));
  }

  private idOf([trigger, ...key]: readonly unknown[]): string {
    return `${String(trigger)} ${keysOf(key as SqlValue[], this.tables[Number(trigger)]?.keyCollations ?? [])}`;
  }

  /** Whether the connection has to read any trigger in another text. */
  get isNeeded(): boolean {
    return this.texts.size > 0;
  }

  /** Writes the texts to `sqlite_schema`, in a transaction that is rolled back after the schema was read (trigger-guard.ts). */
  rewrite(): void {
    const update = this.db.prepare("UPDATE main.sqlite_schema SET sql = ? WHERE type = 'trigger' AND sql = ?");
    for (const [written, text] of this.texts) update.run(text, written);
  }

  /** Before each statement: one that failed did not leave the triggers that it was in. */
  reset(): void {
    this.running.length = 0;
  }
}

/** @returns null where the trigger writes nothing, or runs before its row has a key */
function withCalls(sql: string, table: Table, number: number): string | null {
  const tokens = tokensOf(sql);
  const event = tokens.findIndex((token) => isWord(token, "INSERT", "UPDATE", "DELETE"));
  // The third token is the trigger's name, which may be `after`.
  const isAfter = event > 3 && isWord(tokens[event - 1], "AFTER");
  const isInsert = isWord(tokens[event], "INSERT");
  const begin = bodyAt(tokens, event);
  const writes = tokens.slice(begin).some((token) => isWord(token, "INSERT", "UPDATE", "DELETE", "REPLACE"));
  if (begin === -1 || !writes || (isInsert && !isAfter)) return null;

  const call = (name: string, row: "OLD" | "NEW"): string =>
    `${name}(${[number, ...keyNames(table).map((column) => `${row}.${quoteName(column)}`)].join(", ")})`;
  const isRunning = call("nemcon_is_running", isInsert ? "NEW" : "OLD");
  // The body finds the row under its new key only after the change.
  const enter = call("nemcon_enter", isAfter && !isWord(tokens[event], "DELETE") ? "NEW" : "OLD");
  const when = tokens.slice(0, begin).findIndex((token) => isWord(token, "WHEN"));
  const condition = when === -1 ? "1" : textOf(tokens.slice(when + 1, begin));
  return `${textOf(tokens.slice(0, when === -1 ? begin : when))} WHEN CASE WHEN ${isRunning} THEN 0 ELSE (${condition}) END
    BEGIN SELECT ${enter}; ${leavingAtIgnore(tokens.slice(begin + 1, -1))} SELECT nemcon_leave(); END`;
}

/** Where the body's BEGIN stands. A column or a table may have that name too, but no statement follows it then. */
function bodyAt(tokens: readonly Token[], event: number): number {
  return tokens.findIndex(
    (token, at) =>
      at > event &&
      isWord(token, "BEGIN") &&
      isWord(tokens[at + 1], "SELECT", "VALUES", "WITH", "INSERT", "REPLACE", "UPDATE", "DELETE"),
  );
}

/** RAISE(IGNORE) ends the trigger without an error, before its last statement. */
function leavingAtIgnore(body: readonly Token[]): string {
  const texts = body.map((token) => token.text);
  for (const [at, token] of body.entries()) {
    if (!isWord(token, "RAISE") || !isSymbol(body[at + 1], "(") || !isWord(body[at + 2], "IGNORE")) continue;
    texts[at] = "CASE WHEN nemcon_leave() THEN RAISE";
    texts[at + 3] = ") END";
  }
  return texts.join(" ");
}

function textOf(tokens: readonly Token[]): string {
  return tokens.map((token) => token.text).join(" ");
}
