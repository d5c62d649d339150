/**
 * A part's rows are written again by the participant's SQLite, which computes their generated columns and index entries
 * anew. The application may have another version of SQLite, or its own functions and collations under the built-in names.
 * So a request also reads out what it has computed, and its part is refused where the participant gets something else.
 */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { refused } from "../../../sql/refusal.ts";
import { isSymbol, isWord, nameOf, quoteName, tokensOf } from "../../../sql/tokens.ts";
import type { ChangedRow } from "../rows/footprint.ts";
import { isSameImage, isWrittenInPlace } from "../rows/images.ts";
import { changesAny } from "../rows/key-searches.ts";
import { hasKeySql, imageOf, type Rows } from "../rows/rows.ts";
import { isUncomputable } from "../statements/failure.ts";
import type { Table, UniqueIndex } from "../statements/schema.ts";
import { areSameValues, valuesSql } from "./values.ts";

/** A value that SQLite computes for a row, and keeps in the file. */
interface Computed {
  /** For people. */
  readonly subject: string;
  readonly sql: string;
  /** The index that keeps it; null: the row does. */
  readonly index: UniqueIndex | null;
}

export interface ReadRow extends ChangedRow {
  /** The request's result of `computedSql`; empty: it has none. */
  readonly computed: string;
  /** Whether a row has come to this key. */
  readonly hasArrived: boolean;
}

/** The value of `hidden` in `PRAGMA table_xinfo`. */
const STORED_COLUMN = 3;

function computedOf({ name: table, declared, columns, indexes }: Table): Computed[] {
  const stored = declared.filter(({ hidden }) => hidden === STORED_COLUMN);
  return [
    ...stored.map(({ name }) => ({
      subject: `the generated column ${table}.${name}`,
      sql: quoteName(name),
      index: null,
    })),
    ...indexes.flatMap((index) => {
      const { name, terms, condition } = index;
      const computed = terms.flatMap((term, part) => {
        const column = columns[index.columns[part] ?? -1];
        const subject = `the index ${name}${column === undefined ? "" : ` on the generated column ${table}.${column.name}`}`;
        // An expression may fail for a row that the index leaves out.
        return column?.generated === false ? [] : [{ subject, sql: `iif(${condition},${term},NULL)`, index }];
      });
      const isPartial = condition !== "1";
      return isPartial
        ? [...computed, { subject: `the index ${name}`, sql: `iif(${condition},1,0)`, index }]
        : computed;
    }),
  ];
}

/** A query for the text of all that is computed for one row. @param key SQL for its values @returns null: nothing is */
export function computedSql(table: Table, key?: readonly string[]): string | null {
  const values = computedOf(table).map(({ sql }) => sql);
  if (values.length === 0) return null;
  return `SELECT ${valuesSql(values)} FROM main.${quoteName(table.name)} AS c WHERE ${hasKeySql(table, key)}`;
}

/** What `doctor` names. */
export function subjectsAtRisk(table: Table): string[] {
  const atRisk = computedOf(table).filter(({ index }) => index === null || isAtRisk(table, index));
  return [...new Set(atRisk.map(({ subject }) => subject))];
}

/** Stored columns, and a condition that only compares them, are the same in every SQLite. */
function isAtRisk(table: Table, index: UniqueIndex): boolean {
  return index.columns.some((at) => table.columns[at]?.generated ?? true) || hasComputedCondition(table, index);
}

/** Versions of SQLite differ in other operators, as in the text that `||` makes of a real. */
const COMPARING_SYMBOLS = ["=", "==", "!=", "<>", "<", "<=", ">", ">=", "(", ")", ","];

function hasComputedCondition({ columns }: Table, { condition, inputs }: UniqueIndex): boolean {
  const tokens = tokensOf(condition);
  const computes = tokens.some(
    (token, at) =>
      isWord(token, "LIKE", "GLOB", "REGEXP", "MATCH") ||
      (token.kind === "symbol" && !COMPARING_SYMBOLS.includes(token.value)) ||
      (isSymbol(tokens[at + 1], "(") && nameOf(token) !== null && !isWord(token, "AND", "OR", "NOT", "IN")),
  );
  return computes || (condition !== "1" && inputs.some((at) => columns[at]?.generated));
}

/** Whether the commit writes the row, and with it the entry of this index. */
function isRewritten(row: ChangedRow, index: UniqueIndex | null): boolean {
  const { table, key, isReplaced } = row;
  const [before = null, after = null] = [row.before, row.after].map((full) => full && imageOf(table, full));
  if (isSameImage(before, after)) return false;
  if (index === null || index.inputs.some((at) => table.columns[at]?.generated)) return true;
  return (
    changesAny(row, index.inputs) ||
    isReplaced === true ||
    !isWrittenInPlace(table, { table: table.id, key, before, after })
  );
}

