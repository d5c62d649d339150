/** A statement notices each earlier row of its branch that it would notice on a plain connection, although only some are put back. */

import SqliteDatabase from "better-sqlite3";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { Bench, describeAnswer, id, resultsOf, sql } from "../bench.ts";
import { openBench } from "../open-bench.ts";

const SCHEMA = `CREATE TABLE p (id INTEGER PRIMARY KEY, u UNIQUE, n CHECK (1)); CREATE TABLE other (n);
  CREATE TABLE c (g AS (n + 1) REFERENCES p, id INTEGER PRIMARY KEY, p INTEGER REFERENCES p ON DELETE CASCADE, n);
  CREATE TABLE t (id INTEGER PRIMARY KEY, u UNIQUE CHECK (1)); CREATE TABLE w (k PRIMARY KEY CHECK (1)) WITHOUT ROWID;
  CREATE TABLE kind (id INTEGER PRIMARY KEY); CREATE TABLE tag (kind INTEGER REFERENCES kind ON DELETE CASCADE); INSERT INTO kind VALUES (1);
  CREATE TRIGGER sum AFTER UPDATE OF n ON c BEGIN UPDATE p SET n = n + 1 WHERE id = NEW.p; END;
  CREATE TRIGGER anew AFTER DELETE ON w BEGIN DELETE FROM t WHERE id = 9; INSERT INTO t (u) VALUES ('x'); INSERT INTO t VALUES (9, 'y'); END;
  CREATE TABLE owner (id INTEGER PRIMARY KEY, u UNIQUE); CREATE TABLE pet (owner INTEGER REFERENCES owner ON DELETE CASCADE);
  CREATE TABLE badge (id INTEGER PRIMARY KEY, u UNIQUE); INSERT INTO owner VALUES (1, 'a'); INSERT INTO badge VALUES (9, 'a');
  CREATE TRIGGER owns AFTER INSERT ON owner BEGIN SELECT 1; END; CREATE TRIGGER earns AFTER INSERT ON badge BEGIN SELECT 1; END;
  CREATE TRIGGER logs AFTER INSERT ON kind WHEN NEW.id = 2 BEGIN INSERT INTO t (u) VALUES ('k'); END;
  CREATE TRIGGER moves AFTER UPDATE ON other BEGIN
    UPDATE t SET id = 3 WHERE id = 9; INSERT INTO t (u) VALUES ('x'); UPDATE t SET id = 9 WHERE id = 3; END;
  INSERT INTO p VALUES (1, 'a', 0), (2, 'b', 0); INSERT INTO c VALUES (1, 1, NULL); INSERT INTO t VALUES (1, 'a'), (2, 'b'), (9, 'c');`;
const LOOKS = ["p", "c", "t", "w", "owner", "pet", "badge"].map((table) => `SELECT * FROM ${table}`);

