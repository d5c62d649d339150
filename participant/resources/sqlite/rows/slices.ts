/**
 * The part of a table that a table lock covers (precision locks). A search has the rows that meet its conditions, present
 * or not. A change has its row before and after. They overlap only if that row meets those conditions.
 */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { type Condition, ROWID, type Search } from "../statements/conditions.ts";
import type { Table } from "../statements/schema.ts";
import { valueKeyText } from "./keys.ts";
import type { Image, RowKey } from "./rows.ts";

export interface RowImages {
  readonly key: RowKey;
  readonly before: Image | null;
  readonly after: Image | null;
}

export type Slice = Search | { readonly table: Table; readonly row: RowImages };

/** `undefined` stands for the whole table. */
export function mayOverlap(these: readonly Slice[] | undefined, those: readonly Slice[] | undefined): boolean {
  return these === undefined || those === undefined || these.some((one) => those.some((other) => mayMeet(one, other)));
}

function mayMeet(one: Slice, other: Slice): boolean {
  // After a migration, positions may mean other columns.
  if (one.table.definition !== other.table.definition) return true;
  if ("row" in one) return "row" in other || finds(other, one.row);
  if ("row" in other) return finds(one, other.row);
  return !one.conditions.some((a) => other.conditions.some((b) => excludes(a, b) || excludes(b, a)));
}

function excludes(equality: Condition, other: Condition): boolean {
  const isComparable =
    equality.sign === "=" && equality.column === other.column && equality.collation === other.collation;
  return isComparable && !equality.values.some((value) => mayHold(other, value));
}

/** Whether the search may find the row, before or after its change. */
export function finds({ table, conditions }: Search, { key, before, after }: RowImages): boolean {
  const meets = (image: Image | null): boolean =>
    image !== null && conditions.every((condition) => mayHold(condition, valueAt(table, condition.column, key, image)));
  return meets(before) || meets(after);
}

export function valueAt(table: Table, column: number, key: RowKey, image: Image): SqlValue {
  return (column === ROWID ? key[0] : image[table.stored.indexOf(column)]) ?? null;
}

const keySets = new WeakMap<Condition, ReadonlySet<string>>();

/** The values of an equality, as `valueKeyText` gives them. */
export function keysIn(condition: Condition): ReadonlySet<string> {
  const known = keySets.get(condition);
  if (known !== undefined) return known;
  const keys = new Set(condition.values.map((value) => valueKeyText(value, condition.collation)));
  keySets.set(condition, keys);
  return keys;
}

function mayHold(condition: Condition, value: SqlValue): boolean {
  const { sign, values, collation } = condition;
  if (value === null) return false;
  const [first] = values;
  if (sign === "=" && values.length === 1 && typeof first === "bigint" && typeof value === "bigint")
    return first === value;
  if (sign === "=") return keysIn(condition).has(valueKeyText(value, collation));
  // The order of other collations is left to SQLite.
  if (collation !== "BINARY" && typeof value === "string") return true;
  return values.some((bound) => sign.includes(orderOf(value, bound)));
}

/** SQLite's order: numbers, then texts by their bytes, then blobs. */
function orderOf(a: NonNullable<SqlValue>, b: NonNullable<SqlValue>): "<" | "=" | ">" {
  if (rankOf(a) !== rankOf(b)) return orderOf(rankOf(a), rankOf(b));
  if (isNumber(a) && isNumber(b)) return a < b ? "<" : a > b ? ">" : "=";
  return orderOf(Buffer.compare(Buffer.from(a as string | Uint8Array), Buffer.from(b as string | Uint8Array)), 0);
}

function isNumber(value: SqlValue): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}

function rankOf(value: SqlValue): number {
  if (isNumber(value)) return 0;
  return typeof value === "string" ? 1 : 2;
}
