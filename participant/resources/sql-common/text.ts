/** Callers' SQL in the form that a server takes: `?` and `:name` become its placeholders or values. */

import { withNamesQuoted, type Dialect } from "../../../runtime/databases/sql/index.ts";
import { isList, type ParameterValue, type SqlOperation } from "../../../runtime/base/values/index.ts";
import { Refusal } from "../../sql/refusal.ts";

/** A word, a parameter, a parenthesis or a semicolon, outside of strings, quoted names and comments. */
interface SqlPiece {
  readonly text: string;
  readonly start: number;
}

/** Text in place of a part of a statement. */
export interface SqlEdit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** A statement's words and signs in upper case, with a space before and after each. */
export interface SqlOutline {
  readonly pieces: readonly SqlPiece[];
  /** The first word; empty: there is none. */
  readonly verb: string;
  readonly all: string;
  /** Those outside of parentheses. */
  readonly outer: string;
}

const REMEMBERED = { texts: 256, length: 4_096 } as const;

/** In MySQL `@` begins a variable, and the last two signs begin comments that the server runs. */
const SIGNS = new Set(["(", ")", ";", "@", "/*!", "/*M!"]);

/** Stands for each quoted name, so that the words around one do not read as one clause. */
const QUOTED_NAME = "_";

export function piecesOf(sql: string, dialect: Dialect): SqlPiece[] {
  return withNamesQuoted(dialect.tokensOf(sql), dialect)
    .map((token) => (token.kind === "quoted" ? { ...token, text: QUOTED_NAME } : token))
    .filter(({ kind, text }) => kind === "word" || kind === "quoted" || kind === "parameter" || SIGNS.has(text));
}

/** Splits a text once, since the same few come again and again. */
export function outlines(dialect: Dialect): (sql: string) => SqlOutline {
  const known = new Map<string, SqlOutline>();
  return (sql) => {
    const outline = known.get(sql) ?? outlineOf(piecesOf(sql, dialect));
    if (known.size > REMEMBERED.texts) known.clear();
    if (sql.length <= REMEMBERED.length) known.set(sql, outline);
    return outline;
  };
}

function outlineOf(pieces: readonly SqlPiece[]): SqlOutline {
  const words = pieces.map(({ text }) => text.toUpperCase());
  let depth = 0;
  const outer = words.filter((word) => (word === "(" ? depth++ : word === ")" ? --depth : depth) === 0);
  const verb = words.find((word) => word !== "(" && word !== ";") ?? "";
  return { pieces, verb, all: ` ${words.join(" ")} `, outer: ` ${outer.join(" ")} ` };
}

/** The names of a statement's parameters, each once. */
export function namesIn(pieces: readonly SqlPiece[]): string[] {
  return [...new Set(pieces.filter(({ text }) => /^:\w/.test(text)).map(({ text }) => text.slice(1)))];
}

/** Each parameter of the statement with its value. @throws Refusal STATEMENT_FAILED if the values do not fit */
export function placesOf(
  parameters: SqlOperation["parameters"],
  pieces: readonly SqlPiece[],
): { start: number; end: number; value: ParameterValue }[] {
  const places = pieces.filter(({ text }) => (isList(parameters) ? text === "?" : /^:\w/.test(text)));
  const values = isList(parameters) ? parameters : places.map(({ text }) => valueOf(parameters, text.slice(1)));
  if (values.length !== places.length)
    throw failed(
      `The statement has ${places.length} parameter(s) and ${values.length} value(s) came with it. Send one value for each.`,
    );
  if (!isList(parameters)) {
    const names = new Set(namesIn(places));
    const spare = Object.keys(parameters).filter((name) => !names.has(name));
    if (spare.length > 0) throw failed(`The statement has no parameter named ${spare.join(", ")}.`);
  }
  return places.map(({ text, start }, at) => ({ start, end: start + text.length, value: values[at] ?? null }));
}

/** @param edits of which none overlaps another */
export function edited(sql: string, edits: readonly SqlEdit[]): string {
  let [text, from] = ["", 0];
  for (const edit of edits.toSorted((a, b) => a.start - b.start)) {
    text += sql.slice(from, edit.start) + edit.text;
    from = edit.end;
  }
  return text + sql.slice(from);
}

/** Adds a clause at the end: before semicolons, and on a line of its own, since a comment may be before it. */
export function endingWith(clause: string, sql: string, { pieces }: SqlOutline): SqlEdit {
  const start = pieces[pieces.findLastIndex(({ text }) => text !== ";") + 1]?.start ?? sql.length;
  return { start, end: start, text: `\n${clause}` };
}

function valueOf(parameters: Readonly<Record<string, ParameterValue>>, name: string): ParameterValue {
  if (!Object.hasOwn(parameters, name)) throw failed(`No value came for the parameter :${name}.`);
  return parameters[name] ?? null;
}

function failed(detail: string): Refusal {
  return new Refusal("STATEMENT_FAILED", detail);
}
