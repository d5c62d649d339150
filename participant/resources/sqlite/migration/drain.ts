/** The command's side of a migration: finds the moment from which no branch is prepared (gate.ts has the argument). */

import { accessSync, constants } from "node:fs";
import SqliteDatabase from "better-sqlite3";
import type { TransactionId } from "../../../../protocols/index.ts";
import { isEmpty, PreparedInJournal } from "../../../../runtime/journal/index.ts";
import { quoteName } from "../../../sql/tokens.ts";
import { GUARDS } from "../outside/guard-triggers.ts";
import { GATED_KEY, MIGRATION_KEY } from "./gate.ts";
import { isBusy, isLocked, MigrationLock, migrationPhase } from "./lock.ts";

/** What keeps a migration from running. */
export type MigrationObstacle =
  | { readonly kind: "other-migration" | "other-writer" }
  /** The participant has not finished its start. */
  | { readonly kind: "ungated" }
  /** `unserved`: no participant runs that could end the branches. */
  | { readonly kind: "prepared" | "unserved"; readonly transactions: readonly TransactionId[] };

const BUSY_MS = 50;

export class MigrationDrain {
  private readonly file: string;
  private readonly lock: MigrationLock;
  private readonly journal = new PreparedInJournal();

  /** @param file the database, without symbolic links; it need not exist */
  constructor(file: string) {
    this.file = file;
    this.lock = new MigrationLock(file);
  }

  /** Stops the votes, while the participant can still write. @returns null: no branch was seen prepared */
  stopVotes(): MigrationObstacle | null {
    return unlessBusy(() => {
      // Reading a long journal takes seconds, during which votes need not stop. Later reads see only new rows.
      if (!this.lock.isHeld && migrationPhase(this.file) === null)
        this.inTransaction("deferred", (database) => this.journal.read(database));
      if (!this.lock.tryAcquire()) return { kind: "other-migration" };
      return this.inTransaction("deferred", (database) => this.obstacleIn(database));
    });
  }

  /** Called again and again. @returns null: nothing is prepared, and that stays so until `release` */
  advance(): MigrationObstacle | null {
    return unlessBusy(() => {
      const obstacle =
        this.stopVotes() ??
        this.inTransaction("immediate", (database) => this.obstacleIn(database) ?? this.handOver(database));
      if (obstacle === null && isEmpty(this.file)) this.lock.announce("running");
      return obstacle;
    });
  }

  release(): void {
    this.lock.release();
  }

  /** No connection stays open, since a tool may want the file exclusively. @returns null if there is no database yet */
  private inTransaction<Result>(
    mode: "deferred" | "immediate",
    run: (database: SqliteDatabase.Database) => Result,
  ): Result | null {
    if (isEmpty(this.file)) return null;
    // SQLite would open the file read-only, and then take no write lock.
    accessSync(this.file, constants.W_OK);
    const database = new SqliteDatabase(this.file, { timeout: BUSY_MS, readonly: mode === "deferred" });
    try {
      return database.transaction(run)[mode](database);
    } finally {
      database.close();
    }
  }

  private obstacleIn(database: SqliteDatabase.Database): MigrationObstacle | null {
    const transactions = this.journal.read(database);
    const isGated = hasGate(database);
    if (isGated && transactions.length === 0) return null;
    if (isLocked(`${this.file}-lock`)) return isGated ? { kind: "prepared", transactions } : { kind: "ungated" };
    return transactions.length === 0 ? null : { kind: "unserved", transactions };
  }

  /** The triggers guard nothing now, and could block the tool's DROP COLUMN. The next branches bring them back. */
  private handOver(database: SqliteDatabase.Database): null {
    this.lock.announce("running");
    if (hasGate(database))
      database.prepare("REPLACE INTO main.nemcon_meta VALUES (?, hex(randomblob(8)))").run(MIGRATION_KEY);
    const triggers = database.prepare<[], string>(`SELECT name FROM main.sqlite_schema WHERE ${GUARDS}`).pluck().all();
    for (const name of triggers) database.exec(`DROP TRIGGER main.${quoteName(name)}`);
    return null;
  }
}

function unlessBusy(look: () => MigrationObstacle | null): MigrationObstacle | null {
  try {
    return look();
  } catch (error) {
    if (isBusy(error)) return { kind: "other-writer" };
    throw error;
  }
}

function hasGate(database: SqliteDatabase.Database): boolean {
  if (database.prepare("SELECT 1 FROM main.sqlite_schema WHERE name = 'nemcon_meta'").get() === undefined) return false;
  const value = database.prepare<[string], string>("SELECT value FROM main.nemcon_meta WHERE key = ?").pluck();
  return value.get(GATED_KEY) === value.get("incarnation");
}
