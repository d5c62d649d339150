/** What a text of SQL means for its transaction and its session, in each dialect. */

import { expect, test } from "vitest";
import { mysqlMeaningOf } from "../../../node/enlist/routes/mysql/meaning.ts";
import type { StatementMeaning } from "../../../node/enlist/core/ports.ts";
import { meaningOf } from "../../../node/enlist/routes/postgres/meaning.ts";
import { sqliteStatement } from "../../../node/enlist/routes/sqlite/statement.ts";
import { factsOf, mysql, postgres, settingChanges } from "../../../runtime/databases/sql/index.ts";
import { statementsIn as split } from "../../../runtime/databases/sql/tokens.ts";

const statementsIn = (sql: string) =>
  split(postgres.tokensOf(sql)).map((tokens) =>
    tokens.map(({ kind, value, text }) => (kind === "word" ? value : text)),
  );

/** @param table texts by their meaning: its kind, its level, and `only` if it is read-only */
function expectMeanings(read: (text: string) => StatementMeaning, table: Record<string, string[]>): void {
  for (const [wanted, texts] of Object.entries(table))
    for (const text of texts) {
      const meaning = read(text);
      const more = "isolation" in meaning ? [meaning.isolation, meaning.isReadOnly ? "only" : null] : [];
      expect([meaning.kind, ...more].filter((each) => each !== null).join(" "), text).toBe(wanted);
    }
}

test("a string, a quoted name or a number is one token, also if it lacks its end", () => {
  const whole = [
    "'a; b'",
    '"a; b"',
    String.raw`E'a\'; ''b'`,
    "e'; a'",
    "$$a; b$$",
    "$tag$; $$ $tag$",
    "$é1$;$é1$",
    "$12",
    "345",
  ];
  for (const token of whole) expect(statementsIn(`a ${token} b$1_c`)).toEqual([["A", token, "B$1_C"]]);
  for (const token of ["'a; b", '"a; b', "E'a; b", "$$a; b"]) expect(statementsIn(token)).toEqual([[token]]);
});

test("a semicolon ends a statement, but not in a comment or in the body of a function", () => {
  for (const [sql, ...statements] of [
    [";a;;b;", "A", "B"],
    ["a -- b; c\nd --\re", "A D E"],
    ["a /* b /* c; */ d; */e; f /* g; h", "A E", "F"],
    ["create f begin atomic a; case b end; c; end; d", "CREATE F BEGIN ATOMIC A ; CASE B END ; C ; END", "D"],
    ["create f begin atomic end; d", "CREATE F BEGIN ATOMIC END", "D"],
    [
      "create atomic; create begin a; select begin atomic; b",
      "CREATE ATOMIC",
      "CREATE BEGIN A",
      "SELECT BEGIN ATOMIC",
      "B",
    ],
  ] as const)
    expect(statementsIn(sql).map((tokens) => tokens.join(" "))).toEqual(statements);
});

test("PostgreSQL's transaction control is known by its first words, and refused among other statements", () =>
  expectMeanings(meaningOf, {
    read: [
      "",
      " select 1;",
      "SELECT ';'; TABLE a",
      "WITH a AS (SELECT 1) TABLE a",
      "(SELECT 1)",
      "VALUES (1)",
      "SHOW a",
    ],
    write: [
      "insert into a select 1",
      "EXPLAIN SELECT 1",
      "SELECT 1; DELETE FROM a",
      "CALL a(savepoint, commit, abort, begin, prepare transaction)",
      "xSELECT 1",
    ],
    begin: ["begin", "/* a */ START TRANSACTION READ WRITE"],
    "begin repeatable read only": ["BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY"],
    "characteristics serializable": ["SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"],
    "characteristics only": ["SET LOCAL TRANSACTION READ ONLY", "SET SESSION TRANSACTION READ ONLY"],
    commit: ["commit;", "END WORK", "COMMIT AND NO CHAIN"],
    rollback: ["ROLLBACK", "abort"],
    savepoint: ["SAVEPOINT s", "RELEASE s", "ROLLBACK TO s", "ROLLBACK WORK TO s"],
    refused: [
      "SELECT 1; COMMIT",
      "BEGIN; SELECT 1",
      "SELECT;END",
      "COMMIT AND CHAIN",
      "ABORT WORK AND CHAIN",
      "COMMIT PREPARED 'a'",
      "PREPARE TRANSACTION 'a'",
      "SET TRANSACTION SNAPSHOT 'a'",
      "SET SESSION CHARACTERISTICS AS a",
    ],
  }));

