import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { id, sql } from "../../../participant/resources/sqlite/bench.ts";
import { openBench } from "../../../participant/resources/sqlite/open-bench.ts";

test("the guards of a key of two columns work in Python's SQLite with trusted_schema off", () => {
  const bench = openBench("CREATE TABLE t (a, b, PRIMARY KEY (a, b))");
  bench.prepare(id(1), sql("INSERT INTO t VALUES (1, 2)"));
  const program = `import sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None)
database.execute("PRAGMA trusted_schema = OFF")
for b in (3, 2):
    try:
        print(database.execute("INSERT INTO t (rowid, a, b) VALUES (?, 1, ?)", (10 + b, b)).rowcount)
    except sqlite3.Error as error:
        print(error)`;
  expect(execFileSync("python3", ["-c", program, bench.file], { encoding: "utf8" })).toMatch(/^1\nRefused by nemcon/);
});
