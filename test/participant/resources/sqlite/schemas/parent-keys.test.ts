/** Foreign keys hold where a key is generated, has its own collation, or lies in a table that no branch may write. */

import SqliteDatabase from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { Bench, id, sql, voteOf } from "../bench.ts";

const DEFERRED = "DEFERRABLE INITIALLY DEFERRED";
const GENERATED = "id INTEGER PRIMARY KEY, name TEXT, k TEXT AS (lower(name)) STORED UNIQUE";
const NOCASE_KEY = "k TEXT, PRIMARY KEY (k COLLATE NOCASE)";
const ANN = "INSERT INTO p VALUES ('ann');";
const CHILD = "INSERT INTO c VALUES ('ann')";
const DELETE = "DELETE FROM p WHERE rowid = 1";

function open(parent: string, child: string, more = ""): Bench {
  const bench = new Bench(`CREATE TABLE p(${parent}); CREATE TABLE c(${child}); ${more}`);
  onTestFinished(() => bench.close());
  return bench;
}

const vote = (bench: Bench, number: number, ...statements: string[]) =>
  voteOf(bench.prepare(id(number), sql(...statements)));

function expectGuarded(bench: Bench, prepared: string, outside: string): void {
  expect(vote(bench, 1, prepared)).toBe("yes");
  expect(() => bench.outside(outside)).toThrow("Refused by nemcon");
  bench.abort(id(1));
  expect(() => bench.outside(outside)).not.toThrow();
}

describe.each(["", DEFERRED])("as in plain SQLite, with a key that is %j", (when) => {
  test.each([
    [NOCASE_KEY, ANN, "INSERT INTO c VALUES ('Ann')", "yes"],
    ["k TEXT COLLATE NOCASE, PRIMARY KEY (k COLLATE BINARY)", ANN, "INSERT INTO c VALUES ('Ann')", "CONSTRAINT"],
    ["k TEXT PRIMARY KEY", "INSERT INTO p VALUES (3); INSERT INTO c VALUES (3)", "UPDATE c SET k = 3.0", "CONSTRAINT"],
  ])("p(%s) after %s: %s gets %s", (parent, rows, statement, expected) => {
    const bench = open(parent, `k REFERENCES p ${when}`, rows);
    expect(vote(bench, 1, statement)).toBe(expected);
    bench.abort(id(1));
    expect(bench.outsideRun(statement, []) === null).toBe(expected === "yes");
  });
});

test.each([
  "CREATE UNIQUE INDEX other ON p(k)",
  "CREATE UNIQUE INDEX other ON p(k COLLATE NOCASE) WHERE k > 'x'",
  "CREATE UNIQUE INDEX other ON p(k COLLATE NOCASE, more)",
  "CREATE UNIQUE INDEX other ON p(more COLLATE NOCASE)",
])("a child locks its missing parent by the primary key, and no other parent, beside %s", (index) => {
  const bench = open(`more, ${NOCASE_KEY}`, `k TEXT REFERENCES p ${DEFERRED}`, index);
  bench.work(id(1), 1, sql("INSERT INTO c VALUES ('Ann')"));
  expect(vote(bench, 2, "INSERT INTO p(k) VALUES ('ann')")).toBe("CONFLICT");
  expect(vote(bench, 3, "INSERT INTO p(k) VALUES ('bob')")).toBe("yes");
});

test("a branch that deletes a generated parent key votes no after another program has added a child", () => {
  const bench = open(GENERATED, "k TEXT REFERENCES p(k)", "INSERT INTO p VALUES (1, 'Ann')");
  bench.work(id(1), 1, sql(DELETE));
  bench.outside(CHILD);
  expect(voteOf(bench.prepare(id(1), null))).toBe("CONFLICT");
});

test.each([
  [DELETE, CHILD, "INSERT INTO c VALUES ('bob')"],
  ["INSERT INTO p VALUES (3, 'Al'), (4, 'Cy')", "INSERT INTO p VALUES (5, 'CY')", "INSERT INTO p VALUES (5, 'Di')"],
])("%s locks the values of a generated key that a migration adds meanwhile", (prepared, clashing, harmless) => {
  const bench = open("id INTEGER PRIMARY KEY, name TEXT", "k", "INSERT INTO p VALUES (1, 'Ann'), (2, 'Bob')");
  expect(vote(bench, 1, prepared)).toBe("yes");
  bench.outside(`ALTER TABLE p ADD k TEXT AS (lower(name)); CREATE UNIQUE INDEX names ON p(k);
    DROP TABLE c; CREATE TABLE c(k TEXT REFERENCES p(k))`);
  expect([vote(bench, 2, clashing), vote(bench, 3, harmless)]).toEqual(["CONFLICT", "yes"]);
  bench.commit(id(3), id(1));
  expect(bench.alarms).toEqual([]);
});

