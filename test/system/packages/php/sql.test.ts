/** The package's reader of SQL, on the statements that all languages share, and on those that only it judges. */

import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { isFrameworkMissing } from "../../../orm/frameworks/launch.ts";
import { entries, LISTS } from "../../../runtime/sql/entries.ts";

const script = fileURLToPath(new URL("../../../../php/tests/facts.php", import.meta.url));

function factsOf(statements: readonly { readonly sql: string }[]): Record<string, unknown>[] {
  const printed = execFileSync("php", ["-d", "display_errors=1", script], {
    input: JSON.stringify(statements),
    encoding: "utf8",
  });
  return JSON.parse(printed) as Record<string, unknown>[];
}

function expectTables(shared: typeof entries): void {
  const found = factsOf(shared).map((facts, at) => ({ sql: shared[at]!.sql, ...facts }));
  expect(found).toMatchObject(
    shared.map((entry) => Object.fromEntries([["sql", entry.sql], ...LISTS.map((list) => [list, entry[list] ?? []])])),
  );
}

function expectFact(fact: string, values: Readonly<Record<string, unknown>>): void {
  const texts = Object.keys(values);
  const found = factsOf(texts.map((sql) => ({ sql })));
  expect(Object.fromEntries(texts.map((sql, at) => [sql, found[at]![fact]]))).toEqual(values);
}

describe.skipIf(isFrameworkMissing("laravel"))("the package for Laravel", () => {
  test("finds the tables of the shared statements", () => expectTables(entries));

  test("finds no table in comments and data", () => {
    const noise = ["'a''; COMMIT FROM t'", String.raw`E'\' FOR UPDATE'`, "$q$ $$ ' FROM t $q$", String.raw`'é\'`];
    const disguise = (sql: string, data: string) =>
      sql.replaceAll("'a'", () => data).replace(" ", " /* /* ' */ FROM t */ -- FOR UPDATE\n");
    const own = entries.filter(({ dialect }) => dialect === undefined);
    expectTables(noise.flatMap((data) => own.map((entry) => ({ ...entry, sql: disguise(entry.sql, data) }))));
  });

  test("guards a stored value beside any relative column", () => {
    const raise = (column: string) => `UPDATE t SET a = ?, ${column} = ${column} + 1`;
    expectFact("overwrites", {
      [raise("lock_version")]: ["t"],
      [raise("rev")]: ["t"],
      [raise('"__v"')]: ["t"],
      [raise("sold")]: ["t"],
    });
  });

  test("names what can't run under a ticket", () => {
    expectFact("unsupported", {
      "SELECT 1; end": "END",
      "/* a */ ROLLBACK TRANSACTION": "ROLLBACK",
      "SET LOCAL a = 1": "SET LOCAL",
      "NOTIFY a": "NOTIFY",
      'SELECT pg_catalog."set_config"(?, ?, true)': "SET_CONFIG",
      "SELECT pg_try_advisory_lock_shared(1)": "PG_TRY_ADVISORY_LOCK_SHARED",
      "ROLLBACK WORK TO a": null,
      "SELECT 'COMMIT', pg_advisory_xact_lock(1), set_config": null,
      "DO $$ BEGIN; END $$": null,
      ...Object.fromEntries(["", "'", '"', "E'\\", "/*", "$a$", "("].map((unclosed) => [unclosed, null])),
    });
  });

  test("takes only a lone statement for a savepoint or a BEGIN", () => {
    expectFact("savepoint", {
      "SAVEPOINT A;": ["savepoint", "a"],
      'ROLLBACK TO SAVEPOINT "a"': ["rollback", "a"],
      "RELEASE a; COMMIT": null,
    });
    expectFact("begins", { "BEGIN IMMEDIATE TRANSACTION": true, "BEGIN; SELECT 1": false, "BEGIN READ ONLY": false });
  });

  test("arms the guard by neither a locking read nor one of the catalog", () => {
    expectFact("armsGuard", { "TABLE t": true, "SELECT 1 FROM t FOR UPDATE": false, "SELECT 1 FROM pg_class": false });
  });

  test("takes whatever is no query for a write", () => {
    expectFact("mayWrite", {
      "CALL p()": true,
      "SELECT 1; DROP TABLE t": true,
      "WITH a AS (DELETE FROM t) SELECT 1": true,
      "(SELECT t.update, 'delete' FROM t)": false,
    });
  });
});
