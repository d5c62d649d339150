/** Automatic rowids past those that other branches hold, so that two plain INSERTs need not wait for each other. */

import { isError } from "../../../../runtime/errors/index.ts";
import type { SqlValue } from "../../../../runtime/values/index.ts";
import { codeOf } from "../statements/failure.ts";
import type { Analysis } from "../statements/reads.ts";
import type { RowChange } from "../rows/redo.ts";
import { childrenOf } from "../rows/foreign-keys.ts";
import { GeneratedColumns, spread } from "../rows/generated.ts";
import type { Image } from "../rows/rows.ts";
import { columnAt, type ForeignKey, has, type Table } from "../statements/schema.ts";
import type { Statement } from "../statements/statement.ts";
import { isWord, quoteName } from "../../../sql/tokens.ts";
import type { WorkConnection } from "./connection.ts";

const LAST = 2n ** 63n - 1n;

/** The row with the largest rowid that another open branch inserts into the table; null where there is none. */
type HighestInsert = (table: string) => RowChange | null;

/**
 * Runs an INSERT while the other branch's row stands in the table, so that SQLite's next rowid lies past it. Only for
 * statements that can't see that row in any other way: no trigger, no search, no conflict clause. A statement
 * that still meets it (a unique value) is run again without it.
 */
export function passingOver<T>(
  work: WorkConnection,
  statement: Statement,
  analysis: Analysis,
  highest: HighestInsert,
  run: () => T,
): T {
  const table = work.schema.tables.get(statement.target ?? "");
  if (table === undefined || !isBlind(statement, analysis, table)) return run();
  const row = highest(table.id);
  if (row === null || row.after === null || row.key[0] === LAST) return run();
  if (isPassed(work, table, row) || !tryInsert(work, table, row)) return run();
  try {
    return run();
  } catch (error) {
    if (!isError(error) || !/^SQLITE_CONSTRAINT_(UNIQUE|PRIMARYKEY|ROWID)$/.test(codeOf(error))) throw error;
  } finally {
    work.capture.quietly(() => work.rows.delete(table, row.key));
  }
  return run();
}

/** Whether SQLite goes past it as things stand: in a group, others' rows are there. */
function isPassed(work: WorkConnection, table: Table, row: RowChange): boolean {
  const sql = `SELECT max(${quoteName(table.rowid ?? "")}) FROM main.${quoteName(table.name)}`;
  const [rowid, highest] = [row.key[0], work.rows.prepare(sql).get()?.[0]];
  return typeof rowid === "bigint" && typeof highest === "bigint" && highest >= rowid;
}

function isBlind(statement: Statement, analysis: Analysis, table: Table): boolean {
  return (
    statement.verb === "insert" &&
    statement.tuples !== null &&
    table.rowid !== null &&
    !table.autoincrement &&
    table.triggers.length === 0 &&
    table.refusal === null &&
    table.referencedBy.every((key) => key.child !== table.id) &&
    !statement.tokens.some((token) =>
      isWord(token, "OR", "CHANGES", "TOTAL_CHANGES", "LAST_INSERT_ROWID", "REPLACE"),
    ) &&
    !has(statement.tokens, "ON", "CONFLICT") &&
    !has(table.tokens, "ON", "CONFLICT") &&
    analysis.scanned.size === 0 &&
    analysis.searched.size === 0 &&
    [...analysis.written].every((id) => id === table.id)
  );
}

/** @returns false where the row can't be inserted: its parent is not committed, or this branch has one of its unique values */
function tryInsert(work: WorkConnection, table: Table, row: RowChange): boolean {
  const { capture, rows } = work;
  // A child that waits for just this parent (a deferred key) would go with it when it is taken away again.
  if (mayHaveChild(work, table, row.after ?? [])) return false;
  const last = work.lastInsertRowid();
  try {
    capture.quietly(() => rows.insert(table, row.key, row.after ?? []));
    return true;
  } catch (error) {
    if (isError(error) && codeOf(error).startsWith("SQLITE_CONSTRAINT")) return false;
    throw error;
  } finally {
    work.setLastInsertRowid(last);
  }
}

function mayHaveChild(work: WorkConnection, table: Table, image: Image): boolean {
  const generated = new GeneratedColumns();
  try {
    return table.referencedBy.some((key) => {
      const columns = key.parentColumns.map((name) => columnAt(table, name));
      const isGenerated = columns.some((at) => table.columns[at]?.generated);
      const row = isGenerated ? generated.complete(table, image) : spread(table, image);
      if (row === null) return true;
      const values = columns.map((at) => row[at] ?? null);
      return hasChild(work, table, key, values);
    });
  } finally {
    generated.close();
  }
}

function hasChild(work: WorkConnection, table: Table, key: ForeignKey, values: readonly SqlValue[]): boolean {
  const child = work.schema.tables.get(key.child);
  if (child === undefined) return false;
  const { condition, parameters } = childrenOf(key, table, child, values);
  const sql = `SELECT 1 FROM main.${quoteName(child.name)} WHERE ${condition} LIMIT 1`;
  return work.rows.prepare(sql).get(...parameters) !== undefined;
}
