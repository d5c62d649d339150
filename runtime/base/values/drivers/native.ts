/**
 * A native statement is answered with the database's own reply, which the driver of an enlisted service then parses.
 * The reply travels as the only value of an ordinary result.
 *
 * Version 7 of the packing adds the note of a native statement, which the drivers of the route `branch` send. Its
 * result is one BLOB in a column named `nemcon.reply.1` or `nemcon.error.1`: a JSON head, and rows of tagged values.
 * These are PostgreSQL's texts, MySQL's packets or SQLite's values.
 *
 * A PostgreSQL participant also takes the commands `prepare`, which describes a statement, and `execute`. Their last
 * value is a JSON text with the parameters' `types`, the result's `formats` and `readOnly`. A BLOB among the other
 * values has the binary format. The reply's only value holds the server's own messages. Over HTTP, a branch's work
 * names the command in `native`, and the answer has the head and the rows in `reply`.
 */

import { Reader, Writer } from "../../packing/index.ts";
import { readValue, writeValue } from "../packed.ts";
import type { BranchOperation, OperationResult, SqlOperation, SqlValue } from "../values.ts";

export interface PostgresHead {
  readonly database: "postgres";
  /** As node-postgres describes columns. The rows have the server's texts. */
  readonly fields: readonly object[];
  readonly tag: string;
  /** In the reply to a request for a level: `BEGINS_LOCAL` may follow. */
  readonly takesBegin?: true;
  /** In the reply to a part that joins: the name by which a later part can expect the same (expected-settings.ts). */
  readonly answerId?: string;
  /** The fields of the server's error, by the names of node-postgres. */
  readonly error?: object;
}

/** Each row is one packet: its `MysqlPacketKind` and its payload. */
export interface MysqlHead {
  readonly database: "mysql";
  /** Whether an UPDATE counts the rows that it has found, and not those that it has changed. */
  readonly foundRows: boolean;
  /** Whether column definitions have MariaDB's extended type information. */
  readonly hasExtendedTypes: boolean;
}

/** Results always have EOF packets and column definitions, whatever the participant has agreed with the server. */
export type MysqlPacketKind = "ok" | "error" | "prepared" | "count" | "column" | "row" | "eof";

export interface SqliteHead {
  readonly database: "sqlite";
  /** Each with its declared type; null: it is an expression. */
  readonly columns: readonly { readonly name: string; readonly type: string | null }[];
  readonly changes: number;
  /** In decimal digits. */
  readonly lastInsertRowid: string;
}

export type NativeHead = PostgresHead | MysqlHead | SqliteHead;

export interface NativeReply<Head extends NativeHead = NativeHead> {
  readonly head: Head;
  readonly rows: readonly (readonly SqlValue[])[];
}

export const LOCAL_SAVEPOINT = "enlisted_local";

/** The native statements that stand for a service's own transaction. The coordinator knows them by their exact text. */
export const LOCAL_TRANSACTION = {
  begin: `SAVEPOINT ${LOCAL_SAVEPOINT}`,
  undo: `ROLLBACK TO SAVEPOINT ${LOCAL_SAVEPOINT}`,
  end: `RELEASE SAVEPOINT ${LOCAL_SAVEPOINT}`,
} as const;

/**
 * In front of a native statement for PostgreSQL, this stands for `LOCAL_TRANSACTION.begin`. The savepoint stays if the
 * statement fails.
 */
export const BEGINS_LOCAL = "/* nemcon begin */";

/** The pragmas of a service's own SQLite connection that change what a statement does. */
export interface SqlitePragmas {
  readonly recursiveTriggers: boolean;
  readonly foreignKeys: boolean;
  readonly caseSensitiveLike: boolean;
}

const PRAGMAS = /^\/\* nemcon recursive_triggers=(\d) foreign_keys=(\d) case_sensitive_like=(\d) \*\//;

/** In front of a native statement for SQLite, this says what the statement would compute on its service's connection. */
export function pragmasComment({ recursiveTriggers, foreignKeys, caseSensitiveLike }: SqlitePragmas): string {
  return `/* nemcon recursive_triggers=${Number(recursiveTriggers)} foreign_keys=${Number(foreignKeys)} case_sensitive_like=${Number(caseSensitiveLike)} */`;
}

export function pragmasIn(statement: string): SqlitePragmas | null {
  const found = PRAGMAS.exec(statement);
  return (
    found && { recursiveTriggers: found[1] === "1", foreignKeys: found[2] === "1", caseSensitiveLike: found[3] === "1" }
  );
}

export function beginsLocal(operation: BranchOperation | undefined): operation is SqlOperation {
  return operation?.kind === "sql" && operation.native !== undefined && operation.statement.startsWith(BEGINS_LOCAL);
}

/** The name of the result's column, with the version of the format. */
const columnNames = { reply: "nemcon.reply.1", error: "nemcon.error.1" } as const;

export function nativeResult({ head, rows }: NativeReply, kind: keyof typeof columnNames = "reply"): OperationResult {
  const out = new Writer(1024).text(JSON.stringify(head)).varint(rows.length);
  for (const row of rows) {
    out.varint(row.length);
    for (const value of row) writeValue(out, value);
  }
  return { rowsAffected: 1, columns: [columnNames[kind]], rows: [[out.take()]] };
}

export function isNativeError({ columns }: Pick<OperationResult, "columns">): boolean {
  return columns[0] === columnNames.error;
}

/** @returns null: it is an ordinary result @throws UnreadableBytes */
export function nativeReplyIn(result: Pick<OperationResult, "columns" | "rows">): NativeReply | null {
  if (result.columns[0] !== columnNames.reply && !isNativeError(result)) return null;
  const from = new Reader(result.rows[0]?.[0] as Uint8Array);
  return { head: JSON.parse(from.text()) as NativeHead, rows: from.list(() => from.list(() => readValue(from))) };
}

/** SQLite's error has only a message and a code, so it stays a failure, and the code goes in front of its detail. */
export function sqliteFailureText(code: string, message: string): string {
  return `[${code}] ${message}`;
}

/** @param text the detail, after the name of the participant @returns null: the failure is not SQLite's own */
export function sqliteFailureIn(text: string): { readonly code: string; readonly message: string } | null {
  const [, code, message = ""] = /^\S+: \[(SQLITE_\w+)\] ([^]*)$/.exec(text) ?? [];
  return code === undefined ? null : { code, message };
}
