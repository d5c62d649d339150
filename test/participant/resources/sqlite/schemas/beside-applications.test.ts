/** What products and libraries do beside a participant: they insert rows with keys of their own, and inspect the schema. */

import { describe, expect, onTestFinished, test } from "vitest";
import { Bench, id, sql, voteOf } from "../bench.ts";

const SCHEMA = `
CREATE TABLE keyed (id TEXT PRIMARY KEY, n);
CREATE TABLE numbered (id INTEGER PRIMARY KEY, n);
CREATE TABLE keyless (n);
CREATE TABLE log (id TEXT PRIMARY KEY);
CREATE TRIGGER logs AFTER INSERT ON keyless BEGIN INSERT INTO log VALUES (new.n); END;`;

describe.each(["cheapest", "alone"] as const)("by the way %s", (ways) => {
  function open(): Bench {
    const bench = new Bench(SCHEMA, ways);
    onTestFinished(() => bench.close());
    return bench;
  }

  function commit(bench: Bench, number: number, text: string): void {
    expect(voteOf(bench.prepare(id(number), sql(text)))).toBe("yes");
    bench.commit(id(number));
  }

  test("inserts with different text keys do not meet in their rowids, once another program writes the table", () => {
    const bench = open();
    commit(bench, 1, "INSERT INTO keyed VALUES ('a', 0)");
    bench.outside("INSERT INTO keyed (rowid, id) VALUES (99, 'b')");
    commit(bench, 4, "INSERT INTO keyed VALUES ('while the table is small', 0)");
    expect(bench.rows("SELECT rowid FROM keyed ORDER BY 1")).toEqual([[1n], [99n], [100n]]);

    bench.work(id(2), 1, sql("INSERT INTO keyed VALUES ('c', 0)"));
    bench.work(id(3), 1, sql("INSERT INTO keyed VALUES ('d', 0), ('e', 0)"));
    bench.outside("INSERT INTO keyed VALUES ('while they are open', 0)");
    expect([2, 3].map((number) => voteOf(bench.prepare(id(number), null)))).toEqual(["yes", "yes"]);
    bench.outside("INSERT INTO keyed VALUES ('while they are prepared', 0)");
    bench.commit(id(2));
    bench.outside("INSERT INTO keyed VALUES ('between their commits', 0)");
    bench.commit(id(3));
    expect(bench.rows("SELECT count(*) FROM keyed")).toEqual([[9n]]);
  });

  test("a table that no other program writes has no gaps in its rowids", () => {
    const bench = open();
    commit(bench, 1, "INSERT INTO keyed (rowid, id) VALUES (500, 'a')");
    commit(bench, 2, "INSERT INTO keyed VALUES ('b', 0)");
    expect(bench.rows("SELECT rowid FROM keyed ORDER BY 1")).toEqual([[500n], [501n]]);
  });

  test("a rowid that is the table's only key stays SQLite's own", () => {
    const bench = open();
    for (const [at, table] of ["numbered", "keyless"].entries()) {
      commit(bench, 2 * at + 1, `INSERT INTO ${table} (n) VALUES (1)`);
      bench.outside(`INSERT INTO ${table} (rowid, n) VALUES (200, 2)`);
      commit(bench, 2 * at + 2, `INSERT INTO ${table} (n) VALUES (3)`);
      expect(bench.rows(`SELECT max(rowid) FROM ${table}`)).toEqual([[201n]]);
    }
    bench.outside("INSERT INTO log (rowid, id) VALUES (200, 'large')");
    commit(bench, 5, "INSERT INTO keyless VALUES (4)");
    expect(bench.rows("SELECT max(rowid) > 201 FROM log")).toEqual([[1n]]);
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
