/** Which rows a statement touches: TEMP triggers on every table call a function with old and new keys. */

import { isUtf8 } from "node:buffer";
import type Database from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { refused } from "../../../sql/refusal.ts";
import { quoteName } from "../../../sql/tokens.ts";
import { valuesHeld } from "../rows/held.ts";
import { isSameImage } from "../rows/images.ts";
import { keyColumnsOf, type PartialRow, searchesOfInsert, type RowStep } from "../rows/key-searches.ts";
import { type FullRow, hasKeySql, keyNames, type RowKey, rowKeyText, type Rows } from "../rows/rows.ts";
import { BranchSize, checkRowCount, LARGE_ROW_BYTES } from "../rows/size.ts";
import type { Search } from "../statements/conditions.ts";
import type { Schema, Table, UniqueIndex } from "../statements/schema.ts";
import { fingerprintColumnsOf, fingerprintOf } from "./fingerprints.ts";

/** One write, with the values of the row's unique and foreign keys. */
export interface Write extends RowStep {
  readonly table: Table;
  /** The row's own key before and after, as far as the row is there. */
  readonly keys: readonly RowKey[];
  /** The fingerprint of the row that the write has met; null: it is an insert. */
  readonly met: number | null;
}

/** A unique value that a row was given. */
interface Taken {
  readonly table: Table;
  readonly index: UniqueIndex;
  readonly values: readonly SqlValue[];
}

/** A table with the columns that its triggers pass, after the row's own key. */
interface Captured {
  readonly table: Table;
  readonly columns: readonly number[];
  /** The columns of the old row that follow all others. */
  readonly fingerprinted: readonly number[];
}

const EVENTS = [
  { event: "INSERT", rows: ["new"] },
  { event: "UPDATE", rows: ["old", "new"] },
  { event: "DELETE", rows: ["old"] },
] as const;

/**
 * Only keys are kept. What a row was and becomes is read by key afterwards: triggers and cascades change rows
 * in an order that no single call shows.
 */
export class Capture {
  /** Those of the last statement. */
  writes: Write[] = [];
  /** The rows that may have been in the way of its INSERTs. */
  searches: Search[] = [];
  /** By AUTOINCREMENT table, the highest id that its INSERTs have tried, if they may have left a row out. */
  triedIds = new Map<string, bigint>();
  private taken: Taken[] = [];
  private readonly tables: readonly Captured[];
  private readonly byTable: ReadonlyMap<Table, Captured>;
  private size = new BranchSize();
  private watchesReplace = false;
  private watchesInserts = false;

  /** @param db gets TEMP triggers */
  constructor(db: Database.Database, schema: Schema) {
    const tables = [...schema.tables.values()].filter((table) => table.refusal === null);
    this.tables = tables.map((table) => ({
      table,
      columns: keyColumnsOf(table),
      fingerprinted: fingerprintColumnsOf(table),
    }));
    this.byTable = new Map(this.tables.map((captured) => [captured.table, captured]));
    const define = (name: string, note: (captured: Captured, values: SqlValue[]) => void): void => {
      db.function(name, { safeIntegers: true, varargs: true }, (position: bigint, ...values: SqlValue[]) => {
        note(this.tables[Number(position)] as Captured, values);
        return Number(this.watchesReplace);
      });
    };
    for (const { event } of EVENTS) define(`nemcon_${event}`, (captured, values) => this.note(captured, event, values));
    define("nemcon_take", ({ table }, [place, texts, ...values]) => {
      checkTexts(table, texts);
      this.taken.push({ table, index: table.unique[Number(place)] as UniqueIndex, values });
    });
    define("nemcon_try", (captured, values) => {
      const { key, row } = rowIn(captured, values, 0);
      const searches = searchesOfInsert(captured.table, captured.table.rowid === null ? null : (key[0] ?? null), row);
      this.size.addSearches(searches.length);
      this.searches.push(...searches);
      if (captured.table.autoincrement) raise(this.triedIds, captured.table.name, key[0] as bigint);
    });
    db.function("nemcon_watches_inserts", () => Number(this.watchesInserts));
    db.exec(this.tables.flatMap(triggersOf).join(";"));
  }

  /**
   * Before each statement.
   *
   * @param watchesReplace without `recursive_triggers`, rows that REPLACE deletes fire no trigger
   * @param watchesInserts an INSERT may meet a row without failing
   */
  begin(watchesReplace: boolean, watchesInserts: boolean, size = new BranchSize()): void {
    this.size = size;
    this.watchesReplace = watchesReplace;
    this.watchesInserts = watchesInserts;
    this.writes = [];
    this.searches = [];
    if (this.triedIds.size > 0) this.triedIds = new Map();
    this.taken = [];
  }

  private note(captured: Captured, event: string, values: SqlValue[]): void {
    const { table } = captured;
    checkTexts(table, values.pop());
    const bytes = Number(values.pop());
    const { key, row } = rowIn(captured, values, 0);
    const end = values.length - captured.fingerprinted.length;
    const met = event === "INSERT" ? null : fingerprintOf(values.slice(end));
    if (event === "INSERT") this.writes.push({ table, keys: [key], before: null, after: row, met });
    else if (event === "DELETE") this.writes.push({ table, keys: [key], before: row, after: null, met });
    else {
      const next = rowIn(captured, values, end / 2);
      const keys = isSameImage(key, next.key) ? [key] : [key, next.key];
      this.writes.push({ table, keys, before: row, after: next.row, met });
    }
    checkRowCount(this.writes.length);
    this.size.addWrite(table);
    if (bytes > LARGE_ROW_BYTES) this.size.addLargeRow(`${table.id}\0${rowKeyText(table, key)}`, bytes);
  }

