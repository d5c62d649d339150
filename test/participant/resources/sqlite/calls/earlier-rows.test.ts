/** A call gets back only those earlier rows of its branch that it can notice, and runs again only if it has missed one. */

import { expect, onTestFinished, test, vi } from "vitest";
import type { WorkConnection } from "../../../../../participant/resources/sqlite/prepare/connection.ts";
import { EarlierRows } from "../../../../../participant/resources/sqlite/prepare/earlier-rows.ts";
import { TouchedRows } from "../../../../../participant/resources/sqlite/prepare/touched-rows.ts";
import { unpackRedo } from "../../../../../participant/resources/sqlite/rows/redo.ts";
import { Rows } from "../../../../../participant/resources/sqlite/rows/rows.ts";
import { BranchSize } from "../../../../../participant/resources/sqlite/rows/size.ts";
import { Bench, describeAnswer, id, redoOf, type Sql, sql } from "../bench.ts";
import { change, openMemory } from "../rows/memory.ts";
import { prepare, work } from "./shop.ts";

const SCHEMA = `CREATE TABLE p (id INTEGER PRIMARY KEY, tag UNIQUE); INSERT INTO p VALUES (1, 'a'), (2, 'b'), (5, 'e');
  CREATE TABLE c (id INTEGER PRIMARY KEY, p INTEGER REFERENCES p); CREATE TABLE t (id INTEGER PRIMARY KEY, tag UNIQUE, n);
  INSERT INTO t VALUES (1, 'a', 0), (2, 'b', 0), (5, 'e', 0); CREATE TABLE w (id INTEGER PRIMARY KEY, n) WITHOUT ROWID;
  CREATE TABLE late (id INTEGER PRIMARY KEY, p INTEGER REFERENCES p DEFERRABLE INITIALLY DEFERRED);
  CREATE TABLE k (id TEXT PRIMARY KEY, tag UNIQUE)`;
const EDITS = "UPDATE t SET n = 1";
const OTHER = "INSERT INTO w VALUES (1, 0)";

function open(recursiveTriggers: "on" | "off" = "on"): Bench {
  // Only a statement that fires a trigger sets the connection's recursion.
  const script = `${SCHEMA}; CREATE TRIGGER fires AFTER INSERT ON w BEGIN SELECT 1; END`;
  const bench = new Bench(script, "alone", "refused", { recursiveTriggers });
  onTestFinished(() => bench.close());
  // New guard triggers count as an outside write, after which a branch gets all its rows back.
  bench.run(id(9), sql("SELECT 1 FROM p, c, t, w, k, late"));
  return bench;
}

/** @returns the rows that were back in each run of the last call */
function runsOf(bench: Bench, earlier: readonly string[], last: readonly Sql[]): string[] {
  expect(describeAnswer(work(bench, 1, sql(...earlier)))).toBe("ok");
  const spy = vi.spyOn(EarlierRows.prototype, "putBack");
  onTestFinished(() => spy.mockRestore());
  expect(describeAnswer(work(bench, 1, sql(...last)))).toBe("ok");
  return Array.from(new Set(spy.mock.contexts as EarlierRows[]), ({ present }) =>
    Array.from(present.keys(), ({ table, key }) => `${table}${String(key[0])}`)
      .toSorted()
      .join(" "),
  );
}

