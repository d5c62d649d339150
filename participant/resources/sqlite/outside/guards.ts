/**
 * Refuses writes from outside to what prepared branches hold: keeps the triggers of guard-triggers.ts, and the table that
 * they compare with, as they must be. The table is written in the journal's own transactions, so that after a crash it
 * says what the journal says.
 */

import type Database from "better-sqlite3";
import type { TransactionId } from "../../../../protocols/index.ts";
import type { SqliteBranch } from "../rows/branch.ts";
import { countingSql, guardsAllParents, hasHeld, installGuards, withFile } from "./guard-triggers.ts";
import { HeldKeys, neededParentsOf } from "../rows/held.ts";
import { hasFileTurn, subjectOf, type Lock, type LockTable } from "../rows/locks.ts";
import { outsideCounter } from "../queries/snapshot.ts";
import { readSchema, type Schema, schemaVersion } from "../statements/schema.ts";

export interface GuardOptions {
  readonly file: string;
  readonly hasForeignKeys: boolean;
  /** The locks of each open branch. */
  readonly locks: () => readonly (readonly Lock[])[];
  /** Creates the tables that parts need, and returns their triggers. Absent: the file takes no parts. */
  readonly installParts?: ((db: Database.Database, schema: Schema) => ReadonlyMap<string, string>) | undefined;
}

export class Guards {
  readonly held: HeldKeys;
  /** The file's count of outside commits after the last `install`, whose own commit is among them. */
  installedAt: number | null = null;
  private readonly options: GuardOptions;
  private readonly journal: Database.Database;
  /** The schema as the application last left it, and its version with the triggers for `tables`; null: not looked at yet. */
  private installed: { readonly schema: Schema; readonly version: number; readonly tables: Set<string> } | null = null;
  /** Tables that statements have reached since, each with the file's count of outside commits at that time. */
  private readonly missing = new Map<string, number>();
  private readonly outside: () => number;

  constructor(options: GuardOptions, journal: Database.Database) {
    this.held = new HeldKeys(journal);
    this.outside = outsideCounter(journal);
    this.options = options;
    this.journal = journal;
  }

  /** Whether no other program has changed the schema since the triggers were installed. */
  areCurrent(): boolean {
    return schemaVersion(this.journal) === this.installed?.version;
  }

  /** The same object for as long as only nemcon's triggers change. @returns null: another program has made that version */
  schemaAt(version: number): Schema | null {
    return version === this.installed?.version ? this.installed.schema : null;
  }

  /** Whether all tables that statements have reached have their triggers. */
  get areComplete(): boolean {
    return this.missing.size === 0;
  }

  /** Whether the table's count has all outside writes since a branch first reached it, if the triggers are current. */
  counts(table: string): boolean {
    return this.installed?.tables.has(table) === true || this.missing.get(table) === this.outside();
  }

  /** The next `install` gives these tables their triggers. */
  require(tables: ReadonlySet<string>): void {
    for (const table of tables)
      if (this.installed?.tables.has(table) !== true && !this.missing.has(table))
        this.missing.set(table, this.outside());
  }

  /** Before a part's vote. With guards of rows, the tables of its parents stay open to other writers. */
  requireParents({ changes }: SqliteBranch, schema: Schema): void {
    const parents = [...neededParentsOf(changes, schema)].flatMap((id) => schema.tables.get(id) ?? []);
    const others = parents.filter((table) => !changes.signatures.has(table.id) && guardsAllParents(schema, table));
    this.require(new Set(others.map(({ id }) => id)));
  }

  /** The next `install` begins anew, as after a change of the schema. */
  invalidate(): void {
    this.installed = null;
  }

  /** Outside any transaction of this process. @throws SQLite's error where another program keeps the file locked */
  install(busyMs?: number): void {
    if (this.areComplete && this.areCurrent()) return;
    const { file, hasForeignKeys, locks, installParts } = this.options;
    this.installed = withFile(file, busyMs ?? busyMsOf(this.journal), (db) => {
      // A function shows its tables only by running, so it has read them already. Any commit since may have written to them.
      for (const table of this.missing.keys()) if (!this.counts(table)) db.exec(countingSql(table));
      const known = this.schemaAt(schemaVersion(db));
      const schema = known ?? readSchema(db, hasForeignKeys);
      const ofRows = known === null ? locks().filter((own) => !this.holdsTables(own)) : [];
      const needed = [...this.missing.keys(), ...tablesBehind(ofRows.flat(), schema)];
      const tables = installGuards(db, schema, needed, installParts?.(db, schema));
      return { schema, tables, version: schemaVersion(db) };
    });
    this.missing.clear();
    this.installedAt = this.outside();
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
    branch.held = this.holdsTables(locks)
      ? this.held.takeTables(
          branch.changes,
          schema,
          (table) =>
            this.installed?.schema.version === schema.version &&
            this.installed.tables.has(table.id) &&
            guardsAllParents(schema, table),
        )
      : this.held.take(branch.changes, schema, branch.mayRenumber);
    if (branch.held === null && locks.some((lock) => subjectOf(lock) !== null)) branch.held = this.held.takeReads();
  }

  /** A part that is still prepared after a start without parts gets guards of rows, like any other branch. */
  private holdsTables(locks: readonly Lock[]): boolean {
    return this.options.installParts !== undefined && hasFileTurn(locks);
  }

  release(branch: SqliteBranch | undefined): void {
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

/** The tables whose writers could get in the way of these locks, also by foreign keys that are newer than the locks. */
function tablesBehind(locks: Iterable<Lock>, schema: Schema): Set<string> {
  const tables = new Set<string>();
  for (const lock of locks) {
    const table = schema.tables.get(subjectOf(lock)?.table ?? "");
    if (table === undefined) continue;
    tables.add(table.id);
    if (lock.mode !== "change") continue;
    for (const { parent } of table.foreignKeys) tables.add(parent);
    for (const { child } of table.referencedBy) tables.add(child);
  }
  return tables;
}

/** How long the journal's connection waits for another writer: nothing of a turn can go on before that one ends. */
export function busyMsOf(journal: Database.Database): number {
  return Number(journal.pragma("busy_timeout", { simple: true }));
}
