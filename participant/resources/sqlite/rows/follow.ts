/**
 * Schema versions: what a branch would change, as it reads in the tables that are there now. Other programs may alter
 * tables while branches are open or prepared, and images are lists of values, so every list is made anew by the columns'
 * names and types. Whoever works with a branch's changes then finds them to fit the tables, whatever was done to those.
 */

import SqliteDatabase from "better-sqlite3";
import { earlierSignature } from "../../../../runtime/journal/index.ts";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { GeneratedColumns, spread } from "./generated.ts";
import { isUncomputable, isUnreadable } from "../statements/failure.ts";
import { Refusal } from "../../../sql/refusal.ts";
import { checkForeignKeys } from "./foreign-keys.ts";
import { type ChangedRow, effectOf } from "./footprint.ts";
import type { Lock } from "./locks.ts";
import type { Changes, RowChange } from "./redo.ts";
import { type FullRow, type Image, keyNames, type Rows } from "./rows.ts";
import { type Column, layoutOf, type Schema, type Table } from "../statements/schema.ts";
import { quoteName, tokensOf } from "../../../sql/tokens.ts";

/** From a table as it was to the table as it is. */
interface Step {
  readonly table: Table;
  /** For each stored column, where images had its value; -1: it is new. */
  readonly places: readonly number[];
  /** Nothing but columns that came, or nothing but columns that went. Both at once may be one that was renamed. */
  readonly isPlain: boolean;
}

/**
 * Rows get the values of new columns that they have by now, or those that SQLite gives where an INSERT leaves them out; columns
 * that are gone are left out. A table that was changed in any other way keeps the signature of before, so that nothing
 * is applied to it (`differenceFrom`), and its rows are what comes nearest: others still have to go past their rowids.
 *
 * @param made the changes as they were made, under whatever version
 * @param rows committed data under `schema`
 */
export function adaptToSchema(made: Changes, schema: Schema, rows: Rows): Changes {
  const steps = new Map<string, Step>();
  for (const [id, signature] of made.signatures) {
    const table = schema.tables.get(id);
    if (table !== undefined && table.signature !== signature) steps.set(id, stepTo(table, signature));
  }
  if (steps.size === 0) return made;
  const signatures = new Map(made.signatures);
  for (const [id, { table, places, isPlain }] of steps) {
    const isInserted = made.rows.some((row) => row.table === id && row.before === null);
    const isMissing = isInserted && places.some((place, at) => place === -1 && isRequired(storedColumn(table, at)));
    if (isPlain && !isMissing) signatures.set(id, table.signature);
  }
  const defaults = new Defaults();
  try {
    const followed = made.rows.flatMap((row) => {
      const step = steps.get(row.table);
      if (step === undefined) return [row];
      return row.key.length === keyNames(step.table).length ? [moved(row, step, rows, defaults)] : [];
    });
    for (const [id, signature] of made.signatures) if (defaults.unknown.has(id)) signatures.set(id, signature);
    return { signatures, rows: followed, highValues: made.highValues };
  } finally {
    defaults.close();
  }
}

export function stepTo(table: Table, signature: string): Step {
  // A branch that an earlier release prepared may know the table by the signature of then.
  const isSame = signature === earlierSignature(table.declared, table.key.length > 0, table.strict);
  const [before, now] = [layoutOf(isSame ? table.signature : signature), layoutOf(table.signature)];
  const places = now.columns.map((column) => before.columns.indexOf(column));
  const came = places.filter((place) => place === -1).length;
  const gone = before.columns.filter((column) => !now.columns.includes(column)).length;
  const hasOtherKey = table.key.some((at) => places[table.stored.indexOf(at)] === -1);
  return { table, places, isPlain: before.kind === now.kind && (came === 0 || gone === 0) && !hasOtherKey };
}

function storedColumn(table: Table, at: number): Column {
  const column = table.columns[table.stored[at] ?? -1];
  if (column === undefined) throw new Error(`no stored column ${at} of ${table.name}`);
  return column;
}

function isRequired(column: Column): boolean {
  return column.notNull && column.default === null;
}

