/** SQLite judges each write whose table has a clause that planning does not know, and keys compare as their indexes do. */

import { expect, test } from "vitest";
import { describeAnswer, id, sql, voteOf } from "../bench.ts";
import { openBench } from "../open-bench.ts";

const INSERT = "INSERT INTO t (a, b) VALUES (1, 2)";

test.each([
  "CREATE TABLE t (a, b)",
  `CREATE TABLE "t" ([a] DECIMAL(10, 2) CONSTRAINT c NOT NULL DEFAULT -1 UNIQUE, 'b' DOUBLE PRECISION NULL, c DEFAULT NULL)`,
  "CREATE TABLE t (a INTEGER PRIMARY KEY ASC, b COLLATE nocase DEFAULT (abs(1) + 1))",
  "CREATE TABLE t (a INT, b ANY, CONSTRAINT k PRIMARY KEY (a DESC, b), UNIQUE (b)) STRICT, WITHOUT ROWID",
  "CREATE TABLE t (a PRIMARY KEY, b, c REFERENCES t (a) ON DELETE SET NULL ON UPDATE NO ACTION NOT DEFERRABLE UNIQUE); ALTER TABLE t ADD d",
  "CREATE TABLE t (a PRIMARY KEY, b, c, FOREIGN KEY (c) REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
  "CREATE TABLE t (a, b); CREATE UNIQUE INDEX IF NOT EXISTS main.i ON t (a DESC, b); CREATE INDEX j ON t (b)",
])("an insert is planned in: %s", (schema) => {
  const bench = openBench(schema);
  bench.run(id(1), sql(INSERT));
  expect(bench.resource.ways).toMatchObject({ planned: 1, alone: 0 });
});

test.each([
  "(a CHECK (a > 0), b)",
  "(a, b, CHECK (a > 0))",
  "(a, b, CONSTRAINT c CHECK (a > 0))",
  "(a, b, UNIQUE (a) CHECK (a > 0))",
  "(a, b, c INT AS (a))",
  "(a, b, c GENERATED ALWAYS AS (a) STORED)",
  "(a NOT NULL ON CONFLICT REPLACE, b)",
  "(a INTEGER PRIMARY KEY ON CONFLICT FAIL, b)",
  "(a, b, UNIQUE (a) ON CONFLICT ABORT)",
  "(a, b, UNIQUE (a COLLATE NOCASE))",
  "(a, b, PRIMARY KEY (a COLLATE RTRIM)) WITHOUT ROWID",
  "(a UNIQUE, b, c REFERENCES t (a) MATCH FULL)",
  "(a, b); CREATE INDEX i ON t (a COLLATE NOCASE)",
  "(a, b); CREATE INDEX i ON t (abs(a))",
  "(a, b); CREATE INDEX i ON t (a) WHERE b",
])("an insert is left to SQLite in: %s", (definition) => {
  const bench = openBench(`CREATE TABLE t ${definition}`);
  bench.run(id(1), sql(INSERT));
  expect(bench.resource.ways).toMatchObject({ planned: 0, alone: 1 });
});

test("the default of a rowid is ignored", () => {
  const bench = openBench("CREATE TABLE t (id INTEGER PRIMARY KEY DEFAULT 0, a, b); INSERT INTO t (id) VALUES (7)");
  bench.run(id(1), sql(INSERT));
  expect(bench.rows("SELECT id FROM t")).toEqual([[7n], [8n]]);
});

const LAX_KEY = `CREATE TABLE t (name TEXT, n, PRIMARY KEY (name COLLATE NOCASE)) WITHOUT ROWID; INSERT INTO t VALUES ('Ann', 1)`;
const EXACT_KEY = `CREATE TABLE t (name TEXT COLLATE NOCASE, n, PRIMARY KEY (name COLLATE BINARY)) WITHOUT ROWID;
  INSERT INTO t VALUES ('Ann', 1);`;

test("a key that its index holds equal to a row's is refused before the vote", () => {
  expect(voteOf(openBench(LAX_KEY).prepare(id(1), sql("INSERT INTO t VALUES ('ann', 2)")))).toBe("CONSTRAINT");
});

test.each([
  [LAX_KEY, "UPDATE t SET name = 'ann'", ["ann,1"]],
  [LAX_KEY, "REPLACE INTO t VALUES ('ann', 2)", ["ann,2"]],
  [EXACT_KEY, "INSERT INTO t VALUES ('ann', 2)", ["Ann,1", "ann,2"]],
  [`${EXACT_KEY} INSERT INTO t VALUES ('ann', 2)`, "UPDATE t SET n = 3 WHERE n = 2", ["Ann,1", "ann,3"]],
  [`${EXACT_KEY} INSERT INTO t VALUES ('ann', 2)`, "DELETE FROM t WHERE n = 2", ["Ann,1"]],
])("a commit finds rows by the collation of their key: %#", (schema, statement, rows) => {
  const bench = openBench(schema);
  bench.run(id(1), sql(statement));
  expect(bench.rows("SELECT * FROM t").map(String)).toEqual(rows);
});