test("MySQL's transaction control is known only in the forms that a branch can imitate", () =>
  expectMeanings((text) => mysqlMeaningOf(factsOf(text, mysql())), {
    read: ["select 1; ;", "(SELECT 1)", "SHOW WARNINGS", "SELECT '; a', \"; b\", `; c` # ; d", "SELECT get_locks()"],
    write: [
      "INSERT INTO a SELECT (1)",
      "COMMIT AND CHAIN",
      "XA COMMIT",
      "CALL release a",
      "/*! COMMIT */",
      "BEGIN NOT ATOMIC",
    ],
    begin: ["begin work", " -- a\n /* b */ START  TRANSACTION;"],
    "begin only": ["START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"],
    "characteristics read committed": ["SET TRANSACTION ISOLATION LEVEL READ COMMITTED"],
    commit: ["commit", "COMMIT WORK AND NO CHAIN NO RELEASE"],
    rollback: ["ROLLBACK"],
    savepoint: ["SAVEPOINT `s`", "RELEASE SAVEPOINT s", "ROLLBACK TO s", "ROLLBACK WORK TO s"],
    refused: ["SELECT 1;COMMIT", "SELECT 1;  COMMIT", "SELECT get_lock('a', 0)", "DO GET_LOCK  ('a', 0)"],
  }));

test("a backslash hides the end of a MySQL string, unless the session has NO_BACKSLASH_ESCAPES", () => {
  const text = String.raw`SELECT '\'; COMMIT -- '`;
  expect([
    mysqlMeaningOf(factsOf(text, mysql())).kind,
    mysqlMeaningOf(factsOf(text, mysql("NO_BACKSLASH_ESCAPES"))).kind,
  ]).toEqual(["read", "refused"]);
});

test("SQLite's transaction control stands alone, and a WITH that writes is no read", () =>
  expectMeanings((text) => sqliteStatement(text, []).meaning, {
    read: ["select 1", "VALUES (1)", "WITH a AS (SELECT 'x into', \"x update\", `x delete`, [x into]) SELECT 1"],
    write: [
      "WITH a AS (SELECT 1) DELETE FROM b",
      "INSERT INTO release SELECT 1",
      "EXPLAIN COMMIT",
      "EXPLAIN ROLLBACK",
      "EXPLAIN BEGIN",
      "COMMIT; a",
      "ROLLBACK; a",
      "BEGIN; a",
    ],
    begin: ["begin", " -- why\n/* why */ BEGIN  IMMEDIATE TRANSACTION;"],
    commit: ["COMMIT", "END TRANSACTION"],
    rollback: ["ROLLBACK", "ROLLBACK TRANSACTION"],
    savepoint: ["SAVEPOINT s", "RELEASE s", "ROLLBACK TO s", "ROLLBACK TRANSACTION TO s"],
  }));

/** @param table texts by their changes, each as `name:isLocal` */
function expectChanges(table: Record<string, string[]>, values: unknown[] = []): void {
  for (const [wanted, texts] of Object.entries(table))
    for (const text of texts)
      expect(
        settingChanges(factsOf(text, postgres).settings, values)
          .map(({ name, isLocal }) => `${name}:${isLocal}`)
          .join(" "),
        text,
      ).toBe(wanted);
}

test("SET and RESET change a setting, and the SET of an UPDATE does not", () =>
  expectChanges({
    "": [
      "UPDATE a\nSET b = 1",
      "UPDATE a SET local = 1",
      "SET CONSTRAINTS ALL DEFERRED",
      "SELECT 'SET LOCAL a = 1', local b",
    ],
    "a:false": ["SET a = 1", "  reset A", "SELECT 1;SET SESSION a TO 1", "/* b */ SET a TO local"],
    "app.own.id:true": ['SET LOCAL "App".own.id = 1', "BEGIN SET  LOCAL app.own.id = 1; END"],
    "timezone:false search_path:true": ["SET TIME ZONE 'UTC'; SET LOCAL SCHEMA 'a'"],
    "session_authorization:false": ["SET SESSION AUTHORIZATION a"],
    "constructor:false": ["SET constructor = 1"],
    "null:false": [`SET "a'b" = 1`],
  }));

test("set_config is understood with literals and parameters, and never guessed", () =>
  expectChanges(
    {
      "": ["SELECT set_config, lower('a')", "CREATE FUNCTION f() RETURN set_config('a', 'b', true)"],
      "app.id:true": [
        "SELECT set_config('App.id', f(1, ARRAY[2, 3]), true), 1",
        "SELECT set_config($1::text, ARRAY[1, 2], $10)",
        "SELECT set_config('app.id', '', 'on'::boolean) FROM a",
      ],
      "a:false": ["SELECT set_config('a', '', false)", "SELECT set_config('a', '', 'off')"],
      "null:true": ["SELECT set_config('a' || 'b', '', true)", "SELECT set_config(name, '', true)"],
      "a:null": ["SELECT set_config('a', '', NOT true)", "SELECT set_config('a', '', true AND b)"],
    },
    ["app.id", ...Array<null>(8), true],
  ));

test("a setting is found in the text that DO or EXECUTE runs", () =>
  expectChanges({
    "a:true": [
      "DO $$ BEGIN SET LOCAL a = 1; END $$",
      "DO $body$SET LOCAL a$body$",
      "DO $$ PERFORM set_config('a', 'b', true) $$",
      "BEGIN EXECUTE 'SET LOCAL a = 1'",
      "EXECUTE format('SET LOCAL a = %L', 'SET LOCAL b')",
      "EXECUTE plan(set_config('a', '', true))",
    ],
    "a:false": ["DO $body$RESET a$body$ -- set_config"],
  }));
