/** The locks of a search. Keys are preferred to slices, since outside writes to a slice are judged by its whole table. */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { quoteName } from "../../../sql/tokens.ts";
import { collationAt, rowidColumnOf, type Search } from "../statements/conditions.ts";
import type { UniqueIndex } from "../statements/schema.ts";
import { equalityOn } from "../statements/searches.ts";
import { locksOfPoint } from "./footprint.ts";
import { type Lock, tableLock } from "./locks.ts";
import type { Rows } from "./rows.ts";

/** A search with more keys than this gets one slice, since each key costs a look-up. */
const MOST_KEYS = 32;
/** A join is followed for so many values. */
const MOST_JOINED_VALUES = 500;

/** @param committed a row that only the branch has under one of the keys is locked as changed already */
export function locksOfSearch(committed: Rows, search: Search): Lock[] {
  const { table, conditions } = search;
  if (conditions.length === 0) return [tableLock(table.id, "read")];
  if (conditions.some(({ values }) => values.length === 0)) return [];
  const rowids = equalityOn(search, rowidColumnOf(table))?.values;
  if (rowids !== undefined && rowids.length <= MOST_KEYS)
    return rowids.flatMap((rowid) => locksOfPoint(committed, { table, index: null, values: [rowid] }));
  for (const index of table.unique) {
    const keys = index.isPartialOrExpression ? null : keysOfIndex(search, index);
    if (keys !== null) return keys.flatMap((values) => locksOfPoint(committed, { table, index, values }));
  }
  return [tableLock(table.id, "read", [search])];
}

function keysOfIndex(search: Search, { columns, collations }: UniqueIndex): SqlValue[][] | null {
  let keys: SqlValue[][] = [[]];
  for (const [part, column] of columns.entries()) {
    const equality = equalityOn(search, column);
    // An index that compares otherwise than the search, or than its column, would name other rows.
    const collation = collationAt(search.table, column);
    if (equality?.collation !== collation || collations[part] !== collation) return null;
    if (keys.length * equality.values.length > MOST_KEYS) return null;
    keys = keys.flatMap((key) => equality.values.map((value) => [...key, value]));
  }
  return keys;
}

/** The values that a column has in the rows of a search. @returns null: they are too many */
export function readColumn(rows: Rows, { table, conditions }: Search, column: number): SqlValue[] | null {
  const nameAt = (at: number): string => quoteName(table.columns[at]?.name ?? table.rowid ?? "");
  const terms = conditions.map(({ column: at, sign, values }) => {
    const operand = values.length === 1 ? `${sign} ?` : `IN (${values.map(() => "?").join()})`;
    return `${nameAt(at)} ${operand}`;
  });
  const parameters = conditions.flatMap(({ values }) => values);
  if (parameters.length > MOST_JOINED_VALUES || table.columns[column]?.generated === true) return null;
  const sql = `SELECT ${nameAt(column)} FROM main.${quoteName(table.name)} WHERE ${terms.join(" AND ")} LIMIT ${MOST_JOINED_VALUES + 1}`;
  const found = rows.prepare(sql).all(...parameters);
  return found.length > MOST_JOINED_VALUES ? null : [...new Set(found.flat())];
}