test("a unique index on the key's columns with another collation has locks and guards of its own", () => {
  const bench = openBench(`${EXACT_KEY} CREATE UNIQUE INDEX i ON t (name)`);
  expect(voteOf(bench.work(id(1), 1, sql("SELECT n FROM t WHERE name = 'ANN'")))).toBe("ok");
  expect(voteOf(bench.prepare(id(2), sql("UPDATE t SET n = 2 WHERE name = 'Ann'")))).toBe("CONFLICT");
  expect(voteOf(bench.prepare(id(3), sql("INSERT INTO t VALUES ('Bob', 2)")))).toBe("yes");
  expect(bench.outsideRun("INSERT INTO t VALUES ('bob', 3)", [])).toContain("Refused by nemcon");
});

test("a parent's key is guarded against another spelling that its index tells apart", () => {
  const bench = openBench(`${EXACT_KEY} CREATE TABLE c (name TEXT REFERENCES t)`);
  expect(voteOf(bench.prepare(id(1), sql("INSERT INTO c VALUES ('Ann')")))).toBe("yes");
  expect(bench.outsideRun("UPDATE t SET name = 'ann'", [])).toContain("Refused by nemcon");
});

const BROKEN = "CAST(x'ff' AS TEXT)";
const BROKEN_KEY = `CREATE TABLE t (name TEXT PRIMARY KEY, n UNIQUE) WITHOUT ROWID; INSERT INTO t VALUES (${BROKEN}, 1), ('a', 2);
  CREATE TABLE u (v UNIQUE); INSERT INTO u VALUES (${BROKEN})`;

test.each([
  `INSERT INTO t VALUES ('b' || ${BROKEN}, 3)`,
  `UPDATE t SET name = name || ${BROKEN} WHERE n = 2`,
  "UPDATE t SET n = 3 WHERE n = 1",
  "UPDATE t SET name = 'b' WHERE n = 1",
  "DELETE FROM t",
  "REPLACE INTO t VALUES ('b', 1)",
  `REPLACE INTO u VALUES (${BROKEN})`,
])("a write that meets a key which is not UTF-8 is refused: %s", (statement) => {
  const bench = openBench(BROKEN_KEY, { recursiveTriggers: "off" });
  const undo = "DELETE FROM u WHERE rowid > 1";
  expect(describeAnswer(bench.prepare(id(1), sql(statement, undo)))).toMatch(/^STATEMENT_REFUSED.*not UTF-8/);
});

test("a key may have U+FFFD itself, or be a BLOB that is not UTF-8", () => {
  const bench = openBench(BROKEN_KEY);
  bench.run(id(1), sql("INSERT INTO t VALUES (char(65533), 3), (x'ff', 4)"));
  expect(bench.rows("SELECT count(*) FROM t")).toEqual([[4n]]);
});

test("a read of a row whose key is not UTF-8 notices an outside write to it", () => {
  const bench = openBench(`${BROKEN_KEY}; ALTER TABLE t ADD more`);
  bench.work(id(1), 1, sql("SELECT more FROM t WHERE n = 1"));
  bench.outside("UPDATE t SET more = 1 WHERE n = 1");
  expect(voteOf(bench.prepare(id(1), null))).toBe("CONFLICT");
});

test.each([
  ["CREATE TABLE Ä (v); CREATE TABLE ä (v)", "INSERT INTO Ä VALUES (1)"],
  ["CREATE TABLE Ä (v); CREATE TABLE ä (v)", "INSERT INTO ä VALUES (1)"],
  ["CREATE TABLE t (Ä, ä)", "INSERT INTO t (ä) VALUES (1)"],
  [
    "CREATE TABLE Ä (v); CREATE TABLE ä (v); CREATE TABLE t (v); CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO Ä VALUES (1); END",
    "INSERT INTO t VALUES (1)",
  ],
])("names that only SQLite tells apart are refused: %s; %s", (schema, statement) => {
  expect(describeAnswer(openBench(schema).prepare(id(1), sql(statement)))).toContain("Ä and ä differ only");
});

test("a write to a view does not reach the table whose name differs only in its case", () => {
  const bench = openBench(`CREATE TABLE ä (v); CREATE TABLE t (v); CREATE VIEW Ä AS SELECT v FROM t;
    CREATE TRIGGER g INSTEAD OF INSERT ON Ä BEGIN INSERT INTO t VALUES (1); END`);
  bench.run(id(1), sql("INSERT INTO Ä VALUES (1)"));
  expect([bench.rows("SELECT * FROM t"), bench.rows("SELECT * FROM ä")]).toEqual([[[1n]], []]);
});
