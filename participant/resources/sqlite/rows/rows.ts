/** Rows of one table by key, on one connection: read, delete, insert. Names and values exactly as stored. */

import type Database from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { valueKeyText, keysOf } from "./keys.ts";
import { containsTokens, type Schema, type Table } from "../statements/schema.ts";
import { quoteName } from "../../../sql/tokens.ts";
import { refused } from "../../../sql/refusal.ts";
import { TextCache } from "../../../sql/text-cache.ts";

/** The rowid, or the primary key's columns of a WITHOUT ROWID table. */
export type RowKey = readonly SqlValue[];
/** The values of all columns, generated ones included. */
export type FullRow = readonly SqlValue[];
/** The values of the stored columns only. */
export type Image = readonly SqlValue[];

type Statement = Database.Statement<unknown[], SqlValue[]>;

/** Of one table, for as long as the schema version lasts. */
interface TableStatements {
  readonly read: Statement;
  /** Prepared when first needed: a trigger or a CHECK of one of them may call a function that only the application has. */
  readonly delete: () => Statement;
  readonly insert: () => Statement;
  readonly insertMany: () => Statement;
  /** By how many rows they write, and which columns. */
  readonly updates: Map<string, Statement>;
}

/** An update of a row that changes no key of it. */
export interface RowUpdate {
  readonly table: Table;
  readonly key: RowKey;
  readonly after: Image;
  /** Positions in the image that differ from what is there. */
  readonly columns: readonly number[];
}

/** In front of a table's name, this names its bare table (prepare/bare-tables.ts). */
export const BARE_PREFIX = "nemcon_bare_";
/** A view that a connection knows for just as long as triggers are hidden from it (prepare/hidden-triggers.ts). */
export const HIDING_MARK = "nemcon_triggers_hidden";

/** An AUTOINCREMENT high value as SQLite reads it. An application that sets one may have stored a real number or a text. */
const HIGH_VALUE = "coalesce(CAST(seq AS INTEGER), 0)";

/** So many rows are written by one statement: that costs half as much as one by one. */
const BATCHES = [8, 32, 64, 128] as const;
const MANY_ROWS = 32;
/** Parameters are passed as arguments, which the driver reads faster than a list. */
const MOST_PARAMETERS = 32_766;

/** @param values of each row @returns 1: one by one */
function batchSize(table: Table, values: number, rows: number): number {
  if (table.rowid === null || rows === 1) return 1;
  const size = BATCHES.find((each) => each >= rows) ?? 128;
  return size * values > MOST_PARAMETERS ? 1 : size;
}

/** The text of a row's key in locks and maps; keys that the table holds equal have the same. */
export function rowKeyText(table: Table, key: RowKey): string {
  return table.rowid === null ? keysOf(key, table.keyCollations) : valueKeyText(key[0] ?? null, "BINARY");
}

export function imageOf(table: Table, row: FullRow): Image {
  return table.stored.length === row.length ? row : table.stored.map((at) => row[at] ?? null);
}

/** The columns that a `RowKey` holds. */
export function keyNames(table: Table): string[] {
  return table.rowid === null ? table.key.map((at) => table.columns[at]?.name ?? "") : [table.rowid];
}

/** A rowid that is no column of the table: images do not have it. */
function isNamedApart(table: Table): boolean {
  return table.rowid !== null && table.rowidColumn === null;
}

/** `"a" = ? AND "b" = ?`: of a column and a parameter, so the column's affinity and collation hold. */
export function equals(names: readonly string[]): string {
  return names.map((name) => `${quoteName(name)} = ?`).join(" AND ");
}

/**
 * The condition that finds a row by its key. A PRIMARY KEY clause may have other collations than its columns.
 *
 * @param values SQL for the key's values; default: parameters
 */
export function hasKeySql(table: Table, values: readonly string[] = []): string {
  return keyNames(table)
    .map((name, at) => `${quoteName(name)} = ${values[at] ?? "?"} COLLATE ${table.keyCollations[at] ?? "BINARY"}`)
    .join(" AND ");
}

/** In images, or in the key of a lock; what other generated columns hold need not be exact. */
function isKept(table: Table, at: number): boolean {
  return table.columns[at]?.generated === false || table.unique.some((index) => index.columns.includes(at));
}

/** Overrides a table's own ON CONFLICT. Other tables get no clause, since it would override those of index triggers too. */
function aborting(table: Table): string {
  return containsTokens(table.tokens, "ON", "CONFLICT") ? "OR ABORT" : "";
}

