/** Schemas with functions, collations and quoting that only the application has: nothing but what needs them fails. */

import SqliteDatabase from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { readSchema } from "../../../../../participant/resources/sqlite/statements/schema.ts";
import { Bench, describeAnswer, id, redoOf, sql, voteOf } from "../bench.ts";

/** The driver can't define collations or take double-quoted strings: the script runs with stand-ins, and its text is put right afterwards. */
function asApplication(file: string, script: string): void {
  const db = new SqliteDatabase(file).unsafeMode(true);
  db.function("own", { deterministic: true }, (value: unknown) => value);
  db.pragma("foreign_keys = OFF");
  db.exec(script.replaceAll("COLLATE own", "COLLATE rtrim").replaceAll('"user"', "'user'"));
  db.pragma("writable_schema = ON");
  db.exec(
    `UPDATE sqlite_schema SET sql = replace(replace(sql, 'COLLATE rtrim', 'COLLATE own'), quote('user'), '"user"')`,
  );
  db.pragma(`schema_version = ${Number(db.pragma("schema_version", { simple: true })) + 1}`);
  db.close();
}

function open(schema: string): Bench {
  const bench = new Bench(schema);
  onTestFinished(() => bench.close());
  return bench;
}

function tableWith(column: string, more = ""): string {
  return `CREATE TABLE t(id INTEGER PRIMARY KEY, n, mail TEXT COLLATE NOCASE UNIQUE, ${column}); INSERT INTO t(id) VALUES (1), (2), (3); ${more};
    CREATE TABLE child(id INTEGER PRIMARY KEY, t REFERENCES t)`;
}

const usable = {
  "a double-quoted string": tableWith(`x CHECK (x IN ("user"))`),
  "a function in a CHECK": tableWith("x CHECK (own(x) IS NOT 5)"),
  "a function in a DEFAULT": tableWith("x DEFAULT (own(1))"),
  "a function in a trigger": tableWith("x", "CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT own(NEW.x); END"),
  "a collation of a column": tableWith("x COLLATE own"),
};
const unwritable = {
  "a collation in an index": tableWith("x COLLATE own", "CREATE INDEX i ON t(x)"),
  "a collation in a unique key": tableWith("x COLLATE own UNIQUE"),
  "a function in an index": tableWith("x", "CREATE INDEX i ON t(own(x))"),
  "a function in a generated column": tableWith("x AS (own(n))"),
};
const writes = [
  "UPDATE t SET n = 1 WHERE id = 2",
  "UPDATE t SET mail = 'a' WHERE id = 2",
  "INSERT INTO t(id) VALUES (4)",
  "DELETE FROM t WHERE id = 3",
];

describe.each(["at the start", "while the participant runs"])("a table that comes %s", (when) => {
  function served(script: string): Bench {
    const bench = open("CREATE TABLE other(id INTEGER PRIMARY KEY)");
    asApplication(bench.file, script);
    if (when === "at the start") bench.restart();
    bench.run(id(1), sql("INSERT INTO other VALUES (1)", "SELECT n FROM t WHERE id = 1"));
    expect(describeAnswer(bench.prepare(id(2), sql("INSERT INTO child VALUES (1, 1)")))).toBe("yes");
    expect(bench.commit(id(2))).toEqual([{ kind: "applied", outcome: "ok" }]);
    return bench;
  }

  test.each(Object.entries(usable))("with %s takes the statements that plain SQLite takes", (_, script) => {
    const bench = served(script);
    const copy = `${bench.file}.copy`;
    asApplication(copy, script);
    const plain = new SqliteDatabase(copy);
    onTestFinished(() => void plain.close());
    for (const [at, statement] of writes.entries()) {
      const answer = bench.prepare(id(3 + at), sql(statement));
      if (voteOf(answer) === "yes") {
        bench.commit(id(3 + at));
        plain.exec(statement);
      } else expect(() => plain.exec(statement)).toThrow(describeAnswer(answer).replace("STATEMENT_FAILED: ", ""));
    }
    expect(bench.rows("SELECT * FROM t")).toEqual(plain.prepare("SELECT * FROM t").raw().safeIntegers().all());
  });

  test.each(Object.entries(unwritable))("with %s is not written, and the answer names what is missing", (_, script) => {
    const bench = served(script);
    for (const statement of writes)
      expect(describeAnswer(bench.prepare(id(3), sql(statement)))).toMatch(/^STATEMENT_(REFUSED|FAILED): .*\bown\b/);
  });
});

test("a parent that only the application can write is guarded", () => {
  const bench = open("");
  asApplication(bench.file, unwritable["a function in an index"]);
  bench.prepare(id(1), sql("INSERT INTO child VALUES (1, 1)"));
  expect(() => asApplication(bench.file, "DELETE FROM t WHERE id = 1")).toThrow(/^Refused by nemcon/);
});

describe.each(["running", "started again"])("a participant that is %s", (life) => {
  test.each([
    "CREATE INDEX i ON t(n COLLATE own)",
    "CREATE INDEX i ON t(own(n))",
    "ALTER TABLE t ADD COLUMN x AS (own(n))",
    "DROP TABLE t; CREATE TABLE t(id INTEGER PRIMARY KEY, n, x DEFAULT (own(1)))",
    "DROP TABLE t; CREATE TABLE t(id INTEGER PRIMARY KEY, n, x AS (own(n)) STORED)",
  ])("keeps a prepared branch for a person, and serves others, after %s", (script) => {
    const bench = open("CREATE TABLE t(id INTEGER PRIMARY KEY, n); CREATE TABLE other(n)");
    const redo = redoOf(bench.prepare(id(1), sql("INSERT INTO t VALUES (1, 1)")));
    asApplication(bench.file, script);
    if (life === "started again") bench.restart({ [id(1)]: redo });
    expect(bench.commit(id(1))).toMatchObject([{ outcome: "damaged" }]);
    bench.run(id(2), sql("INSERT INTO other VALUES (1)"));
    expect(bench.rows("SELECT id FROM t UNION ALL SELECT n FROM other")).toEqual([[1n]]);
  });
});

test("a column's collation is the one that SQLite gives an index on it", () => {
  const db = new SqliteDatabase(":memory:");
  onTestFinished(() => void db.close());
  db.exec(`CREATE TABLE "t(,"(a DECIMAL(1, 2) COLLATE nocase, b CHECK (b COLLATE NOCASE IN (1, 2)), "c," COLLATE NOCASE COLLATE "RTRIM",
    d DEFAULT ',' COLLATE 'NOCASE' /* , COLLATE RTRIM */, e AS (a COLLATE RTRIM), f AS (b) COLLATE [rtrim], UNIQUE (b COLLATE NOCASE, d));
    ALTER TABLE "t(," ADD COLUMN g COLLATE NOCASE; CREATE INDEX i ON "t(,"(a, b, "c,", d, e, f, g)`);
  const columns = readSchema(db).tables.get("t(,")?.columns;
  const expected = db.prepare("SELECT upper(coll) FROM pragma_index_xinfo('i') WHERE key").pluck().all();
  expect(columns?.map(({ collation }) => collation)).toEqual(expected);
});
