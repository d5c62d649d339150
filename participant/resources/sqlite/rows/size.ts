/**
 * How large a branch may grow. Its rows are kept in memory, and a full heap would end the process with all its nodes. The
 * heap's own figures include garbage, so a branch's memory is estimated instead, a little above what was measured.
 */

import v8 from "node:v8";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { Refusal } from "../../../sql/refusal.ts";
import type { Table } from "../statements/schema.ts";
import type { RowChange } from "./redo.ts";

/** A branch's process does nothing else while it collects the rows. */
export const MOST_ROWS = 2_000_000;
const REMEDY = "Change them in several transactions, or with your own connection.";

const MIB = 1024 * 1024;
/** A branch may take this much memory, however small the heap is. */
const LEAST_BUDGET_BYTES = 32 * MIB;
/** For the young generation, and for the rest of the process. */
const RESERVED_BYTES = 160 * MIB;
const HEAP_SHARE = 0.9;

/** A row costs more for each unique index and foreign key of its table. A write's memory is freed when its call ends. */
const CHANGE_BYTES = { row: 650, key: 250 } as const;
const WRITE_BYTES = { row: 450, key: 150 } as const;
const VALUE_BYTES = 32;
/** A BLOB's content is outside the heap, and counts all the same: nothing else bounds it. */
const BLOB_BYTES = 200;
const SEARCH_BYTES = 700;
/** The pages of a smaller row take no more memory than its write, which is counted. */
export const LARGE_ROW_BYTES = WRITE_BYTES.row;

/** @throws Refusal */
export function checkRowCount(rows: number): void {
  if (rows > MOST_ROWS)
    throw new Refusal("LIMIT_EXCEEDED", `A branch on SQLite changes at most ${MOST_ROWS} rows. ${REMEDY}`);
}

/** The memory of a changed row with its locks, which lasts until the branch ends. */
export function bytesOfChange(table: Table, { before, after }: Pick<RowChange, "before" | "after">): number {
  let bytes = bytesOfRow(table, CHANGE_BYTES);
  for (const image of [before, after]) for (const value of image ?? []) bytes += bytesOfValue(value);
  return bytes;
}

function bytesOfRow({ unique, foreignKeys }: Table, { row, key }: Record<"row" | "key", number>): number {
  return row + key * (unique.length + foreignKeys.length);
}

function bytesOfValue(value: SqlValue): number {
  if (typeof value === "string") return VALUE_BYTES + Buffer.byteLength(value);
  return value instanceof Uint8Array ? BLOB_BYTES + value.length : VALUE_BYTES;
}

/** A branch's memory while one of its calls runs. Each method throws a Refusal if the heap would not hold it. */
export class BranchSize {
  private bytes: number;
  private budgetBytes = LEAST_BUDGET_BYTES;
  /** The large rows that the call has written, which SQLite keeps in its page cache. Their images count only later. */
  private largeRows: Map<string, number> | null = null;
  private largeRowBytes = 0;

  /** @param earlierBytes those of the changes that earlier calls have made */
  constructor(earlierBytes = 0) {
    this.bytes = earlierBytes;
  }

  addWrite(table: Table): void {
    this.add(bytesOfRow(table, WRITE_BYTES));
  }

  addSearches(count: number): void {
    this.add(count * SEARCH_BYTES);
  }

  /** @param row names the row, which counts once however often it is written */
  addLargeRow(row: string, bytes: number): void {
    this.largeRows ??= new Map();
    this.largeRowBytes += bytes - (this.largeRows.get(row) ?? 0);
    this.largeRows.set(row, bytes);
    this.check(this.largeRowBytes);
  }

  add(bytes: number): void {
    this.bytes += bytes;
    this.check(this.bytes);
  }

  private check(bytes: number): void {
    if (bytes <= this.budgetBytes) return;
    const heapBytes = v8.getHeapStatistics().heap_size_limit;
    this.budgetBytes = Math.max(LEAST_BUDGET_BYTES, HEAP_SHARE * (heapBytes - RESERVED_BYTES));
    if (bytes > this.budgetBytes)
      throw new Refusal(
        "LIMIT_EXCEEDED",
        `The branch's rows would not fit into the participant's heap of ${Math.round(heapBytes / MIB)} MiB, which Node's option --max-old-space-size sets. ${REMEDY}`,
      );
  }
}
