/** The pragmas under which a branch computes, and the state of a connection that it keeps between its calls. */

import SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import { pragmasOf } from "../../../../../node/enlist/routes/sqlite/pragmas.ts";
import { missingSettings } from "../../../../../participant/resources/sqlite/index.ts";
import { describeAnswer, id, redoOf, resultsOf, sql, voteOf } from "../bench.ts";
import { openBench } from "../open-bench.ts";

const SCHEMA = `CREATE TABLE item (id INTEGER PRIMARY KEY, n); CREATE TABLE log (n);
  CREATE TABLE part (id INTEGER PRIMARY KEY, item INTEGER REFERENCES item ON DELETE CASCADE);
  INSERT INTO item VALUES (1, 0), (2, 0), (3, 0); INSERT INTO part VALUES (1, 1);
  CREATE TRIGGER passed_on AFTER UPDATE ON item BEGIN UPDATE item SET n = new.n WHERE id = new.id + 1; END;
  CREATE TRIGGER removed AFTER DELETE ON item BEGIN INSERT INTO log VALUES (old.id); END;
  CREATE TRIGGER harmless AFTER INSERT ON item BEGIN INSERT INTO log VALUES (new.id); END;`;

function joined(pragma: string, statement: string) {
  const own = new SqliteDatabase(":memory:");
  const comment = pragmasOf(own);
  own.pragma(pragma);
  const operations = sql(comment() + statement);
  own.close();
  return operations;
}

test("a setting that is not given is named with the triggers and tables for which it matters", () => {
  const { file } = openBench(SCHEMA);
  expect(missingSettings(file, {})).toEqual([
    expect.stringMatching(/recursiveTriggers.*: passed_on, removed\.$/),
    expect.stringMatching(/foreignKeys.*: part\.$/),
  ]);
  expect(missingSettings(file, { recursiveTriggers: "off", foreignKeys: "on" })).toEqual([]);
  expect(missingSettings(openBench("CREATE TABLE t (id PRIMARY KEY, up REFERENCES t)").file, {})).toEqual([]);
});

test.each([
  [{}, "UPDATE item SET n = 1 WHERE id = 1", /REFUSED.*--recursive-triggers off/],
  [{ recursiveTriggers: "off" }, "DELETE FROM item WHERE id = 1", /REFUSED.*--foreign-keys on or off/],
  [{ recursiveTriggers: "off", foreignKeys: "on" }, "DELETE FROM item WHERE id = 1", /^yes/],
  [{ recursiveTriggers: "off" }, "INSERT INTO item VALUES (4, 0)", /^yes/],
  [{}, "INSERT INTO part VALUES (2, 1)", /^yes/],
] as const)("after a migration, with the settings %j, %s gives %s", (settings, statement, answer) => {
  const bench = openBench("CREATE TABLE earlier (n)", { ...settings, needsPragmas: true });
  new SqliteDatabase(bench.file).exec(SCHEMA).close();
  expect(describeAnswer(bench.prepare(id(1), sql(statement)))).toMatch(answer);
});

test("a joined statement recurses as its service's connection does, between statements that do otherwise", () => {
  const bench = openBench(SCHEMA);
  const runs = [
    joined("recursive_triggers = OFF", "UPDATE item SET n = 1 WHERE id = 1"),
    sql("UPDATE item SET n = 2 WHERE id = 1"),
  ];
  const seen = [...runs, ...runs].map((operations, at) => {
    bench.run(id(at + 1), operations);
    return bench.rows("SELECT n FROM item").join();
  });
  expect(seen).toEqual(["1,1,0", "2,2,2", "1,1,2", "2,2,2"]);
});

test.each([
  ["foreign_keys = OFF", "on", "DELETE FROM item WHERE id = 1", /REFUSED.*--foreign-keys off/],
  ["foreign_keys = OFF", "on", "INSERT INTO part VALUES (2, 1)", /^yes/],
  ["foreign_keys = OFF", "off", "DELETE FROM item WHERE id = 1", /^yes/],
  ["foreign_keys = ON", "off", "INSERT INTO part VALUES (2, 9)", /REFUSED.*--foreign-keys on/],
  ["foreign_keys = ON", "off", "INSERT INTO log VALUES (1)", /^yes/],
  ["case_sensitive_like = ON", "on", "DELETE FROM log WHERE n LIKE 'a'", /REFUSED.*GLOB/],
  ["case_sensitive_like = ON", "on", "DELETE FROM log WHERE n GLOB 'a'", /^read-only/],
] as const)(
  "a service with %s, at a participant with foreign keys %s: %s gives %s",
  (pragma, foreignKeys, statement, answer) => {
    expect(describeAnswer(openBench(SCHEMA, { foreignKeys }).prepare(id(1), joined(pragma, statement)))).toMatch(
      answer,
    );
  },
);

test.each(["UPDATE part SET item = 9 WHERE id = 1", "REPLACE INTO part VALUES (1, 9)"])(
  "a branch that voted without foreign keys commits after a start with them: %s",
  (statement) => {
    const bench = openBench(SCHEMA, { foreignKeys: "off" });
    const redo = redoOf(bench.prepare(id(1), sql(statement)));
    bench.settings = {};
    bench.restart({ [id(1)]: redo });
    bench.commit(id(1));
    expect(bench.rows("SELECT item FROM part")).toEqual([[9n]]);
  },
);

test("total_changes() is refused once an earlier call has written", () => {
  const bench = openBench(SCHEMA);
  expect(voteOf(bench.work(id(1), 1, sql("INSERT INTO log VALUES (1)", "SELECT total_changes()")))).toBe("ok");
  expect(voteOf(bench.work(id(1), 2, sql("SELECT total_changes()")))).toBe("STATEMENT_REFUSED");
});

test("a word that SQLite reads as a value is no column, even if one has its name", () => {
  const bench = openBench(`CREATE TABLE t (id INTEGER PRIMARY KEY, "null", n); INSERT INTO t VALUES (1, 5, 0)`);
  expect(resultsOf(bench.prepare(id(1), sql("UPDATE t SET n = 1 WHERE id = 1 RETURNING null")))[0]?.rows).toEqual([
    [null],
  ]);
});

test("a table may be named like the list of values with which its rows are written", () => {
  const bench = openBench("CREATE TABLE v (column1); INSERT INTO v VALUES (1), (2)");
  bench.run(id(1), sql("UPDATE v SET column1 = 0"));
  expect(bench.rows("SELECT * FROM v").join()).toBe("0,0");
});

test("a unique index may have strings in double quotes, as other builds of SQLite allow", () => {
  const bench = openBench(
    `CREATE TABLE t (k, s); CREATE UNIQUE INDEX x ON t ("lower"(k), ifnull("s", '')) WHERE "t".s = 'on'`,
  );
  const db = new SqliteDatabase(bench.file).unsafeMode(true);
  db.exec(
    `PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, char(39), char(34)) WHERE name = 'x'`,
  ).close();
  bench.restart();
  for (const number of [1, 2]) bench.run(id(number), sql("REPLACE INTO t VALUES ('a', 'on')"));
  expect(bench.rows("SELECT rowid FROM t")).toEqual([[2n]]);
});
