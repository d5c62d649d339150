/** Which rows of a journal's file go into the log. */

import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { BodyWriter, readBody } from "../../../../runtime/journal/shared/body.ts";
import { ChangeCapture } from "../../../../runtime/journal/shared/capture.ts";
import { CacheTable } from "../../../../runtime/journal/shared/tables.ts";

function captured() {
  const database = new Database(":memory:").exec(`
    CREATE TABLE nemcon_pairs (value INTEGER, name TEXT, number INTEGER, PRIMARY KEY (number, name));
    INSERT INTO nemcon_pairs VALUES (7, 'a', 2), (8, 'c', 1), (9, 'b', 1)`);
  onTestFinished(() => void database.close());
  const [capture, body] = [new ChangeCapture(database), new BodyWriter()];
  const taken = (): string[] =>
    readBody(body.take(), "").map((change) =>
      change.kind === "create" ? `create ${change.name}` : `${change.kind} ${change.cells.join()}`,
    );
  const changesOf = (sql: string): string[] => (database.exec(sql), capture.takeChanges(body), taken());
  return { database, capture, body, taken, changesOf };
}

test.each([
  ["INSERT INTO nemcon_pairs VALUES (1, 'd', 9007199254740993)", ["put 1,d,9007199254740993"]],
  ["UPDATE nemcon_pairs SET value = 0 WHERE number = 1", ["put 0,c,1", "put 0,b,1"]],
  ["UPDATE nemcon_pairs SET number = 3 WHERE number = 2", ["remove 2,a", "put 7,a,3"]],
  ["DELETE FROM nemcon_pairs WHERE number = 2", ["remove 2,a"]],
  ["BEGIN; DELETE FROM nemcon_pairs WHERE number = 2; ROLLBACK", ["put 7,a,2"]],
])("after %s each touched row is sent once, as it is", (sql, changes) => {
  const { changesOf } = captured();
  expect([changesOf(sql), changesOf("")]).toEqual([changes, []]);
});

test("keys that differ only in bytes that are no UTF-8 are different rows", () => {
  const sql = "INSERT INTO nemcon_pairs VALUES (1, CAST(x'fe' AS TEXT), 1), (2, CAST(x'ff' AS TEXT), 1)";
  expect(captured().changesOf(sql)).toEqual(["put 1,\uFFFD,1", "put 2,\uFFFD,1"]);
});

test("a new table is sent with its rows and indexes, and is watched from then on", () => {
  const { changesOf } = captured();
  expect(
    changesOf(`CREATE TABLE nemcon_new (id INTEGER PRIMARY KEY); CREATE INDEX nemcon_ids ON nemcon_new (id);
      INSERT INTO nemcon_new VALUES (1)`),
  ).toEqual(["create nemcon_new", "put 1", "create nemcon_ids"]);
  expect(changesOf("DELETE FROM nemcon_new")).toEqual(["remove 1"]);
});

test.each([
  ["BEGIN", "between two transactions"],
  ["CREATE TABLE nemcon_keyless (id)", "with a primary key"],
])("nothing is sent after %s", (sql, rule) => expect(() => captured().changesOf(sql)).toThrow(rule));

test("a copy in pieces has each row of each table once, in the order of the keys", () => {
  const { database, capture, body, taken, changesOf } = captured();
  changesOf("CREATE TABLE nemcon_new (id INTEGER PRIMARY KEY); INSERT INTO nemcon_new VALUES (0)");
  database.pragma("reverse_unordered_selects = ON");
  capture.beginCopy(body);
  expect(taken().toSorted()).toEqual(["create nemcon_new", "create nemcon_pairs"]);
  const pieces = [1, 1, 1_000].map((bytes) => (capture.continueCopy(body, bytes), [...taken(), capture.isCopying]));
  expect(pieces).toEqual([
    ["put 9,b,1", true],
    ["put 8,c,1", true],
    ["put 7,a,2", "put 0", false],
  ]);
});

test("a copy begins with the lowest key, wherever that row is stored", () => {
  const { database } = captured();
  expect(Array.from(new CacheTable(database, "nemcon_pairs").after(null), ([value]) => value)).toEqual([9n, 8n, 7n]);
});

test("free pages do not count towards a file's size", () => {
  const { database, capture } = captured();
  database.exec("UPDATE nemcon_pairs SET value = zeroblob(50000); DELETE FROM nemcon_pairs");
  expect(capture.fileBytes).toBe(3 * 4_096);
});