export class Rows {
  private readonly db: Database.Database;
  private readonly statements = new TextCache<Statement>();
  private readonly tables = new Map<Table, TableStatements>();

  readonly isBare: boolean;
  private readonly prefix: string;
  /** How many rows `delete`, `insert`, `update` and `setSequence` have changed themselves, without triggers. */
  directChanges = 0;

  /** @param db where it lasts only as long as the schema version @param isBare rows are written to the bare tables */
  constructor(db: Database.Database, isBare = false) {
    this.db = db;
    this.isBare = isBare;
    this.prefix = isBare ? BARE_PREFIX : "";
  }

  private write(statement: Statement, values: readonly SqlValue[]): number {
    const { changes } = statement.run(...values);
    this.directChanges += changes;
    return changes;
  }

  /** Statements are kept by text; rows come as lists, integers as bigint. */
  prepare(sql: string): Statement {
    const known = this.statements.get(sql);
    if (known !== undefined) return known;
    const statement = this.db.prepare<unknown[], SqlValue[]>(sql).safeIntegers(true);
    if (statement.reader) statement.raw(true);
    return this.statements.add(sql, statement);
  }

  /** @returns null where there is no such row
   *  @throws Refusal where it holds text that is not UTF-8, which no image could keep */
  read(table: Table, key: RowKey): FullRow | null {
    const row = this.of(table).read.get(...key);
    return row === undefined ? null : this.checked(table, key, row);
  }

  /** As `read` for each key. One query finds many rowids in a third of the time. */
  readAll(table: Table, keys: readonly RowKey[]): (FullRow | null)[] {
    if (table.rowid === null || keys.length < MANY_ROWS) return keys.map((key) => this.read(table, key));
    const columns = table.columns.map(({ name }) => `found.${quoteName(name)}`).join();
    const from = `main.${quoteName(this.prefix + table.name)} found ON found.${quoteName(table.rowid)} = wanted.value`;
    const query = this.prepare(`SELECT ${columns}, wanted.key FROM json_each(?) wanted CROSS JOIN ${from}`);
    const rows: (FullRow | null)[] = keys.map(() => null);
    for (const row of query.all(`[${keys.join()}]`)) {
      const at = Number(row.pop());
      rows[at] = this.checked(table, keys[at] ?? [], row);
    }
    return rows;
  }

  private checked(table: Table, key: RowKey, row: FullRow): FullRow {
    row.forEach((value, at) => {
      if (typeof value === "string" && value.includes("\uFFFD") && isKept(table, at))
        this.checkText(table, at, key, value);
    });
    return row;
  }

  /** A replacement character is either the user's own or the driver's, for bytes that are not UTF-8. */
  private checkText(table: Table, at: number, key: RowKey, value: string): void {
    const column = quoteName(table.columns[at]?.name ?? "");
    const sql = `SELECT CAST(${column} AS BLOB) FROM main.${quoteName(table.name)} WHERE ${hasKeySql(table)}`;
    const [bytes] = this.prepare(sql).get(...key) ?? [];
    if (bytes instanceof Uint8Array && Buffer.from(value, "utf8").equals(bytes)) return;
    throw refused(
      `A changed row of ${table.name} holds text in ${column} that is not UTF-8, which nemcon can't record. Store such bytes as a BLOB, or correct the text first.`,
    );
  }

  delete(table: Table, key: RowKey): void {
    this.write(this.of(table).delete(), key);
  }

  insert(table: Table, key: RowKey, image: Image): void {
    this.write(this.of(table).insert(), isNamedApart(table) ? [...key, ...image] : image);
  }

  /** As `insert` for each row, in their order. */
  insertAll(table: Table, rows: readonly { readonly key: RowKey; readonly after: Image }[]): void {
    const fits = MANY_ROWS * (table.stored.length + 1) <= MOST_PARAMETERS;
    const batched = fits ? rows.length - (rows.length % MANY_ROWS) : 0;
    for (let from = 0; from < batched; from += MANY_ROWS) {
      const values: SqlValue[] = [];
      for (const { key, after } of rows.slice(from, from + MANY_ROWS))
        values.push(...(isNamedApart(table) ? key : []), ...after);
      this.write(this.of(table).insertMany(), values);
    }
    for (const { key, after } of rows.slice(batched)) this.insert(table, key, after);
  }