  /** What a write that meets this row has as its `met`. */
  fingerprintOf(table: Table, row: FullRow): number {
    return fingerprintOf(this.byTable.get(table)?.fingerprinted.map((at) => row[at]) ?? []);
  }

  /** The committed rows with a unique value that the statement has given to a row. REPLACE may have deleted them. */
  replaced(committed: Rows): { readonly table: Table; readonly key: RowKey }[] {
    return this.taken.flatMap(({ table, index, values }) => {
      const equal = index.terms.map((term, at) => `${term} = ? COLLATE ${index.collations[at]}`);
      const sql = `SELECT ${keyTextsSql(table, [""])}, ${keyNames(table).map(quoteName).join()} FROM main.${quoteName(table.name)} WHERE ${[...equal, index.condition].join(" AND ")}`;
      return committed
        .prepare(sql)
        .all(...values)
        .map(([texts, ...key]) => {
          checkTexts(table, texts);
          return { table, key };
        });
    });
  }
}

/** SQL for the bytes of the texts among these values, or NULL. The driver would replace bytes of a text that are not UTF-8. */
function textsSql(values: readonly string[]): string {
  const texts = values.map((value) => `iif(typeof(${value}) = 'text', ${value} || ' ', '')`);
  return `CAST(nullif(${texts.join(" || ")}, '') AS BLOB)`;
}

/** @param prefixes of the names of each row's columns */
function keyTextsSql(table: Table, prefixes: readonly string[]): string {
  if (table.rowid !== null) return "NULL";
  return textsSql(prefixes.flatMap((prefix) => keyNames(table).map((name) => prefix + quoteName(name))));
}

/** A key with replaced bytes would name no row, or another one. @param texts the value of `textsSql` @throws Refusal */
function checkTexts(table: Table, texts: SqlValue | undefined): void {
  if (texts instanceof Uint8Array && !isUtf8(texts))
    throw refused(
      `A changed row of ${table.name} has a key with text that is not UTF-8, which nemcon can't record. Store such bytes as a BLOB, or correct the text first.`,
    );
}

export function raise(highest: Map<string, bigint>, table: string, id: bigint): void {
  if (id > (highest.get(table) ?? 0n)) highest.set(table, id);
}

function rowIn(
  { table, columns }: Captured,
  values: readonly SqlValue[],
  start: number,
): { readonly key: RowKey; readonly row: PartialRow } {
  const keyEnd = start + (table.rowid === null ? table.key.length : 1);
  const row: (SqlValue | undefined)[] = [];
  for (const [at, column] of columns.entries()) row[column] = values[keyEnd + at];
  return { key: values.slice(start, keyEnd), row };
}

function triggersOf({ table, columns, fingerprinted }: Captured, position: number): string[] {
  const name = `main.${quoteName(table.name)}`;
  const key = keyNames(table).map(quoteName);
  const nameAt = (at: number): string => quoteName(table.columns[at]?.name ?? "");
  const passed = [...key, ...columns.map(nameAt)];
  const met = fingerprinted.map((at) => `old.${nameAt(at)}`);
  const valuesOf = (rows: readonly string[]): string =>
    [
      position,
      ...rows.flatMap((row) => passed.map((column) => `${row}.${column}`)),
      ...(rows[0] === "old" ? met : []),
    ].join();
  const bytes = sumOf(table.stored.map((at) => `coalesce(octet_length(new.${nameAt(at)}), 0)`));
  const isNew = hasKeySql(
    table,
    key.map((column) => `new.${column}`),
  );
  const textsOf = (rows: readonly string[]): string =>
    keyTextsSql(
      table,
      rows.map((row) => `${row}.`),
    );
  const takes = valuesHeld(table).map(
    (index) =>
      `SELECT nemcon_take(${[position, table.unique.indexOf(index), textsSql(index.terms), ...index.terms].join()}) FROM ${name} WHERE ${isNew} AND ${index.condition};`,
  );
  return [
    `CREATE TEMP TRIGGER nemcon_try_${position} BEFORE INSERT ON ${name} WHEN nemcon_watches_inserts() BEGIN SELECT nemcon_try(${valuesOf(["new"])}); END`,
    ...EVENTS.map(
      ({ event, rows }) =>
        `CREATE TEMP TRIGGER nemcon_${event}_${position} AFTER ${event} ON ${name} WHEN nemcon_${event}(${valuesOf(rows)}, ${event === "DELETE" ? 0 : bytes}, ${textsOf(rows)}) BEGIN SELECT 1; ${event === "DELETE" ? "" : takes.join(" ")} END`,
    ),
  ];
}

/** A balanced expression, since a table may have more columns than an expression may have levels. */
function sumOf(terms: readonly string[]): string {
  const half = Math.floor(terms.length / 2);
  return half === 0 ? (terms[0] ?? "0") : `(${sumOf(terms.slice(0, half))} + ${sumOf(terms.slice(half))})`;
}