test.each<[string, string[], Sql[], string[]]>([
  ["an update gets its own row", [EDITS], ["UPDATE t SET n = 2 WHERE id = 1"], ["t1"]],
  ["a delete of another row than the last needs no more", [EDITS], ["DELETE FROM t WHERE id = 2"], ["t2"]],
  ["an insert gets the last row at once", [EDITS], ["INSERT INTO t (n) VALUES (0)"], ["t5"]],
  [
    "an insert gets no row if the last one is unchanged",
    ["UPDATE t SET n = 1 WHERE id < 5"],
    ["INSERT INTO t (n) VALUES (0)"],
    [""],
  ],
  [
    "an insert gets the branch's own last row",
    ["INSERT INTO c VALUES (1, NULL), (2, NULL)"],
    ["INSERT INTO c (p) VALUES (NULL)"],
    ["c2"],
  ],
  [
    "an insert gets all rows once the last one is gone",
    [EDITS, "DELETE FROM t WHERE id = 5"],
    ["INSERT INTO t (n) VALUES (0)"],
    ["t1 t2 t5"],
  ],
  [
    "an insert gets its parent at once",
    ["INSERT INTO p VALUES (7, NULL), (8, NULL)"],
    [["INSERT INTO c (p) VALUES (?)", ["7"]]],
    ["p7"],
  ],
  [
    "an insert gets a parent that its text names in a second run",
    ["INSERT INTO p VALUES (7, NULL), (8, NULL)"],
    ["INSERT INTO c (p) VALUES (7)"],
    ["", "p7"],
  ],
  ["an insert into a table without rowids needs no row", [OTHER, EDITS], ["INSERT INTO w VALUES (2, 0)"], [""]],
  [
    "an upsert of the last row needs no other",
    [EDITS],
    ["INSERT INTO t VALUES (5, NULL, 0), (9, NULL, 0) ON CONFLICT DO UPDATE SET n = 3"],
    ["t5"],
  ],
  [
    "an upsert that moves another row needs only that",
    [EDITS],
    ["INSERT INTO t VALUES (1, NULL, 0), (9, NULL, 0) ON CONFLICT DO UPDATE SET id = 3"],
    ["t5", "t1 t5"],
  ],
  [
    "a REPLACE needs only what it meets",
    [EDITS, "UPDATE p SET tag = upper(tag)"],
    ["REPLACE INTO p VALUES (9, 'z')"],
    ["p5"],
  ],
])("%s", (_, earlier, last, runs) => {
  expect(runsOf(open(), earlier, last)).toEqual(runs);
});

test.each([
  ["one row of a table without children", "REPLACE INTO t VALUES (9, 'z', 0)", ["t5"]],
  ["several rows", "REPLACE INTO t VALUES (9, 'z', 0), (10, 'y', 0)", ["t5", "t1 t2 t5"]],
])("without recursive triggers, a REPLACE of %s gets the rows that it may have removed", (_, statement, runs) => {
  expect(runsOf(open("off"), [OTHER, EDITS], [statement])).toEqual(runs);
});

test("a call that keeps missing rows gets all of them in its fourth run", () => {
  const earlier = [
    "UPDATE t SET tag = upper(tag)",
    "INSERT INTO t VALUES (6, 'f', 0)",
    "INSERT INTO k VALUES ('q', 'x')",
  ];
  const upserts = ["A", "B", "E", "f"].map((tag) => `INSERT OR IGNORE INTO t VALUES (0, '${tag}', 0)`);
  expect(runsOf(open(), earlier, upserts)).toEqual(["t6", "t1 t6", "t1 t2 t6", "k1 t1 t2 t5 t6"]);
});

test("a failure, and a deferred key that seems broken, are checked with all rows", () => {
  const bench = open();
  expect(runsOf(bench, [EDITS], ["INSERT INTO late VALUES (1, 9)"])).toEqual(["", "t1 t2 t5"]);
  bench.abort(id(1));
  work(bench, 1, sql("INSERT INTO p VALUES (7, NULL)", "UPDATE t SET n = 1 WHERE id = 1"));
  expect(describeAnswer(work(bench, 1, sql("INSERT INTO late VALUES (1, 3 + 4)")))).toBe("ok");
  expect(describeAnswer(prepare(bench, 1, null))).toBe("yes");
});

test("a join follows the branch's own values", () => {
  const earlier = ["INSERT INTO c VALUES (1, 2), (2, 1)", "UPDATE p SET tag = upper(tag)"];
  expect(runsOf(open(), earlier, ["SELECT p.tag FROM c JOIN p ON p.id = c.p WHERE c.id = 1"])).toEqual(["c1 p2"]);
});

test("without recursive triggers, an insert of several rows needs no more than with them", () => {
  expect(runsOf(open("off"), [OTHER, EDITS], ["INSERT INTO t (n) VALUES (1), (2)"])).toEqual(["t5"]);
});

