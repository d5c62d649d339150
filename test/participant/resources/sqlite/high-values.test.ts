/** AUTOINCREMENT never gives out an id that a committed row has had, whichever of the other branches abort. */

import { expect, onTestFinished, test, vi } from "vitest";
import { Rows } from "../../../../participant/resources/sqlite/rows/rows.ts";
import { type Bench, describeAnswer, id, redoOf, resultsOf, sql, voteOf } from "./bench.ts";
import { openBench } from "./open-bench.ts";

const SCHEMA = `CREATE TABLE Sale (id INTEGER PRIMARY KEY AUTOINCREMENT, tag UNIQUE); INSERT INTO Sale VALUES (10, 'first');
  CREATE TABLE fresh (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE plain (id INTEGER PRIMARY KEY, n);
  CREATE TRIGGER skips BEFORE INSERT ON Sale WHEN new.tag = 'skip' BEGIN SELECT RAISE(IGNORE); END;
  CREATE TRIGGER sells AFTER INSERT ON plain WHEN new.n > 0 BEGIN INSERT INTO Sale VALUES (new.n, NULL); END`;
const INSERT = "INSERT INTO Sale (tag) VALUES (NULL) RETURNING id";

const highValues = (bench: Bench): string =>
  bench.rows("SELECT name, seq FROM sqlite_sequence ORDER BY name").join(" ");

test.each([
  ["an insert", ["INSERT INTO Sale VALUES (11, NULL)"], 11],
  ["the highest of several inserts", ["INSERT INTO Sale VALUES (13, NULL), (11, NULL)"], 13],
  ["a trigger's insert", ["INSERT INTO plain (n) VALUES (12)"], 12],
  ["a row that is deleted again", ["INSERT INTO Sale VALUES (11, NULL)", "DELETE FROM Sale WHERE id = 11"], 11],
  ["a row that is ignored", ["INSERT OR IGNORE INTO Sale VALUES (14, 'first')"], 14],
  ["a lower id in a later call", ["INSERT INTO Sale VALUES (15, NULL)", "INSERT INTO Sale VALUES (12, NULL)"], 15],
  ["an id below the committed mark", ["INSERT INTO Sale VALUES (5, NULL)"], 10],
  ["an update of the id", ["UPDATE Sale SET id = 15 WHERE id = 10"], 10],
  ["an automatic id", [INSERT], 21],
])("beside a higher mark that aborts, %s leaves the mark of plain SQLite", (_, calls, highValue) => {
  const bench = openBench(SCHEMA);
  bench.work(id(1), 1, sql("INSERT INTO Sale VALUES (20, NULL)"));
  for (const [at, call] of calls.entries()) expect(voteOf(bench.work(id(2), at, sql(call)))).toBe("ok");
  bench.restart({ [id(2)]: redoOf(bench.prepare(id(2), null)) });
  bench.commit(id(2));
  expect(highValues(bench)).toBe(`Sale,${highValue}`);
});

test.each([
  ["an ignored id below the mark", "INSERT OR IGNORE INTO Sale VALUES (10, NULL)"],
  ["an id that a trigger has skipped", "INSERT OR IGNORE INTO Sale VALUES (30, 'skip')"],
])("a branch with only %s has changed nothing", (_, statement) => {
  expect(voteOf(openBench(SCHEMA).prepare(id(1), sql(statement)))).toBe("read-only");
});

test("a table's first mark comes with its first commit, and a lower mark that commits later does not replace it", () => {
  const bench = openBench(SCHEMA);
  for (const number of [1, 2, 3]) bench.prepare(id(number), sql("INSERT INTO fresh DEFAULT VALUES", INSERT));
  bench.abort(id(3));
  bench.commit(id(2));
  bench.commit(id(1));
  expect(highValues(bench)).toBe("Sale,12 fresh,2");
});

test("a branch's next id follows its own mark, also after its row has gone", () => {
  const bench = openBench(SCHEMA);
  bench.work(id(1), 1, sql(INSERT, "DELETE FROM Sale WHERE id = 11"));
  expect(resultsOf(bench.work(id(1), 2, sql(INSERT, INSERT))).map(({ rows }) => rows.join())).toEqual(["12", "13"]);
});

