/**
 * Makes sure that only one process has a journal open. SQLite's locks on the journal itself can't do that, since other
 * programs may read a participant's database. So the process keeps a transaction open on a tiny database beside the
 * journal: the operating system releases that lock when the process ends, however it ends.
 */

import { readFileSync, rmSync, writeFileSync } from "node:fs";

import Database from "better-sqlite3";

import { isBusy, isFull, messageOf, journalRefusedError } from "./errors.ts";

export interface FileLock {
  /** Takes the lock again after a close of its file has dropped it. @throws NemconError JOURNAL_LOCKED */
  renew(): void;
  release(): void;
}

/** Keeps a reference to each lock's connection. Without one it would be garbage-collected, and the lock released. */
const held = new Set<Database.Database>();

/** @throws NemconError JOURNAL_LOCKED, DIRECTORY_UNWRITABLE */
export function lockJournal(file: string): FileLock {
  const holderFile = `${file}-holder`;
  let database: Database.Database;
  try {
    database = new Database(`${file}-lock`, { timeout: 0 });
  } catch (cause) {
    throw unwritable(file, cause);
  }
  try {
    // Nothing is written to this database; only the exclusive lock is needed.
    database.exec("BEGIN EXCLUSIVE");
    nameHolder(holderFile);
  } catch (cause) {
    database.close();
    if (!isBusy(cause)) throw unwritable(file, cause);
    throw journalRefusedError(
      "JOURNAL_LOCKED",
      file,
      `another process has this journal open: ${holder(holderFile)}. ` +
        "Two processes could make contradictory decisions: stop the other process, or give this node a directory or database of its own.",
      cause,
    );
  }
  held.add(database);
  const named = holder(holderFile);
  return {
    renew: () => {
      try {
        database.exec("ROLLBACK; BEGIN EXCLUSIVE");
        if (holder(holderFile) === named) return;
      } catch (thrown) {
        if (!isBusy(thrown)) throw thrown;
      }
      throw journalRefusedError(
        "JOURNAL_LOCKED",
        file,
        "other code in this process has read the lock file, which drops its lock, and another process has opened the journal since. " +
          "This node stops, since two processes could make contradictory decisions (docs/use/sqlite.md#other-programs).",
      );
    },
    release: () => {
      held.delete(database);
      rmSync(holderFile, { force: true });
      database.close();
    },
  };
}

/** Writes the process id for people to read. On a full disk it is left out, and the lock still works. */
function nameHolder(file: string): void {
  try {
    writeFileSync(file, `${process.pid}\n`, { mode: 0o600 });
  } catch (thrown) {
    if (!isFull(thrown)) throw thrown;
  }
}

function holder(file: string): string {
  try {
    return `process ${readFileSync(file, "utf8").trim()}`;
  } catch {
    return "it has not written its process id yet";
  }
}

function unwritable(file: string, cause: unknown): Error {
  return journalRefusedError(
    "DIRECTORY_UNWRITABLE",
    file,
    `could not make the lock file beside it: ${messageOf(cause)}. Give this user the right to write in that directory, or name another one.`,
    cause,
  );
}
