/** A database in memory, with the schema and the rows that the resource makes of it. */

import SqliteDatabase from "better-sqlite3";
import { onTestFinished } from "vitest";
import type { Changes, RowChange } from "../../../../../participant/resources/sqlite/rows/redo.ts";
import { Rows } from "../../../../../participant/resources/sqlite/rows/rows.ts";
import { readSchema, type Schema } from "../../../../../participant/resources/sqlite/statements/schema.ts";
import type { SqlValue } from "../../../../../runtime/base/values/index.ts";

type Values = readonly (string | number | null)[] | null;

export interface Memory {
  readonly db: SqliteDatabase.Database;
  readonly schema: Schema;
  readonly rows: Rows;
  /** The statements that have run since the script. */
  readonly ran: readonly string[];
  readonly changesOf: (rows: readonly RowChange[], highValues?: Readonly<Record<string, bigint>>) => Changes;
  readonly look: (query: string) => string;
}

export function openMemory(script: string): Memory {
  const ran: string[] = [];
  const db = new SqliteDatabase(":memory:", { verbose: (text) => ran.push(String(text)) });
  onTestFinished(() => void db.close());
  db.exec(`PRAGMA foreign_keys = OFF; ${script}`);
  const schema = readSchema(db);
  ran.length = 0;
  const changesOf = (rows: readonly RowChange[], highValues: Readonly<Record<string, bigint>> = {}): Changes => ({
    rows,
    highValues: new Map(Object.entries(highValues)),
    signatures: new Map(rows.map(({ table }) => [table, schema.tables.get(table)?.signature ?? ""])),
  });
  const look = (query: string): string => db.prepare(query).raw().safeIntegers().all().join(" ");
  return { db, schema, rows: new Rows(db), ran, changesOf, look };
}

export function change(table: string, rowid: number | bigint, before: Values, after: Values): RowChange {
  const imageOf = (values: Values): SqlValue[] | null =>
    values?.map((value) => (typeof value === "number" ? BigInt(value) : value)) ?? null;
  return { table, key: [BigInt(rowid)], before: imageOf(before), after: imageOf(after) };
}