  /** @param updates of the same table, and of the same columns */
  update(updates: readonly RowUpdate[]): void {
    const [first] = updates;
    if (first === undefined) return;
    const { table, columns: stored } = first;
    for (let from = 0; from < updates.length;) {
      const size = batchSize(table, stored.length + 1, updates.length - from);
      const values: SqlValue[] = [];
      for (const { key, after } of updates.slice(from, from + size)) {
        for (const at of stored) values.push(after[at] ?? null);
        values.push(...key);
      }
      // A batch may have places left: no row has the rowid NULL.
      while (values.length < size * (stored.length + 1)) values.push(null);
      this.write(this.updateOf(table, stored, size), values);
      from += size;
    }
  }

  private updateOf(table: Table, stored: readonly number[], size: number): Statement {
    const { updates } = this.of(table);
    const which = `${size} ${stored.join()}`;
    const known = updates.get(which);
    if (known !== undefined) return known;
    const name = quoteName(this.prefix + table.name);
    const columns = stored.map((at) => quoteName(table.columns[table.stored[at] ?? -1]?.name ?? ""));
    const row = `(${[...columns, ""].map(() => "?").join()})`;
    const sql =
      size === 1
        ? `UPDATE ${aborting(table)} main.${name} SET ${columns.map((column) => `${column} = ?`).join()} WHERE ${hasKeySql(table)}`
        : `UPDATE main.${name} SET ${columns.map((column, at) => `${column} = nemcon_new.column${at + 1}`).join()} FROM (VALUES ${Array.from({ length: size }, () => row).join()}) AS nemcon_new WHERE ${name}.${quoteName(table.rowid ?? "")} = nemcon_new.column${columns.length + 1}`;
    const update = this.prepare(sql);
    updates.set(which, update);
    return update;
  }

  private of(table: Table): TableStatements {
    const known = this.tables.get(table);
    if (known !== undefined) return known;
    const from = `main.${quoteName(this.prefix + table.name)}`;
    const where = `WHERE ${hasKeySql(table)}`;
    const columns = table.columns.map((column) => quoteName(column.name)).join(", ");
    const names = table.stored.map((at) => table.columns[at]?.name ?? "");
    const all = isNamedApart(table) ? [table.rowid ?? "", ...names] : names;
    const inserting = `INSERT ${aborting(table)} INTO ${from} (${all.map(quoteName).join(", ")}) VALUES `;
    const row = `(${all.map(() => "?").join(", ")})`;
    const made: TableStatements = {
      read: this.prepare(`SELECT ${columns} FROM ${from} ${where}`),
      delete: this.later(`DELETE FROM ${from} ${where}`),
      insert: this.later(inserting + row),
      insertMany: this.later(inserting + Array.from({ length: MANY_ROWS }, () => row).join()),
      updates: new Map(),
    };
    this.tables.set(table, made);
    return made;
  }

  private later(sql: string): () => Statement {
    let statement: Statement | null = null;
    return () => (statement ??= this.prepare(sql));
  }

  areTriggersHidden(): boolean {
    return this.prepare("SELECT 1 FROM pragma_table_info(?)").get(HIDING_MARK) !== undefined;
  }

  /** Rows changed since the connection was opened, by triggers and cascades too. */
  totalChanges(): bigint {
    return (this.prepare("SELECT total_changes()").get()?.[0] ?? 0n) as bigint;
  }

  /** High high values of AUTOINCREMENT tables, by name as written; empty where the file has none. */
  sequences({ hasSequences }: Schema): Map<string, bigint> {
    if (!hasSequences) return new Map();
    const highValues = this.prepare(`SELECT name, ${HIGH_VALUE} FROM main.sqlite_sequence`).all();
    return new Map(highValues.map(([name, seq]) => [String(name), seq as bigint]));
  }

  /** @returns null: the table has no high value yet */
  sequence(name: string): bigint | null {
    const [highValue] = this.prepare(`SELECT ${HIGH_VALUE} FROM main.sqlite_sequence WHERE name = ?`).get(name) ?? [];
    return (highValue as bigint | undefined) ?? null;
  }

  /** @param highValue null: no row, as before the table's first insert @returns how many rows that changed */
  setSequence(name: string, highValue: bigint | null): number {
    if (highValue === null) return this.write(this.prepare("DELETE FROM main.sqlite_sequence WHERE name = ?"), [name]);
    return (
      this.write(this.prepare("UPDATE main.sqlite_sequence SET seq = ? WHERE name = ?"), [highValue, name]) ||
      this.write(this.prepare("INSERT INTO main.sqlite_sequence(name, seq) VALUES (?, ?)"), [name, highValue])
    );
  }
}
