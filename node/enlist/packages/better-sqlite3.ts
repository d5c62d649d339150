/** What nemcon uses of a service's own better-sqlite3. All of it is public. */

import { propertyOf } from "../properties.ts";

export interface SqliteHeader {
  readonly changes: number;
  readonly lastInsertRowid: number | bigint;
}

export interface PreparedStatement {
  /** Whether it returns rows. */
  readonly reader: boolean;
  readonly readonly: boolean;
  run(...values: unknown[]): SqliteHeader;
  get(...values: unknown[]): unknown;
  all(...values: unknown[]): unknown[];
  iterate(...values: unknown[]): Iterable<unknown>;
  columns(): { readonly name: string; readonly type: string | null }[];
  raw(isOn: boolean): this;
  safeIntegers(isOn: boolean): this;
}

export interface SqliteDatabase {
  readonly open: boolean;
  readonly inTransaction: boolean;
  readonly readonly: boolean;
  prepare(sql: string): PreparedStatement;
  exec(sql: string): unknown;
  close(): unknown;
}

export function isSqliteDatabase(value: unknown): value is SqliteDatabase {
  return ["prepare", "pragma", "defaultSafeIntegers"].every((name) => typeof propertyOf(value, name) === "function");
}
