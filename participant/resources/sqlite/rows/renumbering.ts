/**
 * Branches name rows by rowid, also where that is hidden beside a declared primary key. A copy of such a table gives its rows
 * other rowids, so after a change of the schema the rows of prepared branches are found again by the primary key. And
 * another program's INSERT takes the same rowid as a branch's, so the branch's new rows move on.
 */

import { quoteName } from "../../../sql/tokens.ts";
import { isUncomputable, isUnreadable } from "../statements/failure.ts";
import { hasHiddenRowid, type Schema, type Table, type UniqueIndex } from "../statements/schema.ts";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { stepTo } from "./follow.ts";
import { valueKeyText, valuesOfKeys } from "./keys.ts";
import { type Lock, rowLock, subjectOf, tableLock } from "./locks.ts";
import type { Changes, RowChange } from "./redo.ts";
import type { RowKey, Rows } from "./rows.ts";

const LAST_ROWID = 2n ** 63n - 1n;

/** A branch's new rows in tables with hidden rowids, by table. */
export function newRowsOf(schema: Schema, { signatures, rows }: Changes): Map<Table, RowChange[]> {
  const byTable = new Map<Table, RowChange[]>();
  for (const id of signatures.keys()) {
    const table = schema.tables.get(id);
    if (table === undefined || !hasHiddenRowid(table)) continue;
    const own = rows.filter((row) => row.table === id && row.before === null);
    if (own.length > 0) byTable.set(table, own);
  }
  return byTable;
}

/**
 * Moves new rows behind all others if another program has taken one of their rowids. They keep their order.
 *
 * @param highestInsert the largest rowid that an open branch inserts into the table
 * @returns the new keys by the old rowids
 */
export function moveBehindOthers(
  rows: Rows,
  table: Table,
  added: readonly RowChange[],
  highestInsert: bigint,
): Map<SqlValue | undefined, RowKey> {
  const rowid = quoteName(table.rowid ?? "");
  const last = selectRowid(rows, table, `ORDER BY ${rowid} DESC`, []);
  if (last === null) return new Map();
  const isTaken = ({ key }: RowChange): boolean =>
    (key[0] as bigint) <= last && selectRowid(rows, table, `WHERE ${rowid} = ?`, key) !== null;
  const first = (last > highestInsert ? last : highestInsert) + 1n;
  if (!added.some(isTaken) || first + BigInt(added.length - 1) > LAST_ROWID) return new Map();
  const ordered = added.toSorted((a, b) => Number((a.key[0] as bigint) - (b.key[0] as bigint)));
  return new Map(ordered.map((row, at) => [row.key[0], [first + BigInt(at)]]));
}

/** The changes with those of their new rows moved whose rowids are in `moved`. */
export function withMoved(changes: Changes, { id }: Table, moved: ReadonlyMap<SqlValue | undefined, RowKey>): Changes {
  const rows = changes.rows.map((row) => {
    const key = row.table === id && row.before === null ? moved.get(row.key[0]) : undefined;
    return key === undefined ? row : { ...row, key };
  });
  return { ...changes, rows };
}

/** Lasts for one look at a new schema. */
export class Renumbering {
  private readonly schema: Schema;
  private readonly rows: Rows;
  /** By table, the highest rowid that a branch names or was given here. */
  private readonly highest = new Map<string, bigint>();

  /** @param rows committed data under `schema` @param open the changes of all open branches, as they were made */
  constructor(schema: Schema, rows: Rows, open: readonly Changes[]) {
    this.schema = schema;
    this.rows = rows;
    for (const { table, key } of open.flatMap((changes) => changes.rows)) this.reserve(table, key[0]);
  }

