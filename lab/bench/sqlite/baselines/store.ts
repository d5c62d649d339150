/**
 * A database with the same settings as those of participants and coordinators: the same pragmas, and a log that was
 * extended beforehand.
 */

import type Database from "better-sqlite3";
import { connect, Wal } from "../../../../runtime/journal/index.ts";

const WAL_BYTES = 32 * 1024 * 1024;
const BUSY_MS = 10_000;

export interface BenchStore {
  readonly database: Database.Database;
  /** Runs a function in one forced transaction. */
  readonly commit: (inside: () => void) => void;
}

/** @param extended false: SQLite's log grows while it is written */
export function openStore(file: string, extended = true): BenchStore {
  const database = connect(file, { busyMs: BUSY_MS, unsynced: false });
  const wal = new Wal(database, {
    bytes: WAL_BYTES,
    warn: (message) => void process.stderr.write(`${message}\n`),
    checkpointed: () => undefined,
  });
  if (extended) wal.extend();
  const begin = database.prepare("BEGIN IMMEDIATE");
  const commit = database.prepare("COMMIT");
  return {
    database,
    commit: (inside) => {
      begin.run();
      inside();
      commit.run();
      wal.afterCommit();
    },
  };
}
