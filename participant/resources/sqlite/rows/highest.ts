/** The largest rowids that open branches insert, by table: automatic rowids of others go past them. */

import type { TransactionId } from "../../../../protocols/index.ts";
import type { Changes } from "./redo.ts";

interface Inserts {
  /** Each branch's own highest. */
  readonly rowids: Map<TransactionId, bigint>;
  /** The highest of all; null: to be looked for. */
  top: bigint | null;
}

export class HighestInserts {
  private readonly tables = new Map<string, Inserts>();

  /** A rowid counts until `release`, like its lock, even if the branch deletes the row again. */
  take(transaction: TransactionId, { rows }: Pick<Changes, "rows">): void {
    for (const { table, key, before } of rows) {
      const [rowid] = key;
      if (before !== null || key.length > 1 || typeof rowid !== "bigint") continue;
      const inserts = this.tables.get(table) ?? { rowids: new Map<TransactionId, bigint>(), top: rowid };
      this.tables.set(table, inserts);
      if (rowid >= (inserts.rowids.get(transaction) ?? rowid)) inserts.rowids.set(transaction, rowid);
      if (inserts.top !== null && rowid > inserts.top) inserts.top = rowid;
    }
  }

  release(transaction: TransactionId): void {
    for (const [table, inserts] of this.tables) {
      if (inserts.rowids.get(transaction) === inserts.top) inserts.top = null;
      inserts.rowids.delete(transaction);
      if (inserts.rowids.size === 0) this.tables.delete(table);
    }
  }

  /** The highest of branches other than the one given, if one is given; null where there is none. */
  besides(self: TransactionId | null, table: string): bigint | null {
    const inserts = this.tables.get(table);
    if (inserts === undefined) return null;
    inserts.top ??= highestOf(inserts.rowids, null);
    return self !== null && inserts.rowids.get(self) === inserts.top ? highestOf(inserts.rowids, self) : inserts.top;
  }
}

function highestOf(rowids: Inserts["rowids"], except: TransactionId | null): bigint | null {
  let highest: bigint | null = null;
  for (const [transaction, rowid] of rowids) if (transaction !== except && rowid >= (highest ?? rowid)) highest = rowid;
  return highest;
}
