/** Why a statement failed or was refused, as a reason of an abort. */

import type { AbortReason } from "../../../../protocols/index.ts";
import { isError } from "../../../../runtime/base/errors/index.ts";
import { Refusal } from "../../../sql/refusal.ts";

export interface Failure {
  readonly reason: AbortReason;
  readonly detail: string;
  /** SQLite's extended code; empty where the error is not SQLite's. */
  readonly code: string;
}

const resource = /^SQLITE_(BUSY|LOCKED|IOERR|CORRUPT|NOTADB|NOMEM|READONLY|CANTOPEN|PROTOCOL|PERM)/;

/** @throws what is neither SQLite's nor ours: a fault of this program */
export function failureOf(error: unknown): Failure {
  if (error instanceof Refusal) return { reason: error.reason, detail: error.message, code: error.code };
  if (!isError(error)) throw error;
  const code = codeOf(error);
  // better-sqlite3 says by these that it can't bind, or was handed more than one statement.
  if (code === "" && (error.name === "RangeError" || error.name === "TypeError"))
    return { reason: "STATEMENT_FAILED", detail: error.message, code };
  if (code === "") throw error;
  return { reason: reasonOf(code), detail: detailOf(code, error.message), code };
}

/** A page that SQLite can't make sense of, or that the disk does not give. What lies elsewhere in the file is whole. */
export function isUnreadable(error: unknown): error is Error {
  return isError(error) && /^SQLITE_(CORRUPT|IOERR_READ|IOERR_SHORT_READ)/.test(codeOf(error));
}

/** SQL of the schema that nemcon's connections can't compile or evaluate, as with a function or a collation of the application's. */
export function isUncomputable(error: unknown): error is Error {
  return isError(error) && codeOf(error).startsWith("SQLITE_ERROR");
}

export function codeOf(error: Error): string {
  const code: unknown = (error as { code?: unknown }).code;
  return typeof code === "string" && code.startsWith("SQLITE_") ? code : "";
}

function reasonOf(code: string): AbortReason {
  if (code === "SQLITE_FULL") return "DISK_FULL";
  if (resource.test(code)) return "RESOURCE_FAILED";
  if (code === "SQLITE_CONSTRAINT_DATATYPE") return "STATEMENT_FAILED";
  if (code.startsWith("SQLITE_CONSTRAINT")) return "CONSTRAINT";
  if (code === "SQLITE_TOOBIG") return "LIMIT_EXCEEDED";
  return "STATEMENT_FAILED";
}

function detailOf(code: string, message: string): string {
  if (code.startsWith("SQLITE_BUSY"))
    return "Another program kept the database file locked for longer than this participant waits. Nothing was done; try again.";
  if (code === "SQLITE_FULL")
    return "The disk of the database is full, or that of SQLite's temporary files, or an AUTOINCREMENT column has used its last number. Nothing was done: free space, then try again.";
  return reasonOf(code) === "RESOURCE_FAILED" ? `SQLite could not work on the file: ${message} (${code}).` : message;
}
