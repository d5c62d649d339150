/**
 * A journal on its way from a node's directory to the store. It is never in both: the file is renamed before the store
 * has all of it.
 */

import { copyFileSync, existsSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import { NemconError } from "../errors/index.ts";
import {
  isEmpty,
  journalFile,
  lockJournal,
  movedFiles,
  openJournal,
  summaryOf,
  syncDirectory,
  type JournalIdentity,
} from "../journal/index.ts";

export class LocalJournal {
  private readonly file: string;
  private readonly lock: { release(): void };

  private constructor(file: string) {
    this.file = file;
    this.lock = lockJournal(file);
  }

  /** @returns null: the directory has no journal @throws NemconError as `openJournal` */
  static in(directory: string, identity: JournalIdentity): LocalJournal | null {
    const file = journalFile(directory);
    if (isEmpty(file)) return existsSync(movedFiles(file).moving) ? new LocalJournal(file) : null;
    // This proves it complete, and brings it into today's format.
    openJournal({ ...identity, file, own: true, walBytes: 0 }).journal.close();
    return new LocalJournal(file);
  }

  /**
   * Compares it with the journal that the store has.
   *
   * @returns moved: that is this one. replaces: nobody relies on that one
   * @throws NemconError CONFIG_INVALID if both were in use
   */
  compare(stored: string): "moved" | "replaces" {
    const { moving } = movedFiles(this.file);
    const theirs = summaryOf(stored);
    if (isEmpty(this.file) && summaryOf(moving).log === theirs.log) return "moved";
    if (theirs.isUnused) return "replaces";
    throw new NemconError(
      "CONFIG_INVALID",
      `${dirname(this.file)} has a journal, and the store has one of this node, too. If the directory is an old one, name another directory. If it is to replace the store's journal, first run nemcon operator move-out (docs/operate/replicas.md).`,
    );
  }

  /** From now on no node starts on it. */
  copyTo(cache: string): void {
    const { moving } = movedFiles(this.file);
    if (!isEmpty(this.file)) {
      const database = new Database(this.file);
      // This leaves no -wal file, or fails.
      database.pragma("journal_mode = DELETE");
      database.close();
      rename(this.file, moving);
    }
    for (const end of ["-wal", "-shm"]) rmSync(cache + end, { force: true });
    copyFileSync(moving, cache);
  }

  /** The store has all of it. */
  moved(): void {
    const { moving, moved } = movedFiles(this.file);
    rename(moving, moved);
    this.close();
  }

  close(): void {
    this.lock.release();
  }
}

export function rename(from: string, to: string): void {
  renameSync(from, to);
  syncDirectory(dirname(to));
}
