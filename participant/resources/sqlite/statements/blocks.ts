/**
 * Reads the query blocks of a statement that SQLite has compiled: each SELECT, UPDATE and DELETE with its sources and its
 * WHERE. Clauses are found only by reserved words, which can't be names. Any other construct makes the statement unknown.
 */

import { isSymbol, isWord, nameOf, type Token } from "../../../sql/tokens.ts";
import { isComma, nest, type Nested, splitAt } from "./nesting.ts";

export interface RowSource {
  /** The table or view, in lower case; null: a subquery or a table-valued function. */
  readonly name: string | null;
  /** The name that qualifies its columns. */
  readonly alias: string | null;
  /** The condition of its join. */
  readonly on: readonly Nested[];
  readonly isLeftJoined: boolean;
  /** If it is a subquery `SELECT * FROM …`: the first word of that block. */
  readonly passesOn: Token | undefined;
}

export interface QueryBlock {
  readonly firstWord: Token | undefined;
  readonly sources: readonly RowSource[];
  readonly where: readonly Nested[];
  /** The SELECT for each of whose rows this subquery runs; null: there is none, or its rows are not known here. */
  readonly outer: QueryBlock | null;
}

const AFTER_WHERE = ["GROUP", "HAVING", "ORDER", "LIMIT", "RETURNING"];
const COMPOUNDS = ["UNION", "INTERSECT", "EXCEPT"];
const UNKNOWN_JOINS = ["RIGHT", "FULL", "NATURAL", "USING"];

/** @returns null: the statement may read tables in a way that these blocks would not show */
export function blocksOf(tokens: readonly Token[]): readonly QueryBlock[] | null {
  const isUnknown = (token: Token, at: number): boolean =>
    isWord(token, "WITH", "WINDOW") || (isWord(token, "IN") && !isSymbol(tokens[at + 1], "("));
  const blocks: QueryBlock[] = [];
  return !tokens.some(isUnknown) && readLevel(nest(tokens), null, blocks) ? blocks : null;
}

function readLevel(level: readonly Nested[], outer: QueryBlock | null, blocks: QueryBlock[]): boolean {
  const isSeparator = (token: Token): boolean => isSymbol(token, ";") || isWord(token, ...COMPOUNDS);
  return splitAt(level, isSeparator).every((stretch) => {
    const start = isWord(stretch[0], "UPDATE", "DELETE") ? 0 : stretch.findIndex((token) => isWord(token, "SELECT"));
    if (start === -1) return readGroups(stretch, outer, blocks);
    return readBlock(stretch.slice(start), outer, blocks);
  });
}

function readGroups(level: readonly Nested[], outer: QueryBlock | null, blocks: QueryBlock[]): boolean {
  return level.every(({ inner }) => inner === undefined || readLevel(inner, outer, blocks));
}

function readBlock(level: readonly Nested[], outer: QueryBlock | null, blocks: QueryBlock[]): boolean {
  const next = (start: number, ...words: string[]): number => {
    const found = level.findIndex(
      (token, at) => at >= start && isWord(token, ...words) && !isWord(level[at - 1], "DISTINCT"),
    );
    return found === -1 ? level.length : found;
  };
  // Outside the sources, ON begins an upsert.
  const from = next(0, "FROM", "WHERE", "ON", ...AFTER_WHERE);
  const where = isWord(level[from], "FROM") ? next(from, "WHERE", ...AFTER_WHERE) : from;
  const end = next(where, "ON", ...AFTER_WHERE);
  const joined = level.slice(from + 1, where);
  const target = isWord(level[0], "UPDATE") ? level.slice(isWord(level[1], "OR") ? 3 : 1, next(0, "SET")) : [];
  const sources = [...sourcesOf(target), ...sourcesOf(joined)];
  if (!sources.every((source) => source !== null)) return false;
  const block = { firstWord: level[0], sources, where: level.slice(where + 1, end), outer };
  blocks.push(block);
  const conditions = sources.flatMap(({ on }) => on);
  const subqueries = joined.filter((token) => !conditions.includes(token) && isQuery(token));
  const perRow = isWord(level[0], "SELECT") ? [...level.slice(0, from), ...block.where] : [];
  const placed = new Set([...subqueries, ...perRow]);
  const rest = level.filter((token) => !placed.has(token));
  return readGroups(subqueries, outer, blocks) && readGroups(perRow, block, blocks) && readGroups(rest, null, blocks);
}

export function isQuery(group: Nested | undefined): boolean {
  return isWord(group?.inner?.[0], "SELECT", "VALUES");
}

function sourcesOf(joined: readonly Nested[]): (RowSource | null)[] {
  if (joined.length === 0) return [];
  if (joined.some((token) => isWord(token, ...UNKNOWN_JOINS))) return [null];
  return splitAt(joined, isComma).flatMap((chain) => {
    const pieces = splitAt(chain, (token) => isWord(token, "JOIN"));
    const operators = pieces
      .slice(0, -1)
      .map((piece) =>
        piece.splice(piece.findLastIndex((token) => !isWord(token, "LEFT", "OUTER", "INNER", "CROSS")) + 1),
      );
    return pieces.map((piece, at) =>
      sourceOf(piece, operators[at - 1]?.some((token) => isWord(token, "LEFT")) === true),
    );
  });
}

function sourceOf(piece: readonly Nested[], isLeftJoined: boolean): RowSource | null {
  const [head = [], on = [], upsert] = splitAt(piece, (token) => isWord(token, "ON"));
  const [first, ...rest] = nameOf(head[0]) === "main" && isSymbol(head[1], ".") ? head.slice(2) : head;
  const name = nameOf(first);
  if (upsert !== undefined || (name === null && !isQuery(first))) return null;
  const isCall = rest[0]?.inner !== undefined;
  const named = rest.slice(Number(isCall));
  const alias = named.length === 0 ? name : nameOf(named.at(-1));
  const isAliased = alias !== null && named.length === (isWord(named[0], "AS") ? 2 : 1);
  return named.length === 0 || isAliased
    ? { name: isCall ? null : name, alias, on, isLeftJoined, passesOn: wholeRowsIn(first?.inner) }
    : null;
}

function wholeRowsIn(query: readonly Nested[] = []): Token | undefined {
  const isWhole = isSymbol(query[1], "*") && isWord(query[2], "FROM");
  return isWhole && !query.some((token) => isWord(token, ...COMPOUNDS)) ? query[0] : undefined;
}