/** @param applied has the part's rows @throws Refusal */
export function checkComputed(touched: readonly ReadRow[], applied: Rows): void {
  for (const [table, rows] of Map.groupBy(touched, (row) => row.table)) {
    const sql = computedSql(table);
    if (sql === null) continue;
    const computed = computedOf(table);
    for (const row of rows.filter(({ after }) => after !== null)) {
      const seen = row.computed.split(",").slice(1);
      const own = String(applied.prepare(sql).get(...row.key)?.[0])
        .split(",")
        .slice(1);
      const differing = computed.find(({ index }, at) => !areSameValues(seen[at], own[at]) && isRewritten(row, index));
      if (differing !== undefined) throw computedOtherwise(differing.subject);
    }
  }
}

/**
 * The commit removes the entry that the participant computes for a row's old values. Any other would stay in the index.
 *
 * @param committed lacks the part's rows @throws Refusal
 */
export function checkOldEntries(touched: readonly ReadRow[], committed: Rows): void {
  for (const [table, rows] of Map.groupBy(touched, (row) => row.table))
    for (const index of table.indexes.filter((each) => isAtRisk(table, each))) {
      const old = rows.filter((row) => row.before !== null && isRewritten(row, index));
      if (!old.every((row) => isIndexedAsComputed(row, index, committed)))
        throw computedOtherwise(`the index ${index.name}`);
    }
}

/** Whether the index has the entry that the participant computes, or has none for a row that fails its condition. */
function isIndexedAsComputed({ table, key }: ChangedRow, index: UniqueIndex, committed: Rows): boolean {
  const { name, terms, columns, collations, condition } = index;
  const from = `FROM main.${quoteName(table.name)}`;
  const ofRow = (sql: string): string => `SELECT ${sql} ${from} WHERE ${hasKeySql(table)}`;
  const belongs = committed.prepare(ofRow(`iif(${condition},1,0)`)).get(...key)?.[0] === 1n;
  const equalities = terms.flatMap((term, part) =>
    belongs || table.columns[columns[part] ?? -1]?.generated === false
      ? [`${term} IS (${ofRow(term)}) COLLATE ${collations[part]}`]
      : [],
  );
  // SQLite does not evaluate the condition of the index that it searches.
  const conditions = [hasKeySql(table), ...equalities];
  const search = `SELECT 1 ${from} INDEXED BY ${quoteName(name)} WHERE ${[condition, ...conditions].join(" AND ")}`;
  try {
    return belongs === (committed.prepare(search).get(...conditions.flatMap(() => key)) !== undefined);
  } catch (error) {
    // No query can use an index whose condition SQLite simplifies, such as IS NOT NULL of a column that holds no NULL.
    if (isUncomputable(error)) return true;
    throw error;
  }
}

function computedOtherwise(subject: string): Error {
  return refused(
    `The application's SQLite computes ${subject} differently from nemcon's, so the part can't commit what its request saw. Store the value in a plain column, or give the application a newer SQLite and run REINDEX with it. Do not replace built-in functions or collations.`,
  );
}

/** In each pair, a collation that knows languages, accents or numbers has another order than the built-in ones. */
const ASCII_PAIRS = ["a A", "B a", "_ a", "10 9", "a-c ab", "a a_", "ä f", "é e"];
const OTHER_PAIRS = ["ä Ä", "Ä à", "é è", "ж Ж", "σ Σ", "ａ 😀"];

/** SQL for the order of some texts under a collation: first where one text is ASCII, and after a colon where none is. */
export function collationSampleSql(collation: string): string {
  const orderOf = (pair: string): string => {
    const [a, b] = pair.split(" ").map((text) => `char(${Array.from(text, (letter) => letter.codePointAt(0)).join()})`);
    return `(${a}<${b} COLLATE ${collation})||(${a}=${b} COLLATE ${collation})`;
  };
  return [ASCII_PAIRS, OTHER_PAIRS].map((pairs) => pairs.map(orderOf).join("||")).join("||':'||");
}

/** The collations of the table's indexes that an application may have replaced. */
export function collationsOf({ indexes }: Table): string[] {
  return indexes.flatMap(({ collations }) => collations.filter((name) => name === "NOCASE" || name === "RTRIM"));
}

/** @param sample the request's result of `collationSampleSql` @throws Refusal */
export function checkCollation(
  collation: string,
  sample: readonly string[],
  touched: readonly ReadRow[],
  rows: Rows,
): void {
  const [ascii, other] = String(rows.prepare(`SELECT ${collationSampleSql(collation)}`).get()?.[0]).split(":");
  if (sample[0] === ascii && sample[1] === other) return;
  const isAffected = (value: SqlValue | undefined): boolean =>
    typeof value === "string" && (sample[0] !== ascii || Buffer.byteLength(value) > value.length);
  for (const row of touched)
    for (const index of row.table.indexes.filter(({ collations }) => collations.some((name) => name === collation))) {
      const values = [row.before, row.after].flatMap((full) => index.inputs.map((at) => full?.[at]));
      // The participant finds a row by the index of its key, also where it writes no entry.
      const isKey = row.table.keyCollations.some((name) => name === collation) && row.key.some(isAffected);
      if (isKey || (isRewritten(row, index) && values.some(isAffected)))
        throw computedOtherwise(`the collation ${collation} of the index ${index.name}`);
    }
}