describe.each([
  ["k", "'bob'"],
  ["id", "'01'"],
])("an automatic rowid beside another branch's parent, whose %s is referred to", (column, reference) => {
  function withBob(): Bench {
    const bench = open(GENERATED, `k TEXT REFERENCES p(${column}) ON DELETE CASCADE ${DEFERRED}`);
    expect(vote(bench, 1, "INSERT INTO p(name) VALUES ('Bob')")).toBe("yes");
    return bench;
  }

  test("does not wait for that branch", () => {
    expect(vote(withBob(), 2, "INSERT INTO p(name) VALUES ('Cy')")).toBe("yes");
  });

  test("does not delete a child that waits for that parent", () => {
    const child = `INSERT INTO c VALUES (${reference})`;
    expect(vote(withBob(), 2, child, "INSERT INTO p(name) VALUES ('Cy')")).toBe("CONFLICT");
  });
});

describe("another program can't break a prepared branch's key", () => {
  const cascading = "k TEXT REFERENCES p ON DELETE CASCADE";

  test("by a child that only the primary key's collation matches", () => {
    expectGuarded(open(NOCASE_KEY, cascading, ANN), DELETE, "INSERT INTO c VALUES ('Ann')");
  });

  test.each([
    ["p", CHILD, DELETE],
    ["c", DELETE, CHILD],
  ])("in the table %s, whose trigger rolls back", (table, prepared, outside) => {
    const trigger = `CREATE TRIGGER t BEFORE UPDATE ON ${table} BEGIN SELECT RAISE(ROLLBACK, 'no'); END`;
    expectGuarded(open("k TEXT PRIMARY KEY", "k TEXT REFERENCES p", ANN + trigger), prepared, outside);
  });

  test.each([
    ["a, b, k AS (a + b)", "1, 1", "a = 0"],
    ["k INT NOT NULL ON CONFLICT REPLACE DEFAULT 1", "2", "k = NULL"],
  ])("by an update of c(%s), whose value is computed late", (child, row, change) => {
    const rows = `INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (${row})`;
    expectGuarded(open("k INTEGER PRIMARY KEY", `${child} REFERENCES p`, rows), DELETE, `UPDATE c SET ${change}`);
  });

  test("by a REPLACE through a second index on the key", () => {
    const bench = open("k TEXT PRIMARY KEY", cascading, `${ANN} CREATE UNIQUE INDEX names ON p(k COLLATE NOCASE)`);
    expectGuarded(bench, CHILD, "REPLACE INTO p VALUES ('Ann')");
  });

  test("if only one of its two columns converts texts", () => {
    const [parent, child] = ["a INT, b TEXT, PRIMARY KEY (a, b)", "a TEXT, b TEXT, FOREIGN KEY (a, b) REFERENCES p"];
    expectGuarded(open(parent, child, "INSERT INTO p VALUES (3, 'x')"), DELETE, "INSERT INTO c VALUES ('03', 'x')");
  });
});

test("a table with generated columns that only the application can create is not passed over, and survives a migration", () => {
  const bench = open(`${GENERATED}, note TEXT COLLATE RTRIM`, `k TEXT REFERENCES p(k) ON DELETE CASCADE ${DEFERRED}`);
  // The driver can't define a collation.
  const application = new SqliteDatabase(bench.file).unsafeMode();
  application.exec("PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, 'RTRIM', 'own')").close();
  bench.restart();
  expect(vote(bench, 1, "INSERT INTO p(name) VALUES ('Ann')")).toBe("yes");
  bench.outside("CREATE TABLE more(x)");
  expect(vote(bench, 2, CHILD, "INSERT INTO p(name) VALUES ('Cy')")).toBe("CONFLICT");
  bench.commit(id(1));
  expect(bench.rows("SELECT k FROM p")).toEqual([["ann"]]);
});

describe("a key of two columns", () => {
  const child = `a INT, k TEXT, FOREIGN KEY (a, k) REFERENCES p(a, k) ON DELETE CASCADE ${DEFERRED}`;
  const parent = `${GENERATED}, a INT, UNIQUE (a, k), UNIQUE (a, name)`;
  const row = "INSERT INTO p VALUES (1, 'Ann', 3)";

  test("is checked if only one of them changes", () => {
    const bench = open(parent, child, `${row}; INSERT INTO c VALUES (3, 'ann')`);
    expect(vote(bench, 1, "UPDATE c SET a = 4")).toBe("CONSTRAINT");
  });

  test("is locked in its own index, and not in one that shares a column", () => {
    const bench = open(parent, child, row);
    expect([
      vote(bench, 1, "INSERT INTO c VALUES (3, 'ann')"),
      vote(bench, 2, "INSERT INTO p VALUES (2, 'Bob', 3)"),
    ]).toEqual(["yes", "yes"]);
    bench.work(id(3), 1, sql("INSERT INTO c VALUES (3, 'cy')"));
    expect(vote(bench, 4, "INSERT INTO p VALUES (3, 'Cy', 3)")).toBe("CONFLICT");
  });

  test("keeps its waiting child beside an automatic rowid, with a large integer and a second child table", () => {
    const bench = open(parent, child, "CREATE TABLE other(id REFERENCES p)");
    expect(vote(bench, 1, "INSERT INTO p VALUES (1, 'Ann', 9007199254740993)")).toBe("yes");
    const waiting = "INSERT INTO c VALUES (9007199254740993, 'ann')";
    expect(vote(bench, 2, waiting, "INSERT INTO p(name) VALUES ('Cy')")).toBe("CONFLICT");
  });
});