function moved(row: RowChange, { table, places }: Step, rows: Rows, defaults: Defaults): RowChange {
  const present = row.before === null ? null : presentRow(rows, table, row);
  const isGrown = places.includes(-1);
  const given = present ?? (isGrown ? defaults.of(table, places) : []);
  const image = (old: Image | null): Image | null =>
    old === null
      ? null
      : places.map((place, at) => {
          if (place !== -1) return old[place] ?? null;
          const column = table.stored[at] ?? -1;
          return (column === table.rowidColumn ? row.key[0] : given[column]) ?? null;
        });
  return { ...row, before: image(row.before), after: image(row.after) };
}

/** null where it is gone or can't be read, which is found when the row is compared. */
function presentRow(rows: Rows, table: Table, { key }: RowChange): FullRow | null {
  try {
    return rows.read(table, key);
  } catch (error) {
    if (error instanceof Refusal || isUnreadable(error) || isUncomputable(error)) return null;
    throw error;
  }
}

const typeNames = { integer: "INTEGER", numeric: "NUMERIC", real: "REAL", text: "TEXT", blob: "BLOB" } as const;

/** What SQLite puts into columns that an INSERT leaves out. */
class Defaults {
  private db: SqliteDatabase.Database | null = null;
  private readonly inserts = new Map<Table, SqliteDatabase.Statement<[], SqlValue[]>>();
  /** Tables with a new column whose DEFAULT only the application can compute. */
  readonly unknown = new Set<string>();

  /** @returns by position among the table's columns; NULL for those that are not new */
  of(table: Table, places: readonly number[]): FullRow {
    if (this.unknown.has(table.id)) return [];
    try {
      const known = this.inserts.get(table) ?? this.prepare(table, places);
      this.inserts.set(table, known);
      return known.get() ?? [];
    } catch (error) {
      if (!isUncomputable(error)) throw error;
      this.unknown.add(table.id);
      return [];
    }
  }

  private prepare(table: Table, places: readonly number[]): SqliteDatabase.Statement<[], SqlValue[]> {
    const db = (this.db ??= new SqliteDatabase(":memory:"));
    const columns = table.columns.map((column, at) => {
      const isNew = places[table.stored.indexOf(at)] === -1;
      return `c${at} ${typeNames[column.affinity]}${isNew ? ` DEFAULT ${defaultOf(column)}` : ""}`;
    });
    const name = quoteName(table.name);
    db.exec(`CREATE TABLE ${name}(${columns.join(", ")})`);
    return db.prepare<[], SqlValue[]>(`INSERT INTO ${name} DEFAULT VALUES RETURNING *`).raw(true).safeIntegers(true);
  }

  close(): void {
    this.db?.close();
  }
}

const anyValues = {
  integer: "(random())",
  numeric: "(random())",
  real: "(random())",
  text: "(hex(randomblob(8)))",
  blob: "(randomblob(8))",
} as const;

/** Where a value must be given and nobody has it, any will do: nothing of it is ever applied. */
function defaultOf(column: Column): string {
  if (isRequired(column)) return anyValues[column.affinity];
  const text = column.default ?? "NULL";
  // SQLite gives an expression back without its parentheses. A single word may be a text that has no quotes.
  return tokensOf(text).length === 1 ? text : `(${text}\n)`;
}

/**
 * What the changes would lock if they were made now: indexes and foreign keys may be new. Whether anything is broken is
 * looked at when they are applied.
 */
export function locksUnder(schema: Schema, rows: Rows, changes: Changes): readonly Lock[] {
  const generated = new GeneratedColumns();
  try {
    const touched = changes.rows.flatMap((row): ChangedRow[] => {
      const table = schema.tables.get(row.table);
      if (table === undefined || table.signature !== changes.signatures.get(table.id)) return [];
      const full = (image: Image | null): FullRow | null =>
        image === null ? null : (generated.complete(table, image) ?? spread(table, image));
      return [{ table, key: row.key, before: full(row.before), after: full(row.after) }];
    });
    return effectOf(touched, [...checkForeignKeys(rows, schema, touched).locks]).locks;
  } catch (error) {
    // Its page may hold nothing that the branch needs; else that is found when the branch is looked at.
    if (isUnreadable(error) || isUncomputable(error)) return [];
    throw error;
  } finally {
    generated.close();
  }
}
