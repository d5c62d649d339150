/** Values of Kysely and Drizzle, with the same types as through `tx.on(name)`. */

import { valueFrom, type Parameter, type SqlValue, type Value } from "../../../../runtime/base/values/index.ts";
import type { SqliteResult } from "../../routes/sqlite/statement.ts";

export function withIntegers(parameters: readonly unknown[]): Parameter[] {
  return parameters.map((value) => (Number.isSafeInteger(value) ? BigInt(value as number) : (value as Parameter)));
}

export function rowsOf({ rows }: SqliteResult): Value[][] {
  return rows.map((row) => row.map(valueOf));
}

export function objectsOf({ columns, rows }: SqliteResult): Record<string, Value>[] {
  // Each row is a copy of this one. That is fast, and makes a column named __proto__ an ordinary property.
  const empty: Record<string, Value> = Object.fromEntries(columns.map(({ name }) => [name, null]));
  return rows.map((row) => {
    const object = { ...empty };
    columns.forEach(({ name }, at) => (object[name] = valueOf(row[at] ?? null)));
    return object;
  });
}

/** ORMs expect bytes as SQLite's drivers give them. */
function valueOf(value: SqlValue): Value {
  return value instanceof Uint8Array ? Buffer.from(value) : valueFrom(value, false);
}
