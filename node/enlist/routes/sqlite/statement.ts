/** A statement for a SQLite participant, with its meaning and its result. */

import { factsOf, sqlite } from "../../../../runtime/databases/sql/index.ts";
import type { Parameter, Result, SqliteHead, SqlValue } from "../../../../runtime/base/values/index.ts";
import { replyIn } from "../branch/session.ts";
import { meaningOfFacts } from "../../core/meaning.ts";
import type { DriverStatement } from "../../core/ports.ts";

/** Each INTEGER is a bigint. */
export interface SqliteResult extends Omit<SqliteHead, "database"> {
  readonly rows: readonly (readonly SqlValue[])[];
}

/** What a statement's `runOn` takes. */
export interface SqliteTarget {
  send(text: string, values: readonly Parameter[]): Promise<Result>;
}

export const NO_ROWS: SqliteResult = { columns: [], rows: [], changes: 0, lastInsertRowid: "0" };

/** @param values a number is REAL, and a bigint INTEGER */
export function sqliteStatement(text: string, values: readonly Parameter[]): DriverStatement {
  const facts = factsOf(text, sqlite);
  const meaning = meaningOfFacts(facts);
  const runOn = async (target: object): Promise<SqliteResult> => {
    const result = await (target as SqliteTarget).send(text, values);
    // The participant keeps savepoints itself, so SQLite has no reply.
    if (meaning.kind === "savepoint") return NO_ROWS;
    const { head, rows } = replyIn(result, "sqlite");
    return { ...head, rows };
  };
  return { text, values, facts, meaning, runOn, resultOf: () => NO_ROWS };
}
