/** Which statements begin, end or subdivide a transaction, in each dialect. */

import { expect, test } from "vitest";
import { factsOf, ISOLATIONS, isStronger, mysql, postgres, sqlite } from "../../../../runtime/databases/sql/index.ts";

const dialects = [postgres, mysql(), sqlite];
const controlOf = (sql: string) => factsOf(sql, postgres).controls[0];

test.for([
  ["BEGIN", "begin begin begin"],
  ["BEGIN WORK", "begin begin -"],
  ["BEGIN IMMEDIATE TRANSACTION", "begin - begin"],
  ["BEGIN NOT ATOMIC BEGIN", "begin - -"],
  ["START TRANSACTION READ ONLY, WITH CONSISTENT SNAPSHOT", "begin begin -"],
  ["SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "characteristics characteristics -"],
  ["SET SESSION TRANSACTION READ ONLY", "characteristics - -"],
  ["COMMIT", "commit commit commit"],
  ["END TRANSACTION", "commit - commit"],
  ["COMMIT WORK AND NO CHAIN NO RELEASE", "commit commit -"],
  ["COMMIT RELEASE", "commit - -"],
  ["COMMIT AND CHAIN", "other - -"],
  ["ROLLBACK", "rollback rollback rollback"],
  ["ABORT", "rollback - -"],
  ["SET app.step = begin", "- - -"],
  ["SET app.step = commit", "- - -"],
  ["SET app.step = savepoint", "- - -"],
  ['SET "TRANSACTION" = 1', "- - -"],
  ["PREPARE plan AS SELECT CASE WHEN a THEN b END AND chain", "- - -"],
] as const)("%s is, in PostgreSQL, MySQL and SQLite: %s", ([sql, kinds]) => {
  expect(dialects.map((dialect) => factsOf(sql, dialect).controls[0]?.kind ?? "-").join(" ")).toBe(kinds);
});

test.for([
  ["PREPARE TRANSACTION 'a'", "PREPARE TRANSACTION"],
  ["COMMIT PREPARED 'a'", "COMMIT"],
  ["ROLLBACK WORK AND CHAIN", "ROLLBACK"],
  ["SET TRANSACTION SNAPSHOT 'a'", null],
  ["SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY", null],
] as const)("no savepoint can imitate %s, whose ending is %s", ([sql, ending]) => {
  expect(controlOf(sql)).toMatchObject({ kind: "other", ending });
});

test.for([
  ["BEGIN", null, null],
  ["begin isolation level repeatable read, read only", "repeatable read", true],
  ["SET TRANSACTION READ WRITE, ISOLATION LEVEL SERIALIZABLE", "serializable", false],
] as const)("%s has the level %s, and is read-only: %s", ([sql, isolation, isReadOnly]) => {
  expect(controlOf(sql)).toMatchObject({ isolation, isReadOnly });
});

test.for([
  ["SAVEPOINT ÄB", "set", ["Äb", "äb", "äb"]],
  ['RELEASE SAVEPOINT "A"', "release", ["A", "a", "a"]],
  ["RELEASE 'A'", "release", ["a", "a", "a"]],
  ["ROLLBACK TO a", "rollback", ["a", "a", "a"]],
  ["ROLLBACK WORK TO SAVEPOINT a", "rollback", ["a", "a", null]],
  ["SAVEPOINT a b", "set", [null, null, null]],
  ["SAVEPOINT *", "set", [null, null, null]],
  ["SAVEPOINT", "set", [null, null, null]],
] as const)("%s names its savepoint as each database compares it", ([sql, action, names]) => {
  expect(dialects.map((dialect) => factsOf(sql, dialect).savepoint)).toEqual(
    names.map((name) => ({ kind: "savepoint", action, name })),
  );
});

test("no level is stronger than itself", () => {
  expect(ISOLATIONS.filter((level) => isStronger(level, "read committed"))).toEqual([
    "repeatable read",
    "serializable",
  ]);
});
