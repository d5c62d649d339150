/** What all operations on nemcon's own tables share: rows that are read and written under locks, and their results. */

import type { AbortReason } from "../../protocols/index.ts";
import type { OperationResult, SqlValue } from "../../runtime/base/values/index.ts";
import { keyText, type BranchView, type KeyOf, type OwnTableName, type TableChange, type ValuesOf } from "./tables.ts";

/** A lock on a row, which may not exist yet. Many branches may share a row that they only read. */
export interface RowLock {
  readonly table: OwnTableName;
  readonly key: string;
  readonly mode: "share" | "own";
}

export interface RefusedOperation {
  readonly reason: AbortReason;
  readonly detail: string;
}

/** Changes are added to the view, and locks are collected. */
export class LockedRows {
  readonly view: BranchView;
  readonly locks: RowLock[] = [];

  constructor(view: BranchView) {
    this.view = view;
  }

  read<T extends OwnTableName>(table: T, key: KeyOf<T>, mode: RowLock["mode"]): ValuesOf<T> | null {
    this.locks.push({ table, key: keyText(key), mode });
    return this.view.get(table, key);
  }

  /** @param values null: the row goes away */
  put<T extends OwnTableName>(table: T, key: KeyOf<T>, values: ValuesOf<T> | null): void {
    this.locks.push({ table, key: keyText(key), mode: "own" });
    // The compiler does not relate the three types of one table to each other here.
    this.view.changes.push({ table, key, values } as unknown as TableChange);
  }
}

export const DONE: OperationResult = { rowsAffected: 1, columns: [], rows: [] };

export function rowOf(values: Readonly<Record<string, SqlValue>>): OperationResult {
  return { rowsAffected: 1, columns: Object.keys(values), rows: [Object.values(values)] };
}
