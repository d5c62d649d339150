/** A branch votes yes only if what it has read is unchanged, and other writes from outside do not disturb it. */

import { describe, expect, onTestFinished, test } from "vitest";
import { Bench, id, redoOf, sql, voteOf, type Sql } from "./bench.ts";

const SCHEMA = String.raw`
CREATE TABLE t (id INTEGER PRIMARY KEY, u TEXT COLLATE NOCASE UNIQUE, n);
INSERT INTO t VALUES (1, 'Ann', 0), (2, 'Bob', 0);
CREATE TABLE pair (a TEXT, b, n, PRIMARY KEY (a, b)) WITHOUT ROWID;
INSERT INTO pair VALUES ('x,\', 0.5, 0), ('', x'00ff', 0), ('a' || char(0), 1, 0);
CREATE TABLE child (t INTEGER REFERENCES t ON DELETE CASCADE);
CREATE VIEW total AS SELECT sum(n) FROM t;
CREATE TABLE checked (n);
CREATE TRIGGER looks BEFORE INSERT ON checked WHEN (SELECT sum(n) FROM t) > 5 BEGIN SELECT RAISE(ABORT, 'full'); END;
CREATE TABLE own (n);
CREATE TABLE other (n);`;
const OTHER_TABLE = "INSERT INTO other VALUES (1)";
const OTHER_ROW = "UPDATE t SET n = 9 WHERE id = 2";
const FIRST_ROW = "UPDATE t SET n = 9 WHERE id = 1";
const WRITE = "INSERT INTO own VALUES (1)";

function open(outsideWrites: Bench["outsideWrites"] = "refused") {
  const bench = new Bench(SCHEMA, "cheapest", outsideWrites);
  onTestFinished(() => bench.close());
  return bench;
}

function voteAfter(bench: Bench, script: string, ...statements: Sql[]) {
  for (const [at, each] of statements.entries()) bench.work(id(1), at + 1, sql(each));
  bench.outside(script);
  const vote = voteOf(bench.prepare(id(1), null));
  bench.abort(id(1));
  return vote;
}

describe.each<[what: string, read: Sql, conflicting: string, harmless: string]>([
  ["a row", "SELECT n FROM t WHERE id = 1", FIRST_ROW, OTHER_ROW],
  ["a row by a REAL", ["SELECT n FROM t WHERE id = ?", [1]], "REPLACE INTO t VALUES (3, 'ann', 0)", OTHER_ROW],
  ["a missing row", "SELECT n FROM t WHERE id = 3", "INSERT INTO t (id) VALUES (3)", OTHER_ROW],
  ["a row by a unique value", "SELECT n FROM t WHERE u = 'ANN'", FIRST_ROW, OTHER_ROW],
  ["a missing value", "SELECT n FROM t WHERE u = 'eve'", "INSERT INTO t (u) VALUES ('EVE')", OTHER_ROW],
  [
    "an escaped key",
    String.raw`SELECT n FROM pair WHERE a = 'x,\' AND b = 0.5`,
    "DELETE FROM pair",
    "DELETE FROM pair WHERE b = 1",
  ],
  [
    "a key of bytes",
    "SELECT n FROM pair WHERE a = '' AND b = x'00ff'",
    "DELETE FROM pair",
    "DELETE FROM pair WHERE b = 1",
  ],
  ["a key with a NUL", ["SELECT n FROM pair WHERE a = ? AND b = 1", ["a\0"]], "DELETE FROM pair", OTHER_TABLE],
  ["a table", "SELECT count(*) FROM t", "INSERT OR IGNORE INTO t (id) VALUES (3)", OTHER_TABLE],
  ["a view", "SELECT * FROM total", "DELETE FROM t", OTHER_TABLE],
  ["a table in a trigger", "INSERT INTO checked VALUES (1)", OTHER_ROW, OTHER_TABLE],
  ["a parent", "INSERT INTO child VALUES (1)", "DELETE FROM t WHERE id = 1", FIRST_ROW],
  ["children, to delete them", "DELETE FROM t WHERE id = 1", "INSERT INTO child VALUES (1)", OTHER_ROW],
  [
    "a table whose triggers are dropped",
    "SELECT * FROM t",
    `DROP TRIGGER nemcon_guard_count_update_t; ${OTHER_ROW}`,
    OTHER_TABLE,
  ],
  [
    "a column that is dropped",
    "SELECT n FROM pair WHERE a = '' AND b = x'00ff'",
    "ALTER TABLE pair DROP n",
    "ALTER TABLE pair ADD m",
  ],
])("a branch that has read %s", (_what, read, conflicting, harmless) => {
  test("learns of the change at its next statement", () => {
    const bench = open();
    bench.work(id(1), 1, sql(read));
    bench.outside(harmless);
    expect(voteOf(bench.work(id(1), 2, sql(WRITE)))).toBe("ok");
    bench.outside(conflicting);
    expect(voteOf(bench.work(id(1), 3, sql(WRITE)))).toBe("CONFLICT");
    expect([bench.resource.locks(id(1)), voteOf(bench.prepare(id(1), null))]).toEqual([[], "CONFLICT"]);
  });

  test("learns of it within the write of its vote", () => {
    const bench = open();
    const votes = [harmless, conflicting].map((script, at) => {
      bench.beforeVote = () => bench.outside(script);
      const vote = voteOf(bench.prepare(id(at), sql(read, WRITE)));
      bench.abort(id(at));
      return vote;
    });
    expect([votes, bench.alarms]).toEqual([["yes", "CONFLICT"], []]);
  });
});

