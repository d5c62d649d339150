/**
 * How `nemcon operator migrate` announces itself to a participant. `FILE-migration` names the phase, and counts only while
 * the empty database `FILE-migration-lock` is locked, which ends with the command's process. So without a migration a
 * participant only looks for a missing file. The lock file stays: after a deletion two commands could lock two files.
 */

import fs from "node:fs";
import SqliteDatabase from "better-sqlite3";
import { codeOf } from "../statements/failure.ts";

/** `draining`: prepared branches end, and no new one votes. `running`: the participant writes nothing. */
export type MigrationPhase = "draining" | "running";

/** @param file the database, without symbolic links @returns null: no migration is under way */
export function migrationPhase(file: string): MigrationPhase | null {
  const marker = `${file}-migration`;
  if (!fs.existsSync(marker)) return null;
  try {
    if (!isLocked(`${marker}-lock`, () => removeMarker(marker))) return null;
    return fs.readFileSync(marker, "utf8") === "running" ? "running" : "draining";
  } catch {
    // A migration that can't be ruled out stops the votes.
    return "draining";
  }
}

/** Whether a connection holds a lock file exclusively. @param whileFree runs while nobody can take the lock */
export function isLocked(lockFile: string, whileFree?: () => void): boolean {
  if (!fs.existsSync(lockFile)) return false;
  const database = new SqliteDatabase(lockFile, { readonly: true, timeout: 0 });
  try {
    database.exec("BEGIN; PRAGMA schema_version");
    whileFree?.();
    return false;
  } catch (error) {
    if (isBusy(error)) return true;
    throw error;
  } finally {
    database.close();
  }
}

export function isBusy(error: unknown): boolean {
  return error instanceof SqliteDatabase.SqliteError && codeOf(error).startsWith("SQLITE_BUSY");
}

function removeMarker(marker: string): void {
  try {
    fs.unlinkSync(marker);
  } catch {
    // A marker without its lock has no effect.
  }
}

export class MigrationLock {
  private readonly file: string;
  private readonly marker: string;
  private readonly database: SqliteDatabase.Database;

  /** @param file the database, without symbolic links; it need not exist */
  constructor(file: string) {
    this.file = file;
    this.marker = `${file}-migration`;
    const lockFile = `${this.marker}-lock`;
    if (!fs.existsSync(lockFile)) this.write(lockFile, "");
    // SQLite would open the file read-only, and then take no exclusive lock.
    fs.accessSync(lockFile, fs.constants.W_OK);
    this.database = new SqliteDatabase(lockFile, { timeout: 0 });
  }

  get isHeld(): boolean {
    return this.database.inTransaction;
  }

  /** Begins the phase `draining`, unless this lock is held already. @returns false: another migration holds the lock */
  tryAcquire(): boolean {
    if (this.isHeld) return true;
    try {
      this.database.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
    } catch (error) {
      if (isBusy(error)) return false;
      throw error;
    }
    removeMarker(this.marker);
    this.announce("draining");
    return true;
  }

  announce(phase: MigrationPhase): void {
    this.write(this.marker, phase);
  }

  release(): void {
    if (this.isHeld) removeMarker(this.marker);
    this.database.close();
  }

  /** The participant may run as another user, so the file gets the database's rights, as SQLite's own files do. */
  private write(path: string, text: string): void {
    const like = fs.statSync(this.file, { throwIfNoEntry: false });
    const descriptor = fs.openSync(path, fs.constants.O_WRONLY | fs.constants.O_CREAT | fs.constants.O_NOFOLLOW);
    try {
      fs.ftruncateSync(descriptor);
      fs.writeSync(descriptor, text);
      if (like === undefined) return;
      fs.fchmodSync(descriptor, (like.mode & 0o666) | 0o644);
      if (process.geteuid?.() === 0) fs.fchownSync(descriptor, like.uid, like.gid);
    } finally {
      fs.closeSync(descriptor);
    }
  }
}
