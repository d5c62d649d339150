/** Statements that look at one row by its whole key, which can be planned. */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { isWord } from "../../../sql/tokens.ts";
import { blocksOf } from "./blocks.ts";
import { comparisonsIn, type Operand, valueOf } from "./comparisons.ts";
import { asCompared } from "./conditions.ts";
import type { Bound } from "./parameters.ts";
import { type Affinity, type Schema, type Table } from "./schema.ts";
import type { Statement } from "./statement.ts";

/** A unique key and the values that the statement asks for. */
export interface Point {
  readonly table: Table;
  /** null: the rowid itself. */
  readonly index: {
    readonly name: string;
    readonly columns: readonly number[];
    readonly collations: Table["keyCollations"];
  } | null;
  readonly values: readonly SqlValue[];
}

/** What the text alone says of its point; which key it is by depends on the kinds of the values too. */
export interface Pattern {
  readonly table: Table;
  readonly candidates: readonly {
    readonly index: Point["index"];
    readonly parts: readonly { readonly operand: Operand; readonly affinity: Affinity }[];
  }[];
}

/** What `column = value` conjuncts say: column (as named) to its operand. */
type Equalities = ReadonlyMap<string, Operand>;

/** @returns null where the statement is not plainly of this sort */
export function patternOf({ tokens, verb }: Statement, schema: Schema): Pattern | null {
  const [block, otherBlock] = (verb === "insert" ? null : blocksOf(tokens)) ?? [];
  const [source, otherSource] = block?.sources ?? [];
  const table = schema.tables.get(source?.name ?? "");
  if (block === undefined || table === undefined || (otherBlock ?? otherSource) !== undefined) return null;
  if (tokens.some((token) => isWord(token, "VALUES"))) return null;
  const equalities = new Map<string, Operand>();
  for (const { column, sign, to } of comparisonsIn(block.where, tokens)) {
    const [operand, otherOperand] = "name" in to ? [] : to;
    if (sign === "=" && operand !== undefined && otherOperand === undefined) equalities.set(column.name, operand);
  }
  const candidates = [...byRowid(table, equalities), ...byIndex(table, equalities)];
  return candidates.length === 0 ? null : { table, candidates };
}

/** @returns null where no value is of a kind that the key compares as it is */
export function pointOf({ table, candidates }: Pattern, bound: Bound): Point | null {
  for (const { index, parts } of candidates) {
    const values: SqlValue[] = [];
    for (const { operand, affinity } of parts) {
      const value = asCompared(valueOf(operand, bound), affinity);
      if (index === null ? typeof value !== "bigint" : value === null) break;
      values.push(value);
    }
    if (values.length === parts.length) return { table, index, values };
  }
  return null;
}

/** Whether the column compares the value as it is: other kinds are converted first, by rules that only SQLite should apply. */
export function comparesAsIs(value: SqlValue, affinity: Affinity): boolean {
  if (value === null) return false;
  if (value instanceof Uint8Array || affinity === "blob") return true;
  return affinity === "text" ? typeof value === "string" : typeof value !== "string";
}

function byRowid(table: Table, equalities: Equalities): Pattern["candidates"] {
  if (table.rowid === null) return [];
  const shadowed = new Set(table.columns.map((column) => column.name.toLowerCase()));
  const names = [table.rowid.toLowerCase(), ...["rowid", "_rowid_", "oid"].filter((name) => !shadowed.has(name))];
  const operand = names.map((name) => equalities.get(name)).find((known) => known !== undefined);
  return operand === undefined ? [] : [{ index: null, parts: [{ operand, affinity: "integer" }] }];
}

function byIndex(table: Table, equalities: Equalities): Pattern["candidates"] {
  return table.unique.flatMap((index) => {
    if (index.isPartialOrExpression || index.name === "rowid") return [];
    const parts = index.columns.flatMap((at, part) => {
      const column = table.columns[at];
      const operand = column === undefined ? undefined : equalities.get(column.name.toLowerCase());
      // An index that compares otherwise than the column would name other rows.
      const fits = operand !== undefined && column !== undefined && column.collation === index.collations[part];
      return fits ? [{ operand, affinity: column.affinity }] : [];
    });
    return parts.length === index.columns.length ? [{ index, parts }] : [];
  });
}
