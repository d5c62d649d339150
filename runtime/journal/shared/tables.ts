/** The tables of a journal's SQLite file, read and written row by row whatever their columns are. */

import type Database from "better-sqlite3";
import { assert } from "../../../protocols/index.ts";

/** Text is bytes here: not every text in SQLite survives the way through a JavaScript string. */
export type Cell = null | bigint | number | Uint8Array;

interface Column {
  readonly name: string;
  readonly type: string;
  /** Its place in the primary key, from 1; 0: it is not in it. */
  readonly pk: number;
}

export interface SchemaObject {
  readonly type: string;
  readonly name: string;
  readonly sql: string;
}

/** The file's tables and indexes, in the order of their creation. */
export function schemaOf(database: Database.Database): SchemaObject[] {
  return database.prepare<[], SchemaObject>("SELECT type, name, sql FROM main.sqlite_schema WHERE sql NOT NULL").all();
}

const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`;
const read = ({ name, type }: Column, row = ""): string =>
  type === "TEXT" ? `CAST(${row}${quoted(name)} AS BLOB)` : row + quoted(name);
const written = (columns: readonly Column[]): string =>
  columns.map(({ type }) => (type === "TEXT" ? "CAST(? AS TEXT)" : "?")).join();

export class CacheTable {
  readonly name: string;
  private readonly columns: readonly Column[];
  private readonly key: readonly Column[];
  private readonly statements: Readonly<
    Record<"get" | "first" | "after" | "put" | "remove", Database.Statement<Cell[], Cell[]>>
  >;

  constructor(database: Database.Database, name: string) {
    this.name = name;
    this.columns = database.pragma(`main.table_info(${quoted(name)})`) as Column[];
    this.key = this.columns.filter(({ pk }) => pk > 0).toSorted((one, other) => one.pk - other.pk);
    assert(this.key.length > 0, `${name} is a table with a primary key`);
    const [table, key] = [`main.${quoted(name)}`, this.key.map((column) => quoted(column.name)).join()];
    const select = (rest: string) =>
      database
        .prepare<Cell[], Cell[]>(`SELECT ${this.columns.map((column) => read(column)).join()} FROM ${table} ${rest}`)
        .raw()
        .safeIntegers();
    this.statements = {
      get: select(`WHERE (${key}) = (${written(this.key)})`),
      first: select(`ORDER BY ${key}`),
      after: select(`WHERE (${key}) > (${written(this.key)}) ORDER BY ${key}`),
      put: database.prepare(`INSERT OR REPLACE INTO ${table} VALUES (${written(this.columns)})`),
      remove: database.prepare(`DELETE FROM ${table} WHERE (${key}) = (${written(this.key)})`),
    };
  }

  get(key: readonly Cell[]): Cell[] | undefined {
    return this.statements.get.get(...key);
  }

  /** In the order of their keys. @param key null: from the first row on */
  after(key: readonly Cell[] | null): Iterable<Cell[]> {
    return key === null ? this.statements.first.iterate() : this.statements.after.iterate(...key);
  }

  put(row: readonly Cell[]): void {
    this.statements.put.run(...row);
  }

  remove(key: readonly Cell[]): void {
    this.statements.remove.run(...key);
  }

  keyOf(row: readonly Cell[]): Cell[] {
    return this.key.map((column) => row[this.columns.indexOf(column)] ?? null);
  }

  /** Statements that make each change of a row call a function with `first` and the row's key, on this connection only. */
  triggers(call: string, first: number): string {
    const note = (row: string): string =>
      `SELECT ${call}(${first}, ${this.key.map((each) => read(each, row)).join()});`;
    return Object.entries({ INSERT: note("new."), UPDATE: note("old.") + note("new."), DELETE: note("old.") })
      .map(
        ([event, body]) =>
          `CREATE TEMP TRIGGER ${quoted(`${this.name} ${event}`)} AFTER ${event} ON main.${quoted(this.name)} BEGIN ${body} END;`,
      )
      .join("");
  }
}
