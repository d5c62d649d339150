/** Hides callers' values in texts for the console, which people see who may not see the data. */

import { sqlFailureIn } from "../../base/errors/index.ts";

/** What a database quotes after these words is a name from its schema. */
const NAMED =
  /\b(?:relation|table|column|constraint|index|for key|type|function|schema|database|role|user|parameter|the key)\s+$/i;
/** From the first quote that opens a value to the last quote: values may hold quotes themselves. */
const QUOTED = /(?<!\w)(["'`])[^]*?(?:\1|$)/g;
const SQL_FIELDS = / \[SQLSTATE [^[]*$/;
/** How nemcon names a row of SQLite (participant/resources/sqlite/rows/locks.ts), and PostgreSQL a row or a key. */
const ROWS = /\b(the (?:row|value)) [^]* (of \S)/g;
const TUPLES = /(\)=|row contains )\((?:[^]*\)|[^]*$)/g;
/** In a data exception, SQLSTATE 22, a server writes numbers, dates and times without quotes. */
const NUMBERS = /(?<![\w"'`])-?\d[\w.:+-]*/g;

export function withoutValues(text: string): string {
  const { sqlState } = sqlFailureIn(text);
  const fields = sqlState === undefined ? "" : (SQL_FIELDS.exec(text)?.[0] ?? "");
  const message = text
    .slice(0, text.length - fields.length)
    .replace(ROWS, "$1 … $2")
    .replace(TUPLES, "$1(…)")
    .replace(NUMBERS, (number) => (sqlState?.startsWith("22") === true ? "…" : number));
  const isValue = ({ index }: RegExpExecArray): boolean => !NAMED.test(message.slice(Math.max(0, index - 12), index));
  const value = message.matchAll(QUOTED).find(isValue);
  if (value === undefined) return message + fields;
  const quote = value[1] ?? "";
  const end = message.lastIndexOf(quote);
  return `${message.slice(0, value.index)}${quote}…${quote}${end > value.index ? message.slice(end + 1) : ""}${fields}`;
}

/** The detail of a transaction in a state. That of a heuristic one has an operator's reason, and no database's message. */
export function detailWithoutValues({
  state,
  detail = "",
}: {
  readonly state: string;
  readonly detail?: string;
}): string {
  return state === "heuristic" ? detail.replace(ROWS, "$1 … $2") : withoutValues(detail);
}

/** Locks without the keys of their rows. Those that are alike then are counted. */
export function locksWithoutValues(locks: readonly string[]): string[] {
  const alike = Map.groupBy(locks, (lock) => lock.replace(ROWS, "$1 … $2"));
  return Array.from(alike, ([lock, { length }]) => (length === 1 ? lock : `${lock} (${length})`));
}
