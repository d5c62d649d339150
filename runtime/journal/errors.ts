/** The errors of a journal. Each message says what happened, why, and what to do. */

import { isError, NemconError, newerFormatText, type Reason } from "../base/errors/index.ts";

/** The fields of SQLite's errors that are used here. */
export interface SqliteTrouble extends Error {
  readonly code: string;
}

export function isSqliteTrouble(thrown: unknown): thrown is SqliteTrouble {
  return isError(thrown) && "code" in thrown && typeof thrown.code === "string" && thrown.code.startsWith("SQLITE_");
}

export function isBusy(thrown: unknown): boolean {
  return isSqliteTrouble(thrown) && thrown.code.startsWith("SQLITE_BUSY");
}

/**
 * Whether a write failed because the disk is full. The same transaction must then be written again: its last page may
 * be in the log already, if only the log's index file (-shm) could not grow.
 */
export function isFull(thrown: unknown): boolean {
  return isError(thrown) && "code" in thrown && fullCodes.has(thrown.code);
}

/** Error codes for a full disk: SQLite's for the database and for its log's index, and the system's. */
const fullCodes: ReadonlySet<unknown> = new Set(["SQLITE_FULL", "SQLITE_IOERR_SHMSIZE", "ENOSPC"]);

/** Whether the file or the disk is at fault, so that neither a retry nor a rollback helps. */
export function isDiskTrouble(thrown: unknown): boolean {
  const codes = /^SQLITE_(IOERR|READONLY|CORRUPT|NOTADB|CANTOPEN|NOMEM|PROTOCOL)/;
  return isSqliteTrouble(thrown) && !isFull(thrown) && codes.test(thrown.code);
}

export function messageOf(thrown: unknown): string {
  if (isSqliteTrouble(thrown)) return `${thrown.message} (${thrown.code})`;
  return isError(thrown) ? thrown.message : String(thrown);
}

/** Whether a statement failed because one of nemcon's tables is gone. */
export function isTableDropped(thrown: unknown): boolean {
  return isSqliteTrouble(thrown) && /^no such table: (main\.)?nemcon_/.test(thrown.message);
}

/** The likely cause and the way out, where a database is there and nemcon's tables in it are not. */
export function droppedTablesText(file: string): string {
  return (
    "Another program may have dropped nemcon's tables, as schema tools do with tables that they don't know (drizzle-kit push, prisma db push). " +
    `Make the tool leave out nemcon_*, and bring the tables back from a backup (docs/use/sqlite.md, "Schema tools"). ` +
    `If the application's own writes fail because nemcon_held is missing, run: nemcon operator unguard ${file}`
  );
}

/** @param doing what failed, to complete "could not …" */
export function writeFailed(file: string, doing: string, cause: unknown): NemconError {
  const advice = isTableDropped(cause)
    ? `The process stops. ${droppedTablesText(file)}`
    : "The process stops, since only the journal knows what became durable: repair the disk, then restart the node.";
  return new NemconError("WRITE_FAILED", `${file}: could not ${doing}: ${messageOf(cause)}. ${advice}`, {
    cause,
    details: { file },
  });
}

export function noSpaceToStart(file: string, cause: unknown): NemconError {
  // The advice of an error that did not know of the full disk would mislead.
  const first = cause instanceof NemconError ? (cause.cause ?? cause) : cause;
  return journalRefusedError(
    "DISK_FULL",
    file,
    `the disk has no space for the few pages that a start writes: ${messageOf(first)}. Nothing is lost. Free space on the disk, then start again.`,
    cause,
  );
}

export function damagedJournalError(file: string, what: string, cause?: unknown): NemconError {
  return new NemconError(
    "JOURNAL_DAMAGED",
    `${file}: ${what}. The journal is damaged and is not opened, since lost commits would be reported as aborts. ` +
      `Keep a copy of all its files, and inspect them with: nemcon doctor --journal ${file}`,
    { cause, details: { file } },
  );
}

/** @param what a part of the journal, as the subject of a sentence */
export function newerFormatError(file: string, what: string, found: number, newest: number): NemconError {
  return journalRefusedError("JOURNAL_FORMAT", file, newerFormatText(what, found, newest));
}

/** An error for a journal that can't be used for a reason other than damage. */
export function journalRefusedError(reason: Reason, file: string, message: string, cause?: unknown): NemconError {
  return new NemconError(reason, `${file}: ${message}`, { cause, details: { file } });
}
