/** The rows that one call has written, and what follows from them: the branch's changes, locks and broken keys. */

import { assert } from "../../../../protocols/index.ts";
import { type ChangedRow, effectOf } from "../rows/footprint.ts";
import { checkForeignKeys, type TouchedRow } from "../rows/foreign-keys.ts";
import { isSameImage } from "../rows/images.ts";
import { searchesOfStep } from "../rows/key-searches.ts";
import type { Lock } from "../rows/locks.ts";
import type { Changes, RowChange } from "../rows/redo.ts";
import { type FullRow, type RowKey, rowKeyText, type Rows } from "../rows/rows.ts";
import { locksOfSearch } from "../rows/search-locks.ts";
import { type BranchSize, bytesOfChange, checkRowCount } from "../rows/size.ts";
import type { Search } from "../statements/conditions.ts";
import type { Table } from "../statements/schema.ts";
import type { Write } from "./capture.ts";
import type { WorkConnection } from "./connection.ts";
import type { EarlierRows } from "./earlier-rows.ts";

export interface CallEffect extends Omit<Changes, "highValues"> {
  /** The changes that this call has made or renewed. */
  readonly fresh: readonly RowChange[];
  readonly brokenKey: string | null;
}

interface Touched {
  readonly table: Table;
  readonly key: RowKey;
  readonly steps: Write[];
  /** The committed row, and the row after the call. `readRows` sets them. */
  before: FullRow | null;
  after: FullRow | null;
}

export class TouchedRows {
  private readonly work: WorkConnection;
  private readonly committed: Rows;
  private readonly earlier: EarlierRows;
  private readonly size: BranchSize;
  private readonly touched = new Map<string, Touched>();
  /** Whether REPLACE may have deleted rows without a trigger. */
  private hasReplaced = false;

  constructor(work: WorkConnection, committed: Rows, earlier: EarlierRows, size: BranchSize) {
    this.size = size;
    this.work = work;
    this.committed = committed;
    this.earlier = earlier;
  }

  /** Takes what was captured of the last statement. */
  collect(hasReplaced: boolean): void {
    const { capture } = this.work;
    for (const write of capture.writes) for (const key of write.keys) this.touch(write.table, key).steps.push(write);
    for (const { table, key } of capture.replaced(this.committed)) {
      const own = this.earlier.index.in(table).get(key);
      if (own === undefined) this.touch(table, key);
    }
    this.hasReplaced ||= hasReplaced;
  }

  private touch(table: Table, key: RowKey): Touched {
    const id = `${table.id}\0${rowKeyText(table, key)}`;
    const row = { table, key, steps: this.touched.get(id)?.steps ?? [], before: null, after: null };
    this.touched.set(id, row);
    return row;
  }

  /**
   * @param locks gets the locks of the changes
   * @param fits false: the keys of the earlier rows have to be checked too, and all of those are present
   */
  effectOn(changes: Changes, locks: Lock[], fits: boolean): CallEffect {
    const { rows, schema } = this.work;
    const { index, present } = this.earlier;
    if (!fits || this.hasReplaced) for (const row of present.keys()) this.touch(this.earlier.tableOf(row), row.key);
    const changed: ChangedRow[] = [];
    const checked: TouchedRow[] = [];
    const gone = new Set<RowChange>();
    this.readRows();
    for (const touched of this.touched.values()) {
      const { table, key, before, after } = touched;
      const own = index.in(table).get(key);
      const row = { table, key, before, after };
      const stride = own === undefined ? row : { ...row, before: present.get(own) ?? null };
      assert(this.hasMet(touched, stride), "a statement meets the committed row, or its own branch's");
      checked.push(fits ? stride : row);
      for (const search of this.passingSearches(touched, stride)) locks.push(...locksOfSearch(this.committed, search));
      if (own !== undefined && isSameImage(stride.before, row.after)) continue;
      if (own !== undefined) gone.add(own);
      // The earlier change of the row is counted already.
      this.size.add(bytesOfChange(table, row) - (own === undefined ? 0 : bytesOfChange(table, own)));
      const isReplaced = table.indexing !== null && (own?.isReplaced === true || touched.steps.some(isArrival));
      changed.push(isReplaced ? { ...row, isReplaced } : row);
    }
    const foreign = checkForeignKeys(rows, schema, checked);
    for (const lock of foreign.locks) locks.push(lock);
    const { rows: fresh, signatures } = effectOf(changed, locks);
    const all = index.replace(gone, fresh);
    checkRowCount(all.length);
    const isLeft = ([id]: [string, string]): boolean =>
      fresh.length === changed.length || all.some(({ table }) => table === id);
    const merged =
      changed.length === 0 ? changes.signatures : new Map([...changes.signatures, ...signatures].filter(isLeft));
    return { rows: all, signatures: merged, fresh, brokenKey: foreign.violation };
  }

  private readRows(): void {
    for (const [table, rows] of Map.groupBy(this.touched.values(), (row) => row.table)) {
      const keys = rows.map(({ key }) => key);
      const [before, after] = [this.committed.readAll(table, keys), this.work.rows.readAll(table, keys)];
      for (const [at, row] of rows.entries()) [row.before, row.after] = [before[at] ?? null, after[at] ?? null];
    }
  }

  /** Triggers and cascades report their writes in any order, so any of the row's writes may be the first. */
  private hasMet({ table, steps }: Touched, { before }: TouchedRow): boolean {
    if (steps.length === 0) return true;
    if (before === null) return steps.some(isArrival);
    const fingerprint = this.work.capture.fingerprintOf(table, before);
    return steps.some((step) => Object.is(step.met, fingerprint) || (this.hasReplaced && isArrival(step)));
  }

  /** The locks of a change cover its first and last keys. Keys that the row had in between were searched too. */
  private passingSearches({ table, steps }: Touched, { before, after }: TouchedRow): Search[] {
    const isReplaced = this.hasReplaced && before !== null && steps.some(isArrival);
    const isLost = this.hasReplaced && after === null && steps.length > 0;
    if (steps.length < 2 && !isReplaced && !isLost) return [];
    const all = isReplaced ? [{ before, after: null }, ...steps] : steps;
    const searches = all.map((step) => searchesOfStep(this.work.schema, table, step)).filter((each) => each.length > 0);
    return searches.length > 1 || isLost || after === null ? searches.flat() : [];
  }
}

/** Whether the write has given a key to a row that did not have it. */
function isArrival({ before, keys }: Write): boolean {
  return before === null || keys.length > 1;
}
