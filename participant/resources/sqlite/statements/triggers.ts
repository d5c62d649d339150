/** The parts of a CREATE TRIGGER, as SQLite stores it. */

import { isSymbol, isWord, quoteName, type Token, tokensOf } from "../../../sql/tokens.ts";

export interface Trigger {
  readonly name: string;
  /** The table or view, as written and in lower case. */
  readonly tableName: string;
  readonly table: string;
  readonly sql: string;
  readonly tokens: readonly Token[];
  readonly event: string;
  readonly isAfter: boolean;
  /** The columns of UPDATE OF, in lower case; null: the trigger names none. */
  readonly columns: readonly string[] | null;
  /** All before WHEN or BEGIN. */
  readonly head: readonly Token[];
  /** Empty without WHEN. */
  readonly condition: readonly Token[];
  /** The statements between BEGIN and END. */
  readonly body: readonly Token[];
}

export function parseTrigger(name: string, tableName: string, sql: string): Trigger {
  const tokens = tokensOf(sql);
  const event = tokens.findIndex((token) => isWord(token, "INSERT", "UPDATE", "DELETE"));
  const on = tokens.findIndex((token) => isWord(token, "ON"));
  // A column or a table may be named `begin` too, but no statement follows it then.
  const begin = tokens.findIndex(
    (token, at) =>
      at > on &&
      isWord(token, "BEGIN") &&
      isWord(tokens[at + 1], "SELECT", "VALUES", "WITH", "INSERT", "REPLACE", "UPDATE", "DELETE"),
  );
  const when = tokens.slice(0, begin).findIndex((token) => isWord(token, "WHEN"));
  const columns = tokens.slice(event + 2, on).filter((token) => !isSymbol(token, ","));
  return {
    name,
    tableName,
    table: tableName.toLowerCase(),
    sql,
    tokens,
    event: tokens[event]?.value ?? "",
    // The third token is the trigger's name, which may be `after`.
    isAfter: event > 3 && isWord(tokens[event - 1], "AFTER"),
    columns: columns.length === 0 ? null : columns.map(({ value }) => value.toLowerCase()),
    head: tokens.slice(0, when === -1 ? begin : when),
    condition: when === -1 ? [] : tokens.slice(when + 1, begin),
    body: tokens.slice(begin + 1, -1),
  };
}

/** A statement whose bytecode has the trigger's program. @param columns those of the trigger's table that can be set */
export function statementFiring({ event, tableName }: Trigger, columns: readonly string[]): string {
  const table = quoteName(tableName);
  if (event === "UPDATE") return `UPDATE ${table} SET ${columns.map((name) => `${quoteName(name)} = NULL`).join()}`;
  return event === "INSERT" ? `INSERT INTO ${table} DEFAULT VALUES` : `DELETE FROM ${table}`;
}
