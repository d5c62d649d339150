/**
 * Lets automatic rowids go past those that other branches hold, so that two INSERTs need not wait for each other. The first
 * row of an INSERT gets its rowid from the function `nemcon_rowid`, and SQLite numbers the rest. An INSERT that stays as it
 * was written is still right: it waits for the lock of its rowid.
 */

import { isSymbol, isWord, nameOf, quoteName, quoteText, ROWID_NAMES, type Token } from "../../../sql/tokens.ts";
import { isComma, nest, type Nested, splitAt } from "./nesting.ts";
import type { Schema, Table } from "./schema.ts";
import { targetAt } from "./statement.ts";

/** Text in place of the characters from `start` to `end`. */
interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** The expressions of one new row. */
type Tuple = readonly (readonly Nested[])[];

/** @param statements the tokens of one statement within `sql`, or those of a trigger's body */
export function withRowids(sql: string, statements: readonly Token[], schema: Schema): string {
  const edits = splitAt(nest(statements), (token) => isSymbol(token, ";")).flatMap((each) => editsOf(each, schema));
  const edited = edits.map(({ start, text }, at) => sql.slice(edits[at - 1]?.end ?? 0, start) + text);
  return edited.join("") + sql.slice(edits.at(-1)?.end ?? 0);
}

function editsOf(statement: readonly Nested[], schema: Schema): Edit[] {
  const target = targetAt(statement, 0);
  const table = schema.tables.get(nameOf(statement[target]) ?? "");
  if (!isWord(statement[0], "INSERT", "REPLACE") || table === undefined || !isNumberable(table)) return [];
  const rowid = quoteName(table.rowid ?? "");
  const next = `nemcon_rowid(${quoteText(table.id)}, (SELECT max(${rowid}) FROM ${quoteName(table.name)}))`;
  const lead = statement.findIndex((token) => isWord(token, "DEFAULT", "VALUES", "SELECT", "WITH"));
  const [source = []] = splitAt(statement.slice(lead), (token) => isWord(token, "ON", "RETURNING"));
  const start = source[0]?.start ?? 0;
  if (isWord(source[0], "DEFAULT")) return [{ start, end: endOf(source), text: `(${rowid}) VALUES (${next})` }];
  const tuples = tuplesOf(source);
  if (tuples === null) return [];
  const list = statement[lead - 1];
  const stored = table.stored.map((at) => table.columns[at]?.name ?? "");
  const names = (list?.inner?.filter((token) => !isComma(token)).map(({ value }) => value) ?? stored).map((name) =>
    name.toLowerCase(),
  );
  if (names.some((name) => ROWID_NAMES.has(name))) return [];
  const given = names.indexOf(table.rowid?.toLowerCase() ?? "");
  if (given === -1)
    return [
      list?.close === undefined
        ? insertAt(start, `(${stored.map(quoteName).join()}, ${rowid}) `)
        : insertAt(list.close, `, ${rowid}`),
      ...tuples.map((tuple, at) => insertAt(endOf(tuple.flat()), `, ${at === 0 ? next : "NULL"} `)),
    ];
  // A later row that names its own rowid could meet the one that is chosen here.
  const [first = [], ...later] = tuples.map((tuple) => tuple[given] ?? []);
  if (!isWord(source[0], "VALUES") || later.some((value) => value.length > 1 || !isWord(value[0], "NULL"))) return [];
  return [insertAt(first[0]?.start ?? 0, "coalesce("), insertAt(endOf(first), `, ${next})`)];
}

/** AUTOINCREMENT has its high values. A trigger before the insert would see the rowid, where SQLite shows it -1. */
function isNumberable({ rowid, autoincrement, triggers }: Table): boolean {
  return rowid !== null && !autoincrement && triggers.every(({ event, isAfter }) => isAfter || event !== "INSERT");
}

/** Reads VALUES, or SELECTs of one row each under UNION ALL, as Knex writes them. @returns null: it is another query */
function tuplesOf(source: readonly Nested[]): Tuple[] | null {
  if (isWord(source[0], "VALUES")) {
    const rows = source.slice(1).filter((token) => !isComma(token));
    return rows.every(({ inner }) => inner !== undefined)
      ? rows.map(({ inner = [] }) => splitAt(inner, isComma))
      : null;
  }
  const selects = splitAt(source, (token) => isWord(token, "UNION"));
  const isPlain = selects.every((select, at) => isWord(select[0], at === 0 ? "SELECT" : "ALL"));
  const more = ["FROM", "GROUP", "HAVING", "WINDOW", "ORDER", "LIMIT", "INTERSECT", "EXCEPT", "VALUES"];
  if (!isPlain || source.some((token) => isWord(token, ...more))) return null;
  return selects.map((select) => splitAt(select, (token) => isWord(token, "WHERE")).slice(0, 1));
}

function insertAt(start: number, text: string): Edit {
  return { start, end: start, text };
}

function endOf(tokens: readonly Nested[]): number {
  const { start = 0, text = "", close } = tokens.at(-1) ?? {};
  return (close ?? start) + text.length;
}
