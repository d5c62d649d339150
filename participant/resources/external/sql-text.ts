/** Callers' SQL in the form that a server binds: `?` and `:name` become its own placeholders. */

import type { SqlOperation, SqlValue } from "../../../runtime/values/index.ts";
import { isList, Refusal } from "../sqlite/index.ts";

/** A piece of SQL outside of strings, quoted names and comments. */
export interface SqlPiece {
  readonly text: string;
  readonly start: number;
}

export const isSqlWord = ({ text }: SqlPiece): boolean => /^[A-Za-z_]/.test(text);

const REMEMBERED = { texts: 256, length: 4_096 } as const;

/** Splits a text once, since the same few come again and again. */
export function remembered(split: (sql: string) => readonly SqlPiece[]): (sql: string) => readonly SqlPiece[] {
  const known = new Map<string, readonly SqlPiece[]>();
  return (sql) => {
    const pieces = known.get(sql) ?? split(sql);
    if (known.size > REMEMBERED.texts) known.clear();
    if (sql.length <= REMEMBERED.length) known.set(sql, pieces);
    return pieces;
  };
}

/** The names of a statement's parameters, each once. */
export function namesIn(pieces: readonly SqlPiece[]): string[] {
  return [...new Set(pieces.filter(({ text }) => /^:\w/.test(text)).map(({ text }) => text.slice(1)))];
}

/**
 * @param placeholder the server's text for the value with this number, from 1
 * @throws Refusal STATEMENT_FAILED if the values do not fit the statement
 */
export function withPlaceholders(
  { statement, parameters }: Pick<SqlOperation, "statement" | "parameters">,
  pieces: readonly SqlPiece[],
  placeholder: (number: number) => string,
): { text: string; values: SqlValue[] } {
  const places = pieces.filter(({ text }) => (isList(parameters) ? text === "?" : /^:\w/.test(text)));
  const values = isList(parameters) ? [...parameters] : places.map(({ text }) => valueOf(parameters, text.slice(1)));
  if (values.length !== places.length)
    throw failed(
      `The statement has ${places.length} parameter(s) and ${values.length} value(s) came with it. Send one value for each.`,
    );
  const spare = isList(parameters) ? [] : Object.keys(parameters).filter((name) => !namesIn(places).includes(name));
  if (spare.length > 0) throw failed(`The statement has no parameter named ${spare.join(", ")}.`);
  let [text, from] = ["", 0];
  for (const [at, place] of places.entries()) {
    text += statement.slice(from, place.start) + placeholder(at + 1);
    from = place.start + place.text.length;
  }
  return { text: text + statement.slice(from), values };
}

function valueOf(parameters: Readonly<Record<string, SqlValue>>, name: string): SqlValue {
  if (!Object.hasOwn(parameters, name)) throw failed(`No value came for the parameter :${name}.`);
  return parameters[name] ?? null;
}

function failed(detail: string): Refusal {
  return new Refusal("STATEMENT_FAILED", detail);
}