describe.each(["on", "off"] as const)("with recursive triggers %s", (recursiveTriggers) => {
  const bench = new Bench(SCHEMA, "cheapest", "refused", { recursiveTriggers });
  const plain = new SqliteDatabase(":memory:").exec(`${SCHEMA} PRAGMA recursive_triggers = ${recursiveTriggers}`);
  bench.run(id(9), sql("SELECT 1 FROM p, c, t, w, other, kind, tag, owner, pet, badge"));
  afterAll(() => [bench, plain].forEach((each) => void each.close()));

  function onPlain(text: string) {
    try {
      const prepared = plain.prepare(text).safeIntegers();
      return prepared.reader ? prepared.raw().all() : prepared.run().changes;
    } catch {
      return "failed";
    }
  }

  function inBranch(text: string) {
    const answer = bench.work(id(1), 1, sql(text));
    const [result] = "result" in answer ? resultsOf(answer) : [];
    return result === undefined ? "failed" : result.columns.length > 0 ? result.rows : result.rowsAffected;
  }

  test.each([
    "INSERT INTO t VALUES (5, 'x'); INSERT INTO t VALUES (5, 'y'); INSERT INTO t VALUES (6, 'x'); INSERT OR IGNORE INTO t VALUES (7, 'x')",
    "UPDATE t SET u = 'x' WHERE id = 1; UPDATE t SET u = 'a' WHERE id = 2; SELECT * FROM t WHERE id = 2",
    "INSERT INTO t VALUES (20, 'x'); INSERT INTO t VALUES (15, 'y'); INSERT INTO t (u) VALUES ('z')",
    "INSERT INTO t VALUES (20, 'x'), (15, 'y'); DELETE FROM t WHERE id = 20; INSERT INTO t (u) VALUES ('z')",
    "DELETE FROM t WHERE id = 9; DELETE FROM t WHERE id = 2; INSERT INTO t (u) VALUES ('z')",
    "INSERT INTO t VALUES (5, 'z'); DELETE FROM t WHERE id = 9; INSERT INTO t (u) VALUES ('w')",
    "INSERT INTO t VALUES (5, 'z'); INSERT INTO w VALUES (1); INSERT INTO w VALUES (2); DELETE FROM w",
    "INSERT INTO t VALUES (5, 'z'); INSERT INTO w VALUES (1); DELETE FROM w",
    "INSERT INTO t VALUES (5, 'z'); INSERT OR IGNORE INTO t VALUES (6, 'z'); UPDATE t SET u = 'x' WHERE id = 1; INSERT OR IGNORE INTO t VALUES (7, 'a')",
    "INSERT INTO tag VALUES (1); REPLACE INTO kind VALUES (1); SELECT * FROM tag",
    "INSERT INTO t VALUES (6, 'z'); REPLACE INTO t VALUES (3, 'c'), (NULL, 'w')",
    "INSERT INTO t VALUES (5, 'x'); REPLACE INTO t VALUES (6, 'x'); REPLACE INTO t VALUES (7, 'a')",
    "UPDATE t SET u = 'x' WHERE id = 1; REPLACE INTO t VALUES (7, 'a'); UPDATE t SET u = 'b2' WHERE id = 2; UPDATE t SET u = 'b' WHERE id = 2",
    "INSERT INTO c VALUES (5, 2, NULL); REPLACE INTO p VALUES (2, 'x', 0)",
    "INSERT INTO c VALUES (5, 2, NULL); DELETE FROM p WHERE id = 2; INSERT INTO c VALUES (6, 2, NULL)",
    "INSERT INTO t VALUES (5, 'z'); UPDATE other SET n = 2",
    "INSERT INTO t VALUES (20, 'z'); INSERT INTO kind VALUES (2)",
    // Only a statement that fires a trigger runs with recursive triggers off, and then REPLACE deletes rows unseen.
    "INSERT INTO pet VALUES (1); REPLACE INTO owner VALUES (1, 'x')",
    "INSERT INTO pet VALUES (1); REPLACE INTO owner VALUES (2, 'a')",
    "INSERT INTO badge VALUES (5, 'x'); REPLACE INTO badge VALUES (6, 'x'); REPLACE INTO badge VALUES (7, 'a')",
    "INSERT INTO badge VALUES (6, 'z'); REPLACE INTO badge VALUES (3, 'a'), (NULL, 'w')",
    "UPDATE c SET p = 2; DELETE FROM p WHERE id = 1",
    "INSERT INTO p VALUES (5, 'x', 7); INSERT INTO c VALUES (5, 5, NULL); UPDATE c SET n = 4 WHERE id = 5; UPDATE c SET n = 4 WHERE id = 5",
  ])("%s", (script) => {
    const texts = ["INSERT INTO other VALUES (1)", ...script.split("; "), ...LOOKS];
    plain.exec("BEGIN");
    try {
      expect(texts.map(inBranch)).toEqual(texts.map(onPlain));
    } finally {
      plain.exec("ROLLBACK");
      bench.abort(id(1));
    }
  });

  test("an automatic id follows an earlier row once the same call has deleted the last row", () => {
    onTestFinished(() => bench.abort(id(1)));
    inBranch("INSERT INTO t VALUES (5, 'z')");
    const call = sql("DELETE FROM t WHERE id = 9", "INSERT INTO t (u) VALUES ('w') RETURNING id");
    expect(resultsOf(bench.work(id(1), 1, call))[1]?.rows).toEqual([[6n]]);
  });
});

test("a later call that changes an earlier row's generated key breaks a deferred foreign key", () => {
  const bench = openBench(`CREATE TABLE room (code AS (floor * 10) UNIQUE, id INTEGER PRIMARY KEY, floor);
    CREATE TABLE guest (room REFERENCES room (code) DEFERRABLE INITIALLY DEFERRED)`);
  for (const text of ["INSERT INTO room VALUES (7, 1)", "INSERT INTO guest VALUES (10)", "UPDATE room SET floor = 2"])
    expect(describeAnswer(bench.work(id(1), 1, sql(text)))).toBe("ok");
  expect(describeAnswer(bench.prepare(id(1), null))).toMatch(/^CONSTRAINT: .*no row of room/);
});

test.each([
  ["CREATE UNIQUE INDEX names ON t (name)", /^CONFLICT: .*UNIQUE constraint failed: t\.name\. Begin again/],
  ["ALTER TABLE t RENAME name TO title", /^CONFLICT: .*the columns of the table t were changed/],
])("after an outside %s, an earlier row that no longer fits ends its branch", (migration, answer) => {
  const bench = openBench("CREATE TABLE t (id INTEGER PRIMARY KEY, name); INSERT INTO t VALUES (1, 'a')");
  bench.work(id(1), 1, sql("INSERT INTO t VALUES (2, 'a')"));
  bench.outside(migration);
  expect(describeAnswer(bench.work(id(1), 2, sql("SELECT 1")))).toMatch(answer);
});
