/** The connection on which branches are tried out: it writes, and never commits. */

import SqliteDatabase from "better-sqlite3";
import type Database from "better-sqlite3";
import { assert } from "../../../../protocols/index.ts";
import { WriteLock } from "../../../../runtime/databases/write-turns/index.ts";
import { Rows } from "../rows/rows.ts";
import { Analyst, type AnalystOptions } from "../statements/analysis.ts";
import { firesInBranches, type Schema, schemaVersion } from "../statements/schema.ts";
import { addBareTables } from "./bare-tables.ts";
import { Capture } from "./capture.ts";
import { temporaryStore } from "./temporary-store.ts";
import { UserTriggers } from "./user-triggers.ts";
import { hideTriggers } from "./hidden-triggers.ts";

export interface WorkOptions extends AnalystOptions {
  readonly file: string;
  /** How long to wait for a writer outside nemcon. */
  readonly busyMs: number;
  /** Runs the statements of a call, whose time nothing bounds. */
  readonly watch?: (<Result>(statement: string, run: () => Result) => Result) | undefined;
}

const LAST_ROWID = 2n ** 63n - 1n;

/** Lasts as long as the application's schema: the triggers that capture name its columns. */
export class WorkConnection {
  readonly db: Database.Database;
  readonly schema: Schema;
  readonly options: WorkOptions;
  /** Sees what the branch did. */
  readonly rows: Rows;
  /** Writes without triggers and foreign keys. */
  readonly bare: Rows;
  readonly capture: Capture;
  readonly triggers: UserTriggers;
  readonly analyst: Analyst;
  readonly lock: WriteLock;
  /** The schema version under which it can be used; null: none before `renew`. */
  version: number | null = null;
  /** Gives the largest rowid that other branches than the running one insert into a table. */
  highestInsert: (table: string) => bigint | null = () => null;
  /** Whether a call runs, whose writes `undoing` will take back. */
  isInCall = false;
  /** Those of the analyst, which only compile, and `db`. */
  private readonly connections: Database.Database[] = [];
  private readonly withGuards: Set<Database.Database>;

  constructor(options: WorkOptions, schema: Schema) {
    this.options = options;
    this.schema = schema;
    try {
      this.db = this.connect(options.foreignKeys === "off" ? "off" : "on");
      // Spilled pages would reach the write-ahead log of a transaction that is always rolled back.
      this.db.exec("PRAGMA cache_spill = OFF; PRAGMA wal_autocheckpoint = 0");
      this.db.pragma(`temp_store = ${temporaryStore()}`);
      // An insert here sets what last_insert_rowid() and changes() say.
      this.db.exec("CREATE TEMP TABLE nemcon_last(id INTEGER PRIMARY KEY)");
      this.db.function("nemcon_rowid", { safeIntegers: true }, (table: string, largest: bigint | null) =>
        this.rowidAfter(table, largest),
      );
      this.rows = new Rows(this.db);
      this.bare = new Rows(this.db, true);
      this.triggers = new UserTriggers(this.db, schema);
      this.capture = new Capture(this.db, schema);
      const plain = this.connect("off");
      const enforcing = this.connect("on");
      this.withGuards = new Set([plain, enforcing]);
      this.analyst = new Analyst(plain, enforcing, schema, options);
      this.lock = new WriteLock(this.db);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Whether SQLite's own choice of a rowid could meet another branch's. */
  choosesRowids(table: string): boolean {
    return this.highestInsert(table) !== null;
  }

  /** @returns null: SQLite's own choice will do */
  private rowidAfter(table: string, largest: bigint | null): bigint | null {
    const own = largest ?? 0n;
    const taken = this.highestInsert(table) ?? own;
    return taken > own && taken < LAST_ROWID ? taken + 1n : null;
  }

  private connect(foreignKeys: "on" | "off"): Database.Database {
    const db = new SqliteDatabase(this.options.file, { timeout: this.options.busyMs });
    this.connections.push(db);
    return db.exec(`PRAGMA foreign_keys = ${foreignKeys}; PRAGMA recursive_triggers = ON`);
  }

  /**
   * Reads the schema without guards, which would refuse what a branch holds itself, and without index triggers.
   *
   * @param version the file's schema version. If that has changed again, the connection stays unusable
   * @throws SQLite's error where another program keeps the file locked
   */
  renew(version: number): void {
    const isHidden = (name: string): boolean => !firesInBranches(this.schema, name);
    const rewrite = (): void => {
      if (schemaVersion(this.db) !== version) return;
      this.triggers.rewrite();
      addBareTables(this.db, this.schema);
    };
    // The analyst's connections run nothing, so they keep the schema that they have read once.
    for (const db of this.withGuards) {
      hideTriggers(db, isHidden);
      this.withGuards.delete(db);
    }
    this.version = hideTriggers(this.db, isHidden, rewrite) === version ? version : null;
  }

  rollback(): void {
    this.bare.prepare("ROLLBACK").run();
  }

  /** Runs one branch's call, and takes its writes back. */
  undoing<Result>(run: () => Result): Result {
    assert(!this.isInCall, "the work connection has the rows of one call at a time");
    this.bare.prepare("SAVEPOINT nemcon_branch").run();
    this.isInCall = true;
    try {
      return run();
    } finally {
      this.isInCall = false;
      this.capture.begin(false, false);
      if (this.db.inTransaction) {
        this.bare.prepare("ROLLBACK TO nemcon_branch").run();
        this.bare.prepare("RELEASE nemcon_branch").run();
      }
    }
  }

  /** What last_insert_rowid() says is the connection's in SQLite; here it is the branch's. */
  lastInsertRowid(): bigint {
    return this.bare.prepare("SELECT last_insert_rowid()").get()?.[0] as bigint;
  }

  setLastInsertRowid(rowid: bigint): void {
    if (this.lastInsertRowid() !== rowid) this.bare.prepare("REPLACE INTO temp.nemcon_last VALUES (?)").run(rowid);
  }

  /** Makes changes() say this, by a statement that changes so many rows. */
  setChanges(count: number): void {
    const repeat = "WITH RECURSIVE n AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT ?)";
    this.bare.prepare(`${repeat} REPLACE INTO temp.nemcon_last SELECT last_insert_rowid() FROM n`).run(count);
  }

  close(): void {
    for (const db of this.connections) db.close();
  }
}
