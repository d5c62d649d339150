/** The rows that a branch has changed, for questions that each of its statements asks. */

import type { ChangedRow } from "../rows/footprint.ts";
import { rowKeyText, type RowKey } from "../rows/rows.ts";
import type { Table } from "../statements/schema.ts";
import type { ChangeIndex } from "../rows/change-index.ts";

type Change = Pick<ChangedRow, "key" | "after">;

export class ChangedKeys {
  private readonly keys = new Set<string>();
  hasDeleted: boolean;
  /** The highest integer that begins a key; null: none does. */
  highest: bigint | null;
  private readonly table: Table;
  private readonly earlier: ReturnType<ChangeIndex["in"]> | undefined;

  /** @param earlier the changes of the branch's earlier calls, if it has any */
  constructor(table: Table, earlier: ChangeIndex | null) {
    this.table = table;
    this.earlier = earlier?.in(table);
    this.hasDeleted = (this.earlier?.deletes ?? 0) > 0;
    this.highest = table.rowid === null ? null : (this.earlier?.highestInsert ?? null);
  }

  /** Whether the running call has changed a row. */
  get isInCall(): boolean {
    return this.keys.size > 0;
  }

  add({ key, after }: Change): void {
    const [first] = key;
    this.keys.add(rowKeyText(this.table, key));
    this.hasDeleted ||= after === null;
    if (typeof first === "bigint" && (this.highest === null || first > this.highest)) this.highest = first;
  }

  /** @param key null: any row */
  has(key: RowKey | null): boolean {
    if (key === null) return this.keys.size + (this.earlier?.size ?? 0) > 0;
    return this.keys.has(rowKeyText(this.table, key)) || this.earlier?.get(key) !== undefined;
  }
}
