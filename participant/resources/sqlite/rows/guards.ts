/**
 * Refuses writes from outside to what prepared branches hold: keeps the triggers of guard-triggers.ts, and the table that
 * they compare with, as they must be. The table is written in the journal's own transactions, so that after a crash it
 * says what the journal says.
 */

import type Database from "better-sqlite3";
import type { TransactionId } from "../../../../protocols/index.ts";
import type { SqliteBranch } from "./branch.ts";
import { hasHeld, installGuards } from "./guard-triggers.ts";
import { HeldKeys, valuesHeld } from "./held.ts";
import { subjectOf, type Lock, type LockTable } from "./locks.ts";
import { unpackRedo } from "./redo.ts";
import type { UpdateBranch } from "./updates.ts";
import { type Schema, schemaVersion } from "../statements/schema.ts";

export class Guards {
  readonly held: HeldKeys;
  private readonly file: string;
  private readonly journal: Database.Database;
  /** The schema version that the triggers are for; null: not looked at yet. */
  private version: number | null = null;

  constructor(file: string, journal: Database.Database) {
    this.held = new HeldKeys(journal);
    this.file = file;
    this.journal = journal;
  }

  /** Whether the triggers are those that the file's tables need. */
  areCurrent(): boolean {
    return schemaVersion(this.journal) === this.version;
  }

  /** Outside any transaction of this process. @throws SQLite's error where another program keeps the file locked */
  install(busyMs?: number): void {
    if (this.areCurrent()) return;
    this.version = installGuards(this.file, busyMs ?? busyMsOf(this.journal));
    // Whoever changed the schema may have emptied the table, or taken it away.
    this.held.isUnknown = true;
  }

  /** Inside each transaction of the journal, last thing. */
  write(): void {
    // A flush comes without a look at the schema. Writers that take turns wait for the releases in it.
    if (this.areCurrent() || hasHeld(this.journal)) this.held.write();
  }

  /** Refuses writes to what the branch changes from the next `write` on, until `release`. */
  hold(branch: SqliteBranch, schema: Schema, locks: readonly Lock[]): void {
    this.release(branch);
    branch.held = this.held.take(branch.changes, schema);
    if (branch.held === null && locks.some((lock) => subjectOf(lock) !== null)) branch.held = this.held.takeReads();
  }

  holdUpdate(branch: UpdateBranch, schema: Schema): void {
    this.release(branch);
    const { table, key, redo } = branch;
    const isRowAll = valuesHeld(table).length === 0;
    branch.held = isRowAll ? this.held.takeRow(table, key) : this.held.take(unpackRedo(redo), schema);
  }

  release(branch: Pick<SqliteBranch, "held"> | undefined): void {
    if (branch === undefined || branch.held === null) return;
    this.held.release(branch.held);
    branch.held = null;
  }

  /** After a start, and after `install`: the file may be a copy, or have been served without guards. */
  restore(branches: Iterable<readonly [TransactionId, SqliteBranch]>, locks: LockTable, schemaNow: () => Schema): void {
    const schema = schemaNow();
    for (const [transaction, branch] of branches)
      if (branch.phase === "prepared" && branch.outsideWrite === null) this.hold(branch, schema, locks.of(transaction));
    this.journal.transaction(() => this.write()).immediate();
  }
}

/** How long the journal's connection waits for another writer: nothing of a turn can go on before that one ends. */
export function busyMsOf(journal: Database.Database): number {
  return Number(journal.pragma("busy_timeout", { simple: true }));
}
