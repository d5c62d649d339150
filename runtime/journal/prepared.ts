/** Follows which branches a participant's journal has as prepared, from outside its process. */

import type Database from "better-sqlite3";

import type { TransactionId } from "../../protocols/index.ts";
import type { Entry } from "../engine/index.ts";
import { findJournal } from "./stored.ts";
import { checkRow, endOf, rowsOf, type LastRow } from "./verify.ts";

export class PreparedInJournal {
  private readonly prepared = new Set<TransactionId>();
  private end: LastRow | null = null;

  /**
   * Reads the rows that are new since the last call.
   *
   * @param database a connection with an open transaction
   * @returns the branches whose changes may still be applied
   * @throws NemconError JOURNAL_DAMAGED, JOURNAL_FORMAT
   */
  read(database: Database.Database): readonly TransactionId[] {
    const stored = findJournal(database, database.name);
    if (stored === null) return [];
    const { anchor, incarnation } = stored.meta;
    // Rows that were dropped unread may have closed branches. The remaining rows hold every open branch.
    if (this.end === null || this.end.sequence < anchor.sequence - 1) {
      this.prepared.clear();
      this.end = { sequence: anchor.sequence - 1, chain: anchor.chain };
    }
    for (const row of rowsOf(database, this.end.sequence)) {
      const trouble = checkRow(database.name, this.end, row, incarnation);
      if (trouble !== null) throw trouble;
      for (const entry of stored.entriesOf(row.body)) this.note(entry);
      this.end = endOf(row);
    }
    return [...this.prepared];
  }

  private note(entry: Entry): void {
    if (entry.kind === "closed" || entry.kind === "dropped") this.prepared.delete(entry.transaction);
    if (entry.kind !== "record") return;
    const { transaction, record } = entry;
    if ("redo" in record && record.redo !== null) this.prepared.add(transaction);
    if (record.kind === "decided" || record.kind === "heuristic" || record.kind === "damaged")
      this.prepared.delete(transaction);
  }
}
