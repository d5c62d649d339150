/** What every recipe for parts does on its own connection. */

import type Database from "better-sqlite3";
import type { PartScript } from "../../runtime/base/values/index.ts";

/** @returns the last statement's value */
export function runStatements(database: Database.Database, statements: readonly string[]): string {
  const values = statements.map((sql) => {
    const statement = database.prepare(sql);
    return statement.reader ? statement.pluck().get() : statement.run();
  });
  return values.at(-1) as string;
}

/** @returns the text of the request's rows */
export function runAsPart(database: Database.Database, { first, last }: PartScript, request: () => unknown): string {
  const run = (statements: readonly string[]) => runStatements(database, statements);
  database.exec("BEGIN");
  try {
    run(first);
    request();
    return JSON.parse(run([run(last)])).rows;
  } finally {
    if (database.inTransaction) database.exec("ROLLBACK");
  }
}
