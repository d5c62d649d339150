/** The tables in the journal's SQLite file of a participant with an external database. */

import type Database from "better-sqlite3";
import type { TransactionId } from "../../../protocols/index.ts";
import { Durability } from "../../../runtime/engine/index.ts";
import type { SqliteJournal } from "../../../runtime/journal/index.ts";
import { RECEIPT_ROWS, receiptsBefore, UNKNOWN_POSITION, type TableChange } from "../../tables/index.ts";
import { SqliteTables, type EndedBranch } from "../../tables/sqlite/tables.ts";
import type { EarlierReceipt } from "./lost-receipts.ts";

const TABLES = `
CREATE TABLE IF NOT EXISTS nemcon_external (id INTEGER PRIMARY KEY CHECK (id = 1), generation INTEGER NOT NULL) STRICT;
INSERT OR IGNORE INTO nemcon_external VALUES (1, 0);
CREATE TABLE IF NOT EXISTS nemcon_applied (id TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;`;

/** After so many new rows in nemcon_applied, the rows of branches that have ended are deleted. */
const MOST_APPLIED = 1_000;

/** Has the journal's row at which the last accepted copy of the database was refused. */
const ACCEPTED = { at: "nemcon-database", lock: "accepted" };

export class JournalTables {
  /** Whether a receipt was stored since the generation has last risen. */
  hasNewReceipts = false;
  /** Keys, messages, consumers and locks. */
  readonly own: SqliteTables;
  private readonly journal: SqliteJournal;
  private readonly insertApplied: Database.Statement<[TransactionId]>;
  private readonly durability: Durability;
  private appliedCount = MOST_APPLIED;

  /** @param service the name by which clients know this participant */
  constructor(journal: SqliteJournal, nowMs: () => number, service: string) {
    this.journal = journal;
    this.durability = new Durability(journal.later);
    this.own = new SqliteTables(journal.database, nowMs, service);
    this.own.create();
    createExternalTables(journal.database);
    this.insertApplied = journal.database.prepare("INSERT INTO nemcon_applied VALUES (?)");
  }

  /** As `SqliteTables.apply`. @param open the branches that a restart may ask for */
  apply(ended: readonly EndedBranch[], open: () => readonly TransactionId[]): TableChange[] {
    const changed = this.own.apply(ended);
    this.hasNewReceipts ||= receiptsBefore(changed).length > 0;
    const commits = ended.filter(({ changes }) => changes.length > 0);
    if (this.appliedCount >= MOST_APPLIED) {
      const sql = "DELETE FROM nemcon_applied WHERE id NOT IN (SELECT value FROM json_each(?))";
      this.journal.database.prepare(sql).run(JSON.stringify(open()));
      this.appliedCount = 0;
    }
    for (const { transaction } of commits) this.insertApplied.run(transaction);
    this.appliedCount += commits.length;
    return changed;
  }

  /** Whether the changes of an open branch were applied already. */
  isApplied(transaction: TransactionId): boolean {
    return isAppliedIn(this.journal.database, transaction);
  }

  /** A number that rises here and in the database, so that an older copy of either is noticed (continuity.ts). */
  get generation(): number {
    return generationIn(this.journal.database);
  }

  /** The journal's last durable row. */
  get sequence(): number {
    return this.journal.durableSequence;
  }

  get lastAccepted(): number {
    return this.own.get("fences", ACCEPTED)?.token ?? 0;
  }

  /**
   * Resolves when it is durable.
   *
   * @param copiedAt the journal's row up to which the copy has all commits
   * @param receipts null: all become unknown
   */
  async acceptCopy(refusedAt: number, copiedAt: number, receipts: readonly EarlierReceipt[] | null): Promise<void> {
    const { database } = this.journal;
    const put = database.prepare("INSERT OR REPLACE INTO nemcon_fences (at, lock, token) VALUES (?, ?, ?)");
    const forget = `UPDATE nemcon_fences SET token = ${UNKNOWN_POSITION}
      WHERE (at, lock) IN (SELECT at, lock FROM ${RECEIPT_ROWS} WHERE home = '' AND field = 'position')`;
    // The votes since an earlier acceptance have followed that copy, and this one may have what they have repeated.
    const isOfOtherPast = copiedAt < this.lastAccepted;
    this.journal.transact(() => {
      for (const { row, back, position } of receipts ?? [])
        for (const { at, lock } of [row, back]) put.run(at, lock, position);
      if (receipts === null) database.exec(forget);
      else if (isOfOtherPast)
        database.exec(`${forget} AND at NOT IN (SELECT at FROM ${RECEIPT_ROWS} WHERE field = 'inbox')`);
      put.run(ACCEPTED.at, ACCEPTED.lock, refusedAt);
      return { entries: [], force: true };
    });
    await this.durability.reached();
  }

  /** Resolves when it is durable. */
  async saveGeneration(generation: number): Promise<void> {
    // The last space of a full disk is for transactions. The same number is saved at the next call.
    if (this.journal.shortage !== null) return;
    this.journal.transact(() => {
      this.journal.database.prepare("UPDATE nemcon_external SET generation = ?").run(generation);
      return { entries: [], force: false };
    });
    await this.durability.reached();
  }
}

export function createExternalTables(database: Database.Database): void {
  database.exec(TABLES);
}

export function isAppliedIn(database: Database.Database, transaction: TransactionId): boolean {
  return database.prepare("SELECT 1 FROM nemcon_applied WHERE id = ?").get(transaction) !== undefined;
}

export function generationIn(database: Database.Database): number {
  return Number(database.prepare("SELECT generation FROM nemcon_external").pluck().get());
}

/** Whether an SQLite file is the journal of a participant with an external database. */
export function isExternalJournal(database: Database.Database): boolean {
  return database.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'nemcon_external'").get() !== undefined;
}