test("a row that an update has moved into a table without a mark gives it none", () => {
  const bench = openBench(`${SCHEMA}; INSERT INTO fresh VALUES (1); DELETE FROM sqlite_sequence WHERE name = 'fresh'`);
  bench.run(id(1), sql("UPDATE fresh SET id = 7"));
  expect(highValues(bench)).toBe("Sale,10");
});

test.each([
  ["lowers a mark", "UPDATE sqlite_sequence SET seq = 1"],
  ["deletes a mark", "DELETE FROM sqlite_sequence"],
  ["adds a mark for another table", "INSERT INTO sqlite_sequence VALUES ('plain', 5)"],
  ["adds a mark for no table", "INSERT INTO sqlite_sequence VALUES ('nothing', 5)"],
])("a trigger that %s is refused, also before a later statement", (_, write) => {
  const bench = openBench(`${SCHEMA}; CREATE TRIGGER meddles AFTER DELETE ON Sale BEGIN ${write}; END`);
  const answer = bench.prepare(id(1), sql("DELETE FROM Sale", "SELECT 1"));
  expect(describeAnswer(answer)).toMatch(/^STATEMENT_REFUSED: A trigger writes to sqlite_sequence/);
});

test("a trigger may raise a mark, beside rows of sqlite_sequence that belong to no table", () => {
  const bench = openBench(`${SCHEMA}; INSERT INTO sqlite_sequence VALUES ('dropped', 3);
    CREATE TRIGGER raises AFTER DELETE ON Sale BEGIN UPDATE sqlite_sequence SET seq = 50 WHERE name = 'Sale'; END`);
  bench.run(id(1), sql("DELETE FROM Sale"));
  expect(highValues(bench)).toBe("Sale,50 dropped,3");
});

test("a reader of the ids above its last one waits for a lower id, if it reads within a transaction", () => {
  const bench = openBench(SCHEMA);
  bench.work(id(1), 1, sql(INSERT));
  bench.run(id(2), sql(INSERT));
  expect(voteOf(bench.work(id(3), 1, sql("SELECT id FROM Sale WHERE id > 10"), true))).toBe("blocked");
});

test("an automatic id passes the highest mark of the others, whichever branch has it", () => {
  const bench = openBench(SCHEMA);
  for (const highValue of [30, 20]) bench.work(id(highValue), 1, sql(`INSERT INTO Sale VALUES (${highValue}, NULL)`));
  expect(resultsOf(bench.work(id(40), 1, sql(INSERT)))[0]!.rows.join()).toBe("31");
});

test("ROLLBACK TO takes the branch's own mark back", () => {
  const bench = openBench(SCHEMA);
  bench.work(id(1), 1, sql("SAVEPOINT s", INSERT));
  expect(resultsOf(bench.work(id(1), 2, sql("ROLLBACK TO s", INSERT)))[1]!.rows.join()).toBe("11");
});

test.each([
  ["1000.5", 1001],
  ["'1000'", 1001],
  ["NULL", 11],
])("a mark that the application has set to %s counts as SQLite counts it", (highValue, next) => {
  const bench = openBench(`${SCHEMA}; UPDATE sqlite_sequence SET seq = ${highValue}`);
  bench.run(id(1), sql("INSERT INTO Sale VALUES (5, NULL)", "DELETE FROM Sale WHERE id = 5"));
  bench.run(id(2), sql("UPDATE Sale SET tag = 'other'"));
  expect(bench.run(id(3), sql(INSERT))[0]!.rows.join()).toBe(`${next}`);
});

test("the process stops if a high value would not cover an inserted id", () => {
  const bench = openBench(`${SCHEMA}; DELETE FROM Sale; UPDATE sqlite_sequence SET seq = 9`);
  const stuck = vi.spyOn(Rows.prototype, "sequence").mockReturnValue(9n);
  onTestFinished(() => stuck.mockRestore());
  const insert = sql("INSERT INTO Sale VALUES (10, NULL)");
  expect(() => bench.prepare(id(1), insert)).toThrow("a high value covers each inserted id");
});

test("the id of the committed mark may be inserted again", () => {
  const bench = openBench(`${SCHEMA}; DELETE FROM Sale`);
  bench.run(id(1), sql("INSERT INTO Sale VALUES (10, NULL)"));
  expect(highValues(bench)).toBe("Sale,10");
});
