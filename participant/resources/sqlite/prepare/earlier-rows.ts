/**
 * Puts the rows that a branch's earlier calls have changed back on the work connection, as far as this call can notice them.
 * A statement gets the rows that its text searches. What it has really searched is known afterwards: if that finds a row
 * which was left out, the call runs again with that row.
 *
 * 1. `statements/searches.ts` reads the searches from the statement's text. A table that SQLite's bytecode opens, and
 * that the text does not explain, is searched as a whole.
 *
 * 2. This file puts back those earlier rows of the branch that the searches find.
 *
 * 3. The statement runs. Its triggers and its writes add further searches (`rows/key-searches.ts`). If one of those
 * finds an earlier row that was left out, the call runs again with that row.
 *
 * 4. A search by a whole key locks that key. Any other becomes a slice of a table lock (`rows/slices.ts`).
 *
 * All earlier rows are put back for a function, after a failure, `ROLLBACK TO` or an outside commit, and while a
 * deferred foreign key is broken. Only then does a call cost more in a longer branch.
 */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { Refusal } from "../../../sql/refusal.ts";
import { quoteName } from "../../../sql/tokens.ts";
import { ChangeIndex } from "../rows/change-index.ts";
import { counted, writeImages } from "../rows/images.ts";
import { parentsOf, searchesOfStep } from "../rows/key-searches.ts";
import { type Changes, noChanges, type RowChange } from "../rows/redo.ts";
import { BARE_PREFIX, type FullRow, type Rows } from "../rows/rows.ts";
import { asCompared, type Search } from "../statements/conditions.ts";
import { failureOf } from "../statements/failure.ts";
import type { Analysis } from "../statements/analysis.ts";
import type { Table } from "../statements/schema.ts";
import type { Write } from "./capture.ts";
import type { WorkConnection } from "./connection.ts";

export class EarlierRows {
  readonly index: ChangeIndex;
  /** The rows that are back, each as the branch had left it. */
  readonly present = new Map<RowChange, FullRow | null>();
  /** Rows that a statement could have noticed, and that were not there. */
  readonly missed = new Set<RowChange>();
  private readonly work: WorkConnection;
  private readonly committed: Rows;
  private readonly changes: Changes;

  constructor(work: WorkConnection, committed: Rows, changes: Changes) {
    this.index = ChangeIndex.of(work.schema, changes);
    this.work = work;
    this.committed = committed;
    this.changes = changes;
  }

  get areAllPresent(): boolean {
    return this.present.size === this.changes.rows.length;
  }

  /** @throws Refusal where another program has changed the schema under the branch, or has taken one of its unique values */
  putBack(wanted: readonly RowChange[]): void {
    if (wanted.length === 0) return;
    const { bare, schema } = this.work;
    const rows = [...new Set(wanted)].filter((row) => !this.present.has(row));
    for (const row of rows) this.present.set(row, row.after);
    const computed = rows.filter((row) => this.tableOf(row).columns.length > (row.after?.length ?? Infinity));
    try {
      counted(bare, schema, () => writeImages(bare, schema, [{ ...noChanges, rows }]));
    } catch (error) {
      const { reason, detail } = failureOf(error);
      if (reason !== "CONSTRAINT") throw error;
      throw new Refusal(
        "CONFLICT",
        `Someone outside nemcon wrote to what the transaction has locked: ${detail.replaceAll(BARE_PREFIX, "")}. Begin again.`,
      );
    }
    for (const row of computed) this.present.set(row, bare.read(this.tableOf(row), row.key));
  }

  /** @throws Refusal */
  tableOf({ table: id }: RowChange): Table {
    const table = this.work.schema.tables.get(id);
    if (table?.refusal === null && table.signature === this.changes.signatures.get(id)) return table;
    throw new Refusal("RESOURCE_FAILED", `The table ${id} was migrated while the transaction was open. Begin again.`);
  }

  foundBy(searches: readonly Search[]): RowChange[] {
    if (this.areAllPresent) return [];
    const byTable = Map.groupBy(searches, ({ table }) => table);
    return [...byTable].flatMap(([table, own]) => this.index.in(table).foundBy(own));
  }

  /** What an INSERT usually needs: the row before its rowid, and the parents that its values name. This only saves a run. */
  likelyFor(table: Table, values: readonly SqlValue[]): RowChange[] {
    if (this.areAllPresent) return [];
    const comparable = (column: number): SqlValue[] =>
      values.map((value) => asCompared(value, table.columns[column]?.affinity ?? "blob"));
    const keys = table.foreignKeys.filter(({ parent }) => this.changes.signatures.has(parent));
    const parents = keys.flatMap((key) => parentsOf(this.work.schema, key, comparable));
    return [...this.numbering(table, []), ...this.foundBy(parents)];
  }

  /** Notes the rows that a statement has missed. @param searches those that were reported while it ran */
  check({ mayReplace, reached }: Analysis, searches: readonly Search[], writes: readonly Write[]): void {
    if (this.areAllPresent) return;
    const { schema } = this.work;
    const needed = [this.foundBy(searches)];
    for (const [table, own] of Map.groupBy(writes, (write) => write.table)) {
      const earlier = this.index.in(table);
      needed.push(own.flatMap(({ keys }) => keys).flatMap((key) => earlier.get(key) ?? []));
      needed.push(this.foundBy(own.flatMap((write) => searchesOfStep(schema, table, write))));
      if (own.some(({ before }) => before === null)) needed.push(this.numbering(table, own));
      // No trigger may have told of the rows that REPLACE has deleted, whose children were searched, or whose rowids are free.
      if (mayReplace && this.work.triggers.recursion === "off" && (table.referencedBy.length > 0 || own.length > 1))
        needed.push(this.changes.rows.filter((row) => reached.has(row.table)));
    }
    for (const row of needed.flat()) if (!this.present.has(row)) this.missed.add(row);
  }

  /** The rows on which the table's next rowid depends: the last one, or all of them once that one is gone. */
  private numbering(table: Table, writes: readonly Write[]): RowChange[] {
    const earlier = this.index.in(table);
    if (table.rowid === null || earlier.size === 0) return [];
    const sql = `SELECT max(${quoteName(table.rowid)}) FROM main.${quoteName(table.name)}`;
    const committed = this.committed.prepare(sql).get()?.[0];
    const inserted = earlier.highestInsert;
    const last = typeof committed === "bigint" && committed >= (inserted ?? committed) ? committed : inserted;
    const row = earlier.get([last]);
    const removes = writes.some(({ after, keys }) => keys[0]?.[0] === last && (after === null || keys.length > 1));
    const isThere = row === undefined || this.present.has(row);
    const isGone =
      row?.after === null || removes || (last !== null && isThere && this.work.rows.read(table, [last]) === null);
    if (isGone) return earlier.all;
    return row === undefined ? [] : [row];
  }
}