  /** The same changes under today's rowids. A row that is not found keeps its rowid, and fails the next comparison. */
  follow(made: Changes): Changes {
    const keys = new Map<string, { readonly table: Table; readonly places: readonly number[] }>();
    for (const [id, signature] of made.signatures) {
      const table = this.withHiddenRowid(id);
      if (table === null) continue;
      const step = stepTo(table, signature);
      const places = table.primary.map((at) => step.places[table.stored.indexOf(at)] ?? -1);
      if (step.isPlain && !places.includes(-1)) keys.set(id, { table, places });
    }
    if (keys.size === 0) return made;
    const rows = made.rows.map((row) => {
      const key = keys.get(row.table);
      const rowid = key === undefined ? null : this.rowidOf(row, key.table, key.places);
      return rowid === null ? row : { ...row, key: [rowid] };
    });
    return { ...made, rows };
  }

  /** Locks on the rows that a branch has read by a unique value and left unchanged, under today's rowids. */
  locksOfReads(made: Changes, held: readonly Lock[]): Lock[] {
    const subjects = held.flatMap((lock) => subjectOf(lock) ?? []);
    const changed = new Set(made.rows.map(({ table, key }) => `${table}\0${valueKeyText(key[0] ?? null, "BINARY")}`));
    const readRows = subjects.filter(
      ({ table, index, key }) => index === null && key !== null && !changed.has(`${table}\0${key}`),
    );
    const readTables = new Set(readRows.map(({ table }) => table));
    return subjects.flatMap((subject): Lock[] => {
      const table = readTables.has(subject.table) ? this.withHiddenRowid(subject.table) : null;
      if (table === null || subject.index === null) return [];
      const index = table.unique.find(({ name }) => name === subject.index);
      const values = valuesOfKeys(subject.key ?? "");
      if (index === undefined || values?.length !== index.columns.length) return [tableLock(table.id, "read")];
      const rowid = this.find(table, index, values);
      return rowid === null ? [] : [rowLock(table.id, valueKeyText(rowid, "BINARY"), "share")];
    });
  }

  private withHiddenRowid(id: string): Table | null {
    const table = this.schema.tables.get(id);
    return table !== undefined && hasHiddenRowid(table) ? table : null;
  }

  /** @param places where the row's images have the primary key @returns null: it keeps its rowid */
  private rowidOf({ key, before }: RowChange, table: Table, places: readonly number[]): bigint | null {
    if (before !== null) {
      const values = places.map((place) => before[place] ?? null);
      return this.find(table, { columns: table.primary, collations: table.primaryCollations }, values);
    }
    // A new row moves only if its rowid is taken.
    const rowid = quoteName(table.rowid ?? "");
    if (selectRowid(this.rows, table, `WHERE ${rowid} = ?`, key) === null) return null;
    this.reserve(table.id, selectRowid(this.rows, table, `ORDER BY ${rowid} DESC`, []));
    const next = (this.highest.get(table.id) ?? 0n) + 1n;
    if (next > LAST_ROWID) return null;
    this.reserve(table.id, next);
    return next;
  }

  private reserve(table: string, rowid: SqlValue | undefined): void {
    if (typeof rowid === "bigint" && rowid > (this.highest.get(table) ?? 0n)) this.highest.set(table, rowid);
  }

  private find(
    table: Table,
    { columns, collations }: Pick<UniqueIndex, "columns" | "collations">,
    values: readonly SqlValue[],
  ): bigint | null {
    const terms = columns.map(
      (at, part) => `${quoteName(table.columns[at]?.name ?? "")} = ? COLLATE ${collations[part]}`,
    );
    return selectRowid(this.rows, table, `WHERE ${terms.join(" AND ")}`, values);
  }
}

/** @returns the first rowid; null also if the table can't be read, which is found when the rows are compared */
function selectRowid(rows: Rows, table: Table, clause: string, values: readonly SqlValue[]): bigint | null {
  const sql = `SELECT ${quoteName(table.rowid ?? "")} FROM main.${quoteName(table.name)} ${clause} LIMIT 1`;
  try {
    const rowid = rows.prepare(sql).get(...values)?.[0];
    return typeof rowid === "bigint" ? rowid : null;
  } catch (error) {
    if (isUnreadable(error) || isUncomputable(error)) return null;
    throw error;
  }
}
