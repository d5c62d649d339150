/** The committed data as one turn sees it, and whether other programs changed it. */

import type Database from "better-sqlite3";
import { isError } from "../../../../runtime/base/errors/index.ts";
import { codeOf } from "../statements/failure.ts";

/** One state for a whole turn, read on the journal's connection while no journal transaction is open. */
export interface Snapshot {
  /** Nothing where a transaction is open already. */
  begin(): void;
  end(): void;
}

/** @param db the journal's: its cache lasts over its own commits, where that of any other connection is thrown away */
export function snapshotOf(db: Database.Database): Snapshot {
  const [begin, commit] = [db.prepare("BEGIN"), db.prepare("COMMIT")];
  let isOpen = false;
  return {
    begin: () => {
      if (isOpen || db.inTransaction) return;
      begin.run();
      isOpen = true;
    },
    end: () => {
      if (!isOpen) return;
      isOpen = false;
      try {
        commit.run();
      } catch (error) {
        // After a page that can't be read SQLite ends even a transaction that only read by ROLLBACK alone.
        if (!isError(error) || !codeOf(error).startsWith("SQLITE_")) throw error;
        if (db.inTransaction) db.exec("ROLLBACK");
      }
    },
  };
}

/**
 * SQLite counts the commits of other connections, which tells of writers outside nemcon.
 *
 * @param db a connection whose own commits don't count; no other connection of this process commits to the file
 * @returns a number that differs after any commit by anyone else
 */
export function outsideCounter(db: Database.Database): () => number {
  const version = db.prepare<[], number>("PRAGMA main.data_version").pluck().safeIntegers(false);
  return () => version.get() ?? 0;
}
