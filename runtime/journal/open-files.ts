/** Checks that the files which a journal writes are still the ones that other programs, and its next start, would open. */

import { statSync, type Stats } from "node:fs";
import { dirname } from "node:path";

import type Database from "better-sqlite3";

import { journalRefusedError } from "./errors.ts";
import type { ProcessLocks } from "./process-locks.ts";

/** The coarsest step of file systems' timestamps, in milliseconds. Within it a second change may leave them as they are. */
const TIMESTAMP_STEP_MS = 2_000;

export class OpenFiles {
  private readonly database: Database.Database;
  private readonly locks: ProcessLocks | null;
  private readonly files: readonly { readonly path: string; readonly inode: number | undefined }[];
  private readonly directory: string;
  /** The directory as it was when all files were last found in it; undefined: it had changed just before. */
  private unchanged: Stats | undefined;

  /** @param locks null: only nemcon's code runs in this process */
  constructor(database: Database.Database, locks: ProcessLocks | null) {
    this.database = database;
    this.locks = locks;
    this.directory = dirname(database.name);
    const paths = ["", "-wal", "-shm"].map((ending) => database.name + ending);
    this.files = paths.map((path) => ({ path, inode: inodeOf(path) }));
  }

  /** Keeps a write from damaging what another connection in this process has written. @throws like `check` */
  beforeWrite(): void {
    if (this.locks !== null) this.check();
  }

  /**
   * To be called after a commit and before anybody hears of it, and at intervals.
   *
   * @throws NemconError DATABASE_UNUSABLE, JOURNAL_LOCKED; I/O errors
   */
  check(): void {
    // The locks come first: while they are held, no connection deletes the log.
    this.locks?.check();
    const gone = this.findGone();
    if (gone === undefined) return;
    const { name } = this.database;
    // A deleted log can be read for as long as it is open. It is stale if another connection could write beside it.
    if (this.locks === null && inodeOf(`${name}-wal`) === undefined) this.database.pragma("wal_checkpoint(PASSIVE)");
    throw journalRefusedError(
      "DATABASE_UNUSABLE",
      gone,
      "the file was deleted, moved or replaced while this node had it open. The node stops, since further commits would be lost. " +
        "Stop a node before you move its files, and do not open them with a second build of SQLite in its process (docs/use/sqlite.md#other-programs).",
    );
  }

  close(): void {
    this.locks?.close();
  }

  /**
   * Looks at the files only if their directory has changed. Once a file's timestamps were read, Linux 6.13 and later
   * update them at its next write, which makes the fsync slower.
   */
  private findGone(): string | undefined {
    const [before, now] = [this.unchanged, statSync(this.directory, { throwIfNoEntry: false })];
    if (now !== undefined && now.ino === before?.ino && now.ctimeMs === before.ctimeMs) return undefined;
    const isSettled = now !== undefined && Date.now() - now.ctimeMs > TIMESTAMP_STEP_MS;
    const gone = this.files.find(({ path, inode }) => inodeOf(path) !== inode);
    this.unchanged = isSettled && gone === undefined ? now : undefined;
    return gone?.path;
  }
}

function inodeOf(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.ino;
}
