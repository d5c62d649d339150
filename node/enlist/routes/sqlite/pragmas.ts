/** Tells the participant under which pragmas a joined statement would run on the service's own connection. */

import { pragmasComment } from "../../../../runtime/base/values/index.ts";
import type { SqliteDatabase } from "../../packages/better-sqlite3.ts";

/** undefined: the service has no connection of its own. */
export type OwnDatabase = SqliteDatabase | undefined;

/** @returns a function that gives the comment for a request's statements. A service may change its pragmas at any time */
export function pragmasOf(database: OwnDatabase): () => string {
  if (database === undefined) return () => "";
  // None of these statements reads the file, so they leave another request's open transaction as it is.
  const isOn = (sql: string): boolean => Boolean(Object.values(database.prepare(sql).get() as object)[0]);
  const read = (): string =>
    pragmasComment({
      recursiveTriggers: isOn("PRAGMA recursive_triggers"),
      foreignKeys: isOn("PRAGMA foreign_keys"),
      caseSensitiveLike: isOn("SELECT 'a' NOT LIKE 'A'"),
    });
  let comment = read();
  return () => {
    // A pool closes idle connections, and sets the next one up in the same way.
    if (database.open) comment = read();
    return comment;
  };
}
