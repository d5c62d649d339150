/** Many rows are read and written in batches, which leave what plain SQLite leaves. */

import { expect, test } from "vitest";
import { describeAnswer, id, sql } from "../bench.ts";
import { openBench } from "../open-bench.ts";
import { openPlain } from "../plain.ts";

const ROWS = "WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 75)";
const VALUES = Array.from({ length: 75 }, (_, at) => `('row ${at}', ${at}.5)`).join();

test.for([
  ["an integer key", "(id INTEGER PRIMARY KEY, key TEXT, value)"],
  ["a hidden rowid", "(key TEXT PRIMARY KEY, value)"],
  ["no rowid", "(key TEXT PRIMARY KEY, value) WITHOUT ROWID"],
  ["a generated column", "(key TEXT UNIQUE, twice AS (value * 2), value)"],
])("a table with %s", ([, columns = ""]) => {
  const schema = `CREATE TABLE wanted ${columns}; CREATE TABLE found (id INTEGER PRIMARY KEY, value)`;
  const [bench, plain] = [openBench(schema), openPlain(schema)];
  const query = `SELECT ${columns.includes("WITHOUT") ? "" : "rowid, "}* FROM wanted ORDER BY key`;
  const transactions = [
    [`INSERT INTO wanted (key, value) VALUES ${VALUES}`, `${ROWS} INSERT INTO found SELECT (i - 38) << 57, i FROM n`],
    ["UPDATE wanted SET key = 'new ' || key WHERE value > 9", "DELETE FROM found WHERE value % 2"],
    ["UPDATE found SET id = id + 1", "DELETE FROM wanted WHERE value < 50"],
  ];
  for (const [at, statements] of transactions.entries()) {
    bench.run(id(at + 1), sql(...statements));
    plain.exec(statements.join(";"));
    for (const each of [query, "SELECT * FROM found"])
      expect(bench.rows(each)).toEqual(plain.prepare(each).safeIntegers().raw().all());
  }
});

test("text that is not UTF-8 is refused in a batch too", () => {
  const insert = `${ROWS} INSERT INTO t SELECT iif(i = 70, CAST(x'ff' AS TEXT), 'a') FROM n`;
  expect(describeAnswer(openBench("CREATE TABLE t (body TEXT)").work(id(1), 1, sql(insert)))).toContain("not UTF-8");
});
