/** Which rows a statement touches: TEMP triggers on every table call a function with old and new keys. */

import type Database from "better-sqlite3";
import type { SqlValue } from "../../../../runtime/values/index.ts";
import { keyNames, type RowKey, rowKeyText, type Rows } from "../rows/rows.ts";
import { valuesHeld } from "../rows/held.ts";
import { Refusal } from "../../../sql/refusal.ts";
import type { Schema, Table, UniqueIndex } from "../statements/schema.ts";
import { quoteName } from "../../../sql/tokens.ts";

export interface Touched {
  readonly table: Table;
  readonly key: RowKey;
}

/** A branch keeps about a kilobyte of memory for each row, and its process does nothing else while it collects them. */
const MOST_ROWS = 2_000_000;

/** @throws Refusal */
export function checkRowCount(rows: number): void {
  if (rows > MOST_ROWS)
    throw new Refusal(
      "LIMIT_EXCEEDED",
      `A branch on SQLite changes at most ${MOST_ROWS} rows. Change them in several transactions, or with your own connection.`,
    );
}

/** A unique value that a row was given. */
interface Taken {
  readonly table: Table;
  readonly index: UniqueIndex;
  readonly values: readonly SqlValue[];
}

/**
 * Only keys are kept. What a row was and becomes is read by key afterwards: triggers and cascades change rows
 * in an order that no single call shows.
 */
export class Capture {
  private readonly touchedRows = new Map<string, Touched>();
  private readonly tables: readonly Table[];
  private isQuiet = false;
  private taken: Taken[] = [];
  /** Without `recursive_triggers`, rows that REPLACE deletes fire no trigger. They are found by the values that they lost. */
  watchesReplace = false;

  /** @param db gets TEMP triggers */
  constructor(db: Database.Database, schema: Schema) {
    this.tables = [...schema.tables.values()].filter((table) => table.refusal === null);
    const options = { safeIntegers: true, varargs: true };
    db.function("nemcon_touch", options, (position: unknown, ...keys: unknown[]) => {
      this.note(Number(position), keys as SqlValue[]);
      return Number(this.watchesReplace);
    });
    db.function("nemcon_take", options, (position: unknown, place: unknown, ...values: unknown[]) => {
      const table = this.tables[Number(position)];
      const index = table?.unique[Number(place)];
      if (table !== undefined && index !== undefined) this.taken.push({ table, index, values: values as SqlValue[] });
      return null;
    });
    for (const [at, table] of this.tables.entries())
      for (const event of ["INSERT", "UPDATE", "DELETE"] as const) db.exec(triggerSql(table, at, event));
  }

  private note(position: number, keys: readonly SqlValue[]): void {
    const table = this.tables[position];
    if (table === undefined || this.isQuiet) return;
    const width = table.rowid === null ? table.key.length : 1;
    for (let start = 0; start < keys.length; start += width) this.touch(table, keys.slice(start, start + width));
  }

  private touch(table: Table, key: RowKey): void {
    const id = `${table.id}\0${rowKeyText(table, key)}`;
    if (!this.touchedRows.has(id)) this.touchedRows.set(id, { table, key });
    checkRowCount(this.touchedRows.size);
  }

  /** Touches the committed rows that had a unique value which another row has taken. */
  touchReplaced(committed: Rows): void {
    for (const { table, index, values } of this.taken) {
      const equal = index.terms.map((term, at) => `${term} = ? COLLATE ${index.collations[at]}`);
      const sql = `SELECT ${keyNames(table).map(quoteName).join()} FROM main.${quoteName(table.name)} WHERE ${[...equal, index.condition].join(" AND ")}`;
      for (const key of committed.prepare(sql).all(...values)) this.touch(table, key);
    }
  }

  /** Changes that are ours and not the statement's. */
  quietly(change: () => void): void {
    this.isQuiet = true;
    try {
      change();
    } finally {
      this.isQuiet = false;
    }
  }

  /** What was touched since the last call. */
  take(): Touched[] {
    const touched = [...this.touchedRows.values()];
    this.touchedRows.clear();
    this.taken = [];
    return touched;
  }
}

function triggerSql(table: Table, at: number, event: "INSERT" | "UPDATE" | "DELETE"): string {
  const names = keyNames(table);
  const of = (row: string): string[] => names.map((name) => `${row}.${quoteName(name)}`);
  const keys = [...(event === "INSERT" ? [] : of("old")), ...(event === "DELETE" ? [] : of("new"))];
  const isNew = names.map((name) => `${quoteName(name)} = new.${quoteName(name)}`).join(" AND ");
  const takes = (event === "DELETE" ? [] : valuesHeld(table)).map(
    (index) =>
      `SELECT nemcon_take(${[at, table.unique.indexOf(index), ...index.terms].join()}) FROM main.${quoteName(table.name)} WHERE ${isNew} AND ${index.condition};`,
  );
  return `CREATE TEMP TRIGGER "nemcon_${event.toLowerCase()}_${at}" AFTER ${event} ON main.${quoteName(table.name)}
    WHEN nemcon_touch(${[at, ...keys].join(", ")}) BEGIN ${takes.join(" ") || "SELECT 1;"} END`;
}
