/** What products and libraries do beside a participant: they insert rows with keys of their own, and inspect the schema. */

import { describe, expect, onTestFinished, test } from "vitest";
import { Bench, id, redoOf, sql, voteOf } from "../bench.ts";

const SCHEMA = `
CREATE TABLE keyed (id TEXT PRIMARY KEY, n);
CREATE TABLE numbered (id INTEGER PRIMARY KEY, n);
CREATE TABLE keyless (n);
CREATE TABLE plain (n);
CREATE VIEW places AS SELECT id, oid AS place FROM keyed;
CREATE TRIGGER points AFTER INSERT ON keyless BEGIN INSERT INTO plain SELECT rowid FROM keyed WHERE id = new.n; END;`;

describe.each(["cheapest", "alone"] as const)("by the way %s", (ways) => {
  function open(): Bench {
    const bench = new Bench(SCHEMA, ways);
    onTestFinished(() => bench.close());
    return bench;
  }

  const rowids = (bench: Bench): string => bench.rows("SELECT rowid || id FROM keyed ORDER BY rowid").join(" ");
  const insert = (...keys: string[]) => sql(...keys.map((key) => `INSERT INTO keyed VALUES ('${key}', 0)`));
  const insertOutside = (bench: Bench, key: string) => bench.outsideRun("INSERT INTO keyed VALUES (?, 0)", [key]);

  test("inserts with different text keys do not meet in their hidden rowids, at any stage of a branch", () => {
    const bench = open();
    bench.work(id(2), 1, insert("a"));
    bench.work(id(3), 1, insert("b", "c"));
    expect(insertOutside(bench, "open")).toBeNull();
    expect(voteOf(bench.work(id(2), 2, sql(["UPDATE keyed SET n = 1 WHERE id = 'a'", [], 1])))).toBe("ok");
    expect([2, 3].map((number) => voteOf(bench.prepare(id(number), null)))).toEqual(["yes", "yes"]);
    expect(insertOutside(bench, "prepared")).toBeNull();
    expect(bench.commit(id(3), id(2))).toMatchObject([{ outcome: "ok" }, { outcome: "ok" }]);
    expect(rowids(bench)).toBe("1open 2prepared 4a 5b 6c");
    expect(bench.alarms).toEqual([]);
  });

  test("a rowid that is taken between a turn's work and its write moves too", () => {
    const bench = open();
    bench.beforeVote = () => insertOutside(bench, "own");
    bench.run(id(1), insert("a"));
    expect(rowids(bench)).toBe("1own 2a");
  });

  test("a rowid that is taken while the participant is down moves, and the key stays guarded", () => {
    const bench = open();
    const redo = redoOf(bench.prepare(id(1), insert("a")));
    bench.restart({ [id(1)]: redo });
    expect(insertOutside(bench, "a")).toMatch(/^Refused by nemcon/);
    expect(insertOutside(bench, "own")).toBeNull();
    bench.restart({ [id(1)]: redo });
    expect(insertOutside(bench, "later")).toBeNull();
    bench.commit(id(1));
    expect(rowids(bench)).toBe("1own 2later 3a");
  });

  test("the rows of a savepoint move too", () => {
    const bench = open();
    bench.work(id(1), 1, [...insert("a"), ...sql("SAVEPOINT s"), ...insert("b")]);
    insertOutside(bench, "own");
    bench.run(id(1), sql("ROLLBACK TO s"));
    expect(rowids(bench)).toBe("1own 3a");
  });

  test.each([
    ["a CHECK", "CREATE TABLE t (id TEXT PRIMARY KEY, CHECK (rowid < 2))"],
    ["a unique index", "CREATE TABLE t (id TEXT PRIMARY KEY); CREATE UNIQUE INDEX one ON t (id) WHERE rowid > 1"],
    [
      "a search index, which may have a stale entry",
      `CREATE TABLE t (id TEXT PRIMARY KEY); CREATE VIRTUAL TABLE search USING fts5(id);
      CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO search (rowid, id) VALUES (new.rowid, new.id); END;
      CREATE TRIGGER removed AFTER DELETE ON t BEGIN DELETE FROM search WHERE id = old.id; END`,
    ],
  ])("a prepared row keeps a rowid that matters to %s", (_, script) => {
    const bench = open();
    bench.outside(script);
    bench.prepare(id(1), sql("INSERT INTO t VALUES ('a')"));
    expect(bench.outsideRun("INSERT INTO t VALUES ('own')", [])).toMatch(/^Refused by nemcon/);
  });

  test("a large table that another program writes has no gaps in its rowids", () => {
    const bench = open();
    bench.run(id(1), sql("INSERT INTO keyed (rowid, id) VALUES (500, 'a')"));
    insertOutside(bench, "own");
    bench.run(id(2), insert("b"));
    expect(rowids(bench)).toBe("500a 501own 502b");
  });

  test("a free rowid below the table's last one stays", () => {
    const bench = open();
    bench.work(id(1), 1, insert("a"));
    bench.run(id(2), insert("b"));
    insertOutside(bench, "own");
    bench.prepare(id(1), null);
    bench.commit(id(1));
    expect(rowids(bench)).toBe("1a 2b 3own");
  });

  test("only new rows of a table with a hidden rowid are left to move", () => {
    const bench = open();
    bench.run(id(1), insert("old"));
    const others = sql("UPDATE keyed SET n = 1 WHERE id = 'old'", "INSERT INTO numbered (n) VALUES (1)");
    bench.prepare(id(2), [...insert("a"), ...others]);
    for (const write of ["UPDATE keyed SET n = 2", "INSERT INTO numbered (n) VALUES (2)"])
      expect(bench.outsideRun(write, [])).toMatch(/^Refused by nemcon/);
    insertOutside(bench, "own");
    bench.commit(id(2));
    expect([rowids(bench), bench.rows("SELECT id FROM numbered").join()]).toEqual(["1old 2own 3a", "1"]);
  });

  const native = (text: string) => sql(text).map((operation) => ({ ...operation, native: "query" as const }));
  const revealing = [
    ["RETURNING", sql("INSERT INTO keyed VALUES ('b', 0) RETURNING _rowid_")],
    ["last_insert_rowid()", sql("INSERT INTO numbered (n) VALUES (last_insert_rowid())")],
    ["a view", sql("SELECT place FROM places WHERE id = 'a'")],
    ["a trigger", sql("INSERT INTO keyless VALUES ('a')")],
    ["the result of an enlisted service's INSERT", native("INSERT INTO keyed VALUES ('b', 0)")],
  ] as const;

  test.each(revealing)("a rowid that %s may have revealed never moves", (_, reveal) => {
    const bench = open();
    const work = (transaction: string) =>
      [insert("a"), reveal].map((call, at) => voteOf(bench.work(transaction, at, call)));
    expect([...work(id(1)), voteOf(bench.prepare(id(1), null))]).toEqual(["ok", "ok", "yes"]);
    expect(insertOutside(bench, "own")).toMatch(/^Refused by nemcon/);
    bench.abort(id(1));

    work(id(2));
    insertOutside(bench, "own");
    expect(voteOf(bench.prepare(id(2), null))).toBe("CONFLICT");

    bench.work(id(3), 1, insert("a"));
    insertOutside(bench, "later");
    expect(bench.work(id(3), 2, reveal)).toMatchObject({ reason: "CONFLICT", usable: false });
  });

  test.each([
    "INSERT INTO keyed VALUES ('b', 0) RETURNING id",
    "INSERT INTO numbered (n) VALUES (1)",
    "UPDATE keyed SET n = 1 WHERE id = 'a'",
  ])("an enlisted service learns no hidden rowid from %s", (statement) => {
    const bench = open();
    bench.work(id(1), 1, insert("a"));
    expect([bench.work(id(1), 2, native(statement)), bench.prepare(id(1), null)].map(voteOf)).toEqual(["ok", "yes"]);
    expect(insertOutside(bench, "own")).toBeNull();
  });

  test("a branch that has searched for the next rowid stops a working branch from moving there, and no prepared one", () => {
    const bench = open();
    const search = sql("SELECT id FROM keyed WHERE rowid = 3");
    bench.work(id(1), 1, insert("a"));
    bench.prepare(id(2), insert("b"));
    bench.work(id(3), 1, search);
    insertOutside(bench, "first");
    expect(voteOf(bench.prepare(id(1), null))).toBe("CONFLICT");
    expect(voteOf(bench.work(id(3), 2, search))).toBe("ok");
    insertOutside(bench, "second");
    expect(voteOf(bench.work(id(3), 3, search))).toBe("CONFLICT");
    expect(voteOf(bench.prepare(id(4), search))).toBe("CONFLICT");
    bench.commit(id(2));
    expect(rowids(bench)).toBe("1first 2second 3b");
  });

  test("a rowid that is the table's only key never moves", () => {
    const bench = open();
    for (const [at, table] of ["numbered", "plain"].entries()) {
      bench.work(id(at), 1, sql(`INSERT INTO ${table} (n) VALUES (1)`));
      bench.outside(`INSERT INTO ${table} (n) VALUES (2)`);
      expect(voteOf(bench.prepare(id(at), null))).toBe("CONFLICT");
    }
  });

  test("a branch may read the schema as Kysely does, and no other pragma", () => {
    const bench = open();
    const columns = `WITH list AS (SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite_%')
      SELECT p.name FROM list, pragma_table_info(list.name) AS p WHERE list.name = 'keyed'`;
    expect(bench.work(id(1), 1, sql([columns, [], 2]))).toMatchObject({ ok: true });
    for (const [at, table] of ["pragma_page_count", "pragma_table_list", "dbstat"].entries())
      expect(bench.work(id(1), at + 2, sql(`SELECT * FROM ${table}`))).toMatchObject({ reason: "STATEMENT_REFUSED" });
  });
});