test("a call collects only the rows that it has written, and an unchanged one is not counted again", () => {
  const bench = open();
  work(bench, 1, sql(EDITS));
  const [effects, sizes] = [vi.spyOn(TouchedRows.prototype, "effectOn"), vi.spyOn(BranchSize.prototype, "add")];
  onTestFinished(() => [effects, sizes].forEach((spy) => spy.mockRestore()));
  const bytesOf = (statement: string): number => {
    work(bench, 1, sql(statement));
    return sizes.mock.lastCall![0];
  };
  expect([bytesOf("UPDATE t SET n = 2 WHERE id = 1"), bytesOf("UPDATE t SET n = 'abc' WHERE id = 1")]).toEqual([0, 3]);
  work(bench, 1, sql("UPDATE t SET n = n"));
  expect(effects.mock.results.map(({ value }) => (value as { fresh: unknown[] }).fresh.length)).toEqual([1, 1, 0]);
});

test("a call that only reads earlier rows reads none of them again", () => {
  const bench = open();
  work(bench, 1, sql(EDITS));
  const reads = vi.spyOn(Rows.prototype, "read");
  onTestFinished(() => reads.mockRestore());
  work(bench, 1, sql("SELECT total(n) FROM t"));
  expect(reads).not.toHaveBeenCalled();
});

test("a table whose changes are all taken back leaves the redo", () => {
  const bench = open();
  work(bench, 1, sql(EDITS, OTHER));
  work(bench, 1, sql("UPDATE t SET n = 0"));
  expect([...unpackRedo(redoOf(prepare(bench, 1, null))).signatures.keys()]).toEqual(["w"]);
});

test.each([
  ["an update locks only its first and last values", "on", ["UPDATE t SET tag = 'x' WHERE id = 1"], []],
  [
    "a later update of another column adds none",
    "on",
    ["UPDATE t SET tag = 'x' WHERE id = 1", "UPDATE t SET n = 1 WHERE id = 1"],
    [],
  ],
  [
    "a REPLACE of another table adds none",
    "off",
    ["UPDATE t SET tag = 'x' WHERE id = 1", "INSERT INTO k VALUES ('q', 'y')", "REPLACE INTO c VALUES (1, NULL)"],
    [],
  ],
  [
    "two updates lock a value in between",
    "on",
    ["UPDATE t SET tag = 'x' WHERE id = 1", "UPDATE t SET tag = 'y' WHERE id = 1"],
    ["x"],
  ],
  [
    "a row that came and went locks its value",
    "on",
    ["INSERT INTO k VALUES (NULL, 'x')", "DELETE FROM k WHERE rowid = 1"],
    ["x"],
  ],
  [
    "a row that REPLACE has removed again locks its value",
    "off",
    ["INSERT INTO k VALUES ('q', 'x')", "REPLACE INTO k VALUES ('q', 'y')"],
    ["x"],
  ],
] as const)("%s", (_, recursion, statements, passed) => {
  const bench = open(recursion);
  work(bench, 1, sql(OTHER));
  expect(describeAnswer(work(bench, 1, sql(...statements)))).toBe("ok");
  const shared = bench.resource
    .locks(id(1))
    .flatMap((lock) => /^share: the value (\w) of \w's unique key \w+_(t_1|k_2)/.exec(lock)?.[1] ?? []);
  expect(shared).toEqual(passed);
});

test.each([
  ["is gone", "CREATE TABLE other (n)"],
  ["has other columns", "CREATE TABLE t (id INTEGER PRIMARY KEY, renamed)"],
  ["may no longer be written", "CREATE TABLE t (id INTEGER PRIMARY KEY, n UNIQUE ON CONFLICT ROLLBACK)"],
])("no earlier row is put back into a table that %s", (_, script) => {
  const changes = openMemory("CREATE TABLE t (id INTEGER PRIMARY KEY, n)").changesOf([change("t", 1, null, [1, 0])]);
  const { schema, rows } = openMemory(script);
  const earlier = new EarlierRows({ schema } as WorkConnection, rows, changes);
  expect(() => earlier.putBack(changes.rows)).toThrow("The table t was migrated");
});
