/** A table is copied while branches are prepared, so that its rows get other rowids. */

import { describe, expect, onTestFinished, test } from "vitest";
import { Bench, id, redoOf, sql, voteOf } from "../bench.ts";

const COLUMNS = "id TEXT PRIMARY KEY, n INTEGER";
const APPLIED = { kind: "applied", outcome: "ok" };

function open(columns = COLUMNS): Bench {
  const bench = new Bench(`CREATE TABLE t(${columns});
    INSERT INTO t VALUES ('gone', 0), ('a', 1), ('b', 2), ('c', 3), ('d', 4); DELETE FROM t WHERE id = 'gone'`);
  onTestFinished(() => bench.close());
  return bench;
}

/** Reverses the rows, and adds others that take the rowids of prepared inserts. */
function copy(columns: string): string {
  return `BEGIN; CREATE TABLE fresh(${columns}); INSERT INTO fresh(id, n) VALUES ('x', 0), ('y', 0), ('z', 0);
    INSERT INTO fresh(id, n) SELECT id, n FROM t ORDER BY id DESC; DROP TABLE t; ALTER TABLE fresh RENAME TO t; COMMIT`;
}

const contents = (bench: Bench): string => bench.rows("SELECT id || n FROM t WHERE id < 'x' ORDER BY id").join();

describe.each(["running", "down"])("with the participant %s", (state) => {
  const composite = "id TEXT, n INTEGER, PRIMARY KEY (n, id)";
  test.each([
    ["a copy with the same columns", COLUMNS, copy(COLUMNS)],
    ["a copy with a new first column", COLUMNS, copy(`note DEFAULT 'new', ${COLUMNS}`)],
    ["a copy of a table with a key of two columns", composite, copy(composite)],
    ["VACUUM", COLUMNS, "VACUUM"],
  ])("updates, deletes and inserts are applied after %s", (_, columns, script) => {
    const bench = open(columns);
    const key = (name: string, n: number): string => `id = '${name}'${columns === COLUMNS ? "" : ` AND n = ${n}`}`;
    const works = [
      `UPDATE t SET n = 9 WHERE ${key("a", 1)}`,
      `DELETE FROM t WHERE ${key("b", 2)}`,
      `UPDATE t SET id = 'g' WHERE ${key("c", 3)}`,
      "INSERT INTO t VALUES ('e', 5)",
      "INSERT INTO t VALUES ('f', 6)",
    ];
    const redos = Object.fromEntries(works.map((work, at) => [id(at), redoOf(bench.prepare(id(at), sql(work)))]));
    bench.outside(script);
    if (state === "down") bench.restart(redos);
    for (const transaction of Object.keys(redos).toReversed()) expect(bench.commit(transaction)).toEqual([APPLIED]);
    expect(contents(bench)).toBe("a9,d4,e5,f6,g3");
    expect(bench.alarms).toEqual([]);
  });

  test("locks and guards move with the rows, also across a later restart", () => {
    const bench = open();
    const work = [
      "UPDATE t SET n = 9 WHERE id = 'a'",
      "SELECT n FROM t WHERE id = 'd'",
      "INSERT INTO t VALUES ('e', 5)",
    ];
    const redos = { [id(1)]: redoOf(bench.prepare(id(1), sql(...work))) };
    bench.outside(copy(COLUMNS));
    if (state === "down") bench.restart(redos);
    expect(voteOf(bench.prepare(id(2), sql("UPDATE t SET n = 0 WHERE id = 'a'")))).toBe("CONFLICT");
    expect(voteOf(bench.prepare(id(3), sql("UPDATE t SET n = 0 WHERE id = 'd'")))).toBe("CONFLICT");
    const later = redoOf(bench.prepare(id(4), sql("INSERT INTO t VALUES ('f', 6)")));
    expect(bench.outsideRun("DELETE FROM t WHERE id = 'a'", [])).toMatch(/^Refused by nemcon/);
    expect(bench.outsideRun("DELETE FROM t WHERE id = 'y'", [])).toBeNull();
    bench.restart({ ...redos, [id(4)]: later });
    expect(bench.commit(id(4), id(1))).toEqual([APPLIED, APPLIED]);
    expect(contents(bench)).toBe("a9,b2,c3,d4,e5,f6");
  });
});

test.each([
  ["changed", "UPDATE t SET n = 7 WHERE id = 'a'"],
  ["removed", "DELETE FROM t WHERE id = 'a'"],
  ["inserted", "INSERT INTO t VALUES ('e', 7)"],
])("a row that the migration has %s is not overwritten", (_, script) => {
  const bench = open();
  bench.prepare(id(1), sql("UPDATE t SET n = 9 WHERE id = 'a'", "INSERT INTO t VALUES ('e', 5)"));
  bench.outside(`${copy(COLUMNS)}; ${script}`);
  const before = contents(bench);
  expect(bench.commit(id(1))).toMatchObject([{ outcome: "damaged" }]);
  expect(contents(bench)).toBe(before);
});
