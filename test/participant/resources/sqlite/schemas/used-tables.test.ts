/** Only the tables that branches use get nemcon's triggers. */

import SqliteDatabase from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import {
  mayStoreIn,
  parseVirtualTable,
} from "../../../../../participant/resources/sqlite/statements/virtual-tables.ts";
import { Bench, describeAnswer, id, redoOf, sql, voteOf } from "../bench.ts";
import { openBench } from "../open-bench.ts";

const SCHEMA = `CREATE TABLE parent (id INTEGER PRIMARY KEY, n); CREATE TABLE child (id INTEGER PRIMARY KEY, parent REFERENCES parent);
  CREATE TABLE log (n); CREATE TABLE logged (n); CREATE TABLE other (n); CREATE VIEW shown AS SELECT * FROM other;
  CREATE TRIGGER logs AFTER INSERT ON logged BEGIN INSERT INTO log VALUES (new.n); END; INSERT INTO parent VALUES (1, 0);`;

function guarded(bench: Bench): string {
  return bench.rows("SELECT DISTINCT tbl_name FROM sqlite_schema WHERE name LIKE 'nemcon_guard%' ORDER BY 1").join();
}

test.each([
  ["SELECT 1", ""],
  ["SELECT * FROM shown", "other"],
  ["INSERT INTO logged VALUES (1)", "log,logged"],
  ["INSERT INTO parent VALUES (2, 0), (3, 0)", "parent"],
  ["UPDATE parent SET n = 1 WHERE id = 1", "parent"],
  ["INSERT INTO child VALUES (1, 1)", "child,parent"],
  ["DELETE FROM parent WHERE id = 1", "child,parent"],
])("%s gives triggers to the tables that it reaches, and a restart keeps them", (statement, tables) => {
  const bench = openBench(SCHEMA);
  bench.run(id(1), sql(statement));
  expect(guarded(bench)).toBe(tables);
  bench.restart();
  expect(guarded(bench)).toBe(tables);
});

test("a statement with an unknown name does not make later ones see the new triggers", () => {
  const bench = openBench(SCHEMA);
  bench.run(id(1), sql("SELECT * FROM other"));
  expect(voteOf(bench.prepare(id(2), sql("DELETE FROM missing")))).toBe("STATEMENT_FAILED");
  expect(describeAnswer(bench.prepare(id(3), sql("INSERT INTO other VALUES (1)")))).toBe("yes");
});

test("new triggers for one table abort no branch that has scanned another", () => {
  const bench = openBench(SCHEMA);
  bench.work(id(1), 1, sql("SELECT * FROM other", "INSERT INTO other VALUES (1)"));
  const votes = bench.prepareAll([
    { transaction: id(2), operations: sql("UPDATE parent SET n = 1") },
    { transaction: id(3), operations: sql("INSERT INTO logged VALUES (1)") },
  ]);
  expect([...votes, bench.prepare(id(1), null)].map(describeAnswer)).toEqual(["yes", "yes", "yes"]);
});

test.each([
  ["INSERT INTO other VALUES (1)", "CONFLICT"],
  ["DROP TABLE other; CREATE TABLE other (n); INSERT INTO other VALUES (1)", "CONFLICT"],
  ["INSERT INTO log VALUES (1)", "yes"],
])("after a table's very first scan, an outside %s gives %s", (write, vote) => {
  const bench = openBench(SCHEMA);
  bench.work(id(1), 1, sql("SELECT * FROM other", "INSERT INTO parent VALUES (5, 0)"));
  bench.outside(write);
  bench.run(id(2), sql("SELECT * FROM logged"));
  expect(voteOf(bench.prepare(id(1), null))).toBe(vote);
});

test.each([
  ["INSERT INTO other VALUES (1)", "CONFLICT"],
  ["", "yes"],
])("a function that has scanned a table before it had triggers, and the outside write '%s', give %s", (write, vote) => {
  const bench = openBench(SCHEMA);
  bench.define({ count: { run: (branch) => branch.sql("INSERT INTO log SELECT count(*) FROM other") } });
  bench.beforeVote = () => bench.outside(write);
  expect(voteOf(bench.prepare(id(1), [{ kind: "call", name: "count", arguments: {} }]))).toBe(vote);
  expect(guarded(bench)).toBe("log,other");
});

test.each([
  ["vec0", "likeness_meta"],
  ["unheard_of", ""],
])(
  "the storage of a virtual table of the extension %s loses its triggers, and no branch can name it",
  (module, usable) => {
    const bench = openBench("CREATE TABLE likeness_chunks (n); CREATE TABLE likeness_meta (n)");
    bench.run(id(1), sql("SELECT * FROM likeness_chunks, likeness_meta"));
    const db = new SqliteDatabase(bench.file).unsafeMode(true);
    db.exec(`PRAGMA writable_schema = ON;
    INSERT INTO sqlite_schema VALUES ('table', 'likeness', 'likeness', 0, 'CREATE VIRTUAL TABLE likeness USING ${module}(v)')`).close();
    bench.restart();
    expect(guarded(bench)).toBe(usable);
    for (const statement of ["SELECT * FROM likeness_chunks", "DELETE FROM 'likeness_chunks'"])
      expect(describeAnswer(bench.prepare(id(2), sql(statement)))).toMatch(/^STATEMENT_REFUSED: likeness_chunks/);
  },
);

test.each([
  ["DELETE FROM parent WHERE id = 1", "late,parent"],
  ["SELECT * FROM parent", "parent"],
])("a new child table beside a prepared %s leaves triggers on %s", (statement, tables) => {
  const bench = openBench("CREATE TABLE parent (id INTEGER PRIMARY KEY); INSERT INTO parent VALUES (1)");
  const redo = redoOf(bench.prepareHolding(id(1), sql(statement)));
  bench.outside("CREATE TABLE late (parent REFERENCES parent)");
  bench.restart({ [id(1)]: redo });
  expect(guarded(bench)).toBe(tables);
});

test("a branch that was prepared without triggers gets them at a start, also on its parent", () => {
  const bench = new Bench(SCHEMA, "cheapest", "detected");
  onTestFinished(() => bench.close());
  bench.run(id(1), sql("INSERT INTO child VALUES (1, 1)"));
  const redo = redoOf(bench.prepare(id(2), sql("DELETE FROM child WHERE id = 1", "SELECT * FROM other")));
  bench.outsideWrites = "refused";
  bench.restart({ [id(2)]: redo });
  expect(guarded(bench)).toBe("child,other,parent");
  expect(bench.outsideRun("DELETE FROM child", [])).toMatch(/^Refused by nemcon/);
});

test.each([
  ["likeness_vector_chunks00", false],
  ["likeness_info", false],
  ["likeness_information", true],
  ["likeness_more_info", true],
])("beside a table of sqlite-vec, %s is the application's own: %s", (table, isOwn) => {
  const virtual = parseVirtualTable("Likeness", "CREATE VIRTUAL TABLE Likeness USING vec0(v)");
  expect(mayStoreIn(virtual, table)).toBe(!isOwn);
});