test("a branch that only reads is checked too, at each of several writes", () => {
  const bench = open();
  const votes = [
    OTHER_TABLE,
    FIRST_ROW,
    FIRST_ROW.replace("UPDATE", "UPDATE OR IGNORE"),
    "REPLACE INTO t (id) VALUES (1)",
  ].map((script) => voteAfter(bench, script, "SELECT * FROM t"));
  expect(votes).toEqual(["read-only", "CONFLICT", "CONFLICT", "CONFLICT"]);
});

test("a caught error counts as a read", () => {
  expect(voteAfter(open(), "DELETE FROM t", "INSERT INTO t (id) VALUES (1)", WRITE)).toBe("CONFLICT");
});

test.each([
  ["for an update", [{ ...sql("SELECT n FROM t WHERE id = 1")[0]!, forUpdate: true }]],
  ["by a write that it undoes", sql("SAVEPOINT a", "INSERT INTO t (id) VALUES (3)", "ROLLBACK TO a")],
])("a submit has also read a row %s", (_what, operations) => {
  const bench = open();
  bench.beforeVote = () => bench.outside("UPDATE t SET id = 3 WHERE id = 1");
  expect(voteOf(bench.prepare(id(1), [...operations, ...sql(WRITE)]))).toBe("CONFLICT");
});

test("without triggers any outside commit fails a scan, and rows are still compared", () => {
  const bench = open("detected");
  expect(voteAfter(bench, OTHER_TABLE, "SELECT * FROM t")).toBe("CONFLICT");
  expect(voteAfter(bench, OTHER_ROW, "SELECT * FROM t WHERE id = 1")).toBe("read-only");
  expect(voteAfter(bench, FIRST_ROW, "SELECT * FROM t WHERE id = 1")).toBe("CONFLICT");
});

test("a new table gets its triggers before a branch reads it", () => {
  const bench = open();
  bench.outside("CREATE TABLE late (n)");
  expect(voteAfter(bench, OTHER_TABLE, "SELECT * FROM late", WRITE)).toBe("yes");
});

test("a prepared branch that has only read keeps writers waiting, also after a restart", () => {
  const bench = open();
  const held = () => bench.rows("SELECT space FROM nemcon_held");
  const redo = redoOf(bench.prepareHolding(id(1), sql("SELECT * FROM t")));
  expect(held()).toEqual([["reads"]]);
  bench.restart({ [id(1)]: redo });
  expect(held()).toEqual([["reads"]]);
  bench.commit(id(1));
  expect(held()).toEqual([]);
});

test("the flush after an abort releases waiting writers, also after a migration", () => {
  const bench = open();
  bench.prepare(id(1), sql(WRITE));
  bench.outside("CREATE TABLE late (n)");
  bench.resource.apply([{ transaction: id(1), request: { act: "abort" }, began: 0, mayWait: false }]);
  bench.resource.guard.beforeCommit();
  expect(bench.rows("SELECT * FROM nemcon_held")).toEqual([]);
});

test("a migration keeps no writer waiting for a branch that has not voted", () => {
  const bench = open();
  bench.work(id(1), 1, sql(FIRST_ROW));
  bench.outside("CREATE TABLE late (n)");
  bench.prepare(id(2), sql(WRITE));
  bench.commit(id(2));
  expect(bench.rows("SELECT * FROM nemcon_held")).toEqual([]);
});

test("children count as read only when their parent's key goes away", () => {
  const child = "INSERT INTO child VALUES (2)";
  expect(voteAfter(open(), child, "UPDATE t SET u = 'Eve' WHERE id = 1")).toBe("yes");
  expect(voteAfter(open(), child, "INSERT INTO t (id) VALUES (3)")).toBe("yes");
});

test("each unique index of a table is read again by its own columns", () => {
  const bench = new Bench(
    "CREATE TABLE two (id INTEGER PRIMARY KEY, a TEXT UNIQUE, b TEXT UNIQUE); CREATE TABLE own (n)",
  );
  onTestFinished(() => bench.close());
  const reads = ["id = 7", "a = 'x'", "b = 'y'"].map((condition) => `SELECT * FROM two WHERE ${condition}`);
  expect(voteAfter(bench, "INSERT INTO two VALUES (1, 'y', 'x')", ...reads, WRITE)).toBe("yes");
  expect(voteAfter(bench, "INSERT INTO two (id, b) VALUES (2, 'y')", ...reads, WRITE)).toBe("CONFLICT");
});
