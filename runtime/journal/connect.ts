/** Opens a SQLite database with the settings that a journal needs. */

import Database from "better-sqlite3";
import { troubleWithNode } from "../base/errors/index.ts";
import { isBusy, messageOf, journalRefusedError } from "./errors.ts";

// Every module that opens a database imports this file first, so that an unsuitable Node.js is reported here.
const trouble = troubleWithNode(process.version);
if (trouble !== null) throw new Error(trouble);

/** How often BEGIN is tried while another process writes; each try waits for SQLite's busy timeout. */
export const BUSY_TRIES = 4;

export interface DatabaseOptions {
  /** How long another process may hold the write lock, in milliseconds over all tries. */
  readonly busyMs: number;
  /** true: writes are never forced. For measuring what fsync costs, never for data. */
  readonly unsynced: boolean;
}

/**
 * Opens the database in WAL mode with a forced write for each commit. Checkpoints are done by `Wal`.
 * @throws NemconError JOURNAL_LOCKED, DATABASE_UNUSABLE
 */
export function connect(file: string, { busyMs, unsynced }: DatabaseOptions): Database.Database {
  let database: Database.Database | null = null;
  try {
    database = new Database(file, { timeout: Math.ceil(busyMs / BUSY_TRIES) });
    database.pragma(`synchronous = ${unsynced ? "OFF" : "FULL"}`);
    const mode = database.pragma("journal_mode = WAL", { simple: true });
    if (mode !== "wal") throw new Error(`its journal mode stays ${String(mode)}, and nemcon needs WAL`);
    // After a change of the mode, only a read opens the log. Until then another connection deletes it when it closes.
    database.pragma("schema_version");
    database.pragma("wal_autocheckpoint = 0");
    database.pragma("journal_size_limit = -1");
    // For macOS, where fsync alone leaves data in the drive's cache. On other systems these change nothing.
    database.pragma("fullfsync = ON");
    database.pragma("checkpoint_fullfsync = ON");
    return database;
  } catch (cause) {
    database?.close();
    throw journalRefusedError(
      isBusy(cause) ? "JOURNAL_LOCKED" : "DATABASE_UNUSABLE",
      file,
      `could not open the database for writing, in WAL mode: ${messageOf(cause)}. ` +
        "Check this user's rights on the file and its directory, and that no other program has it open the first time.",
      cause,
    );
  }
}
