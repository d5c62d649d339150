/** Foreign keys between branches: every lock is taken when the statement runs, and preparing takes none. */

import { afterEach, describe, expect, test } from "vitest";
import { Bench, describeAnswer, id, sql, type Sql, voteOf, type Ways } from "../bench.ts";

let bench: Bench | null = null;
afterEach(() => {
  bench?.close();
  bench = null;
});
function open(schema: string, ways: Ways): Bench {
  bench = new Bench(schema, ways);
  return bench;
}

const deferred = "DEFERRABLE INITIALLY DEFERRED";
const simple = `CREATE TABLE p(id INTEGER PRIMARY KEY, n); CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p ${deferred}, n);
  INSERT INTO p VALUES (1, 0), (2, 0); INSERT INTO c VALUES (1, 1, 0), (2, 1, 0)`;
const composite = `CREATE TABLE p(x, y TEXT COLLATE NOCASE, n, UNIQUE (y, x));
  CREATE TABLE c(a, b, FOREIGN KEY (a, b) REFERENCES p(x, y) ${deferred})`;

interface Case {
  readonly rule: string;
  readonly schema: string;
  /** Leaves a deferred key broken. */
  readonly breaks: Sql;
  /** Of another branch: would mend it. */
  readonly mends: Sql;
  /** Of another branch: touches nothing of it. */
  readonly beside: Sql;
}

const cases: readonly Case[] = [
  {
    rule: "a child without a parent",
    schema: simple,
    breaks: "INSERT INTO c VALUES (9, 5, 0)",
    mends: "INSERT INTO p VALUES (5, 0)",
    beside: "INSERT INTO p VALUES (6, 0)",
  },
  {
    rule: "a child that moves to a missing parent",
    schema: simple,
    breaks: "UPDATE c SET p = 5 WHERE id = 1",
    mends: "INSERT INTO p VALUES (5, 0)",
    beside: "INSERT INTO c VALUES (9, 2, 0)",
  },
  {
    rule: "another parent's key that changes to the missing one",
    schema: simple,
    breaks: "INSERT INTO c VALUES (9, 5, 0)",
    mends: "UPDATE p SET id = 5 WHERE id = 2",
    beside: "UPDATE p SET n = 5 WHERE id = 2",
  },
  {
    rule: "a parent that goes, and its only child",
    schema: `${simple}; DELETE FROM c WHERE id = 2`,
    breaks: "DELETE FROM p WHERE id = 1",
    mends: "DELETE FROM c WHERE id = 1",
    beside: "INSERT INTO c VALUES (9, 2, 0)",
  },
  {
    rule: "a parent's key that changes, and its only child",
    schema: `${simple}; DELETE FROM c WHERE id = 2`,
    breaks: "UPDATE p SET id = 7 WHERE id = 1",
    mends: "UPDATE c SET p = 2 WHERE id = 1",
    beside: "INSERT INTO c VALUES (9, 2, 0)",
  },
  {
    rule: "ON DELETE SET DEFAULT without such a parent",
    schema: `CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1), (2);
      CREATE TABLE c(p DEFAULT 5 REFERENCES p ON DELETE SET DEFAULT ${deferred}); INSERT INTO c VALUES (1)`,
    breaks: "DELETE FROM p WHERE id = 1",
    mends: "INSERT INTO p VALUES (5)",
    beside: "INSERT INTO p VALUES (6)",
  },
  {
    rule: "a cascade whose grandchildren stay",
    schema: `CREATE TABLE g(id INTEGER PRIMARY KEY); CREATE TABLE p(id INTEGER PRIMARY KEY, g REFERENCES g ON DELETE CASCADE);
      CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p ${deferred});
      INSERT INTO g VALUES (1); INSERT INTO p VALUES (3, 1), (4, NULL); INSERT INTO c VALUES (1, 3)`,
    breaks: "DELETE FROM g WHERE id = 1",
    mends: "DELETE FROM c WHERE id = 1",
    beside: "INSERT INTO c VALUES (2, 4)",
  },
  {
    rule: "a table that refers to itself",
    schema: `CREATE TABLE t(id INTEGER PRIMARY KEY, up REFERENCES t ${deferred})`,
    breaks: "INSERT INTO t VALUES (1, 5)",
    mends: "INSERT INTO t VALUES (5, NULL)",
    beside: "INSERT INTO t VALUES (6, NULL)",
  },
  {
    rule: "a key of several columns, named in another order, as its collation compares",
    schema: composite,
    breaks: "INSERT INTO c VALUES (1, 'a')",
    mends: "INSERT INTO p VALUES (1.0, 'A', 0)",
    beside: "INSERT INTO p VALUES (1, 'b', 0)",
  },
  {
    rule: "a value that the parent's column converts, by the whole table",
    schema: `CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ${deferred}); CREATE TABLE other(a)`,
    breaks: "INSERT INTO c VALUES ('5')",
    mends: "INSERT INTO p VALUES (5)",
    beside: "INSERT INTO other VALUES (1)",
  },
  {
    rule: "WITHOUT ROWID",
    schema: `CREATE TABLE p(id TEXT PRIMARY KEY) WITHOUT ROWID;
      CREATE TABLE c(id TEXT PRIMARY KEY, p REFERENCES p ${deferred}) WITHOUT ROWID; INSERT INTO p VALUES ('a'); INSERT INTO c VALUES ('x', 'a')`,
    breaks: "DELETE FROM p WHERE id = 'a'",
    mends: "DELETE FROM c WHERE id = 'x'",
    beside: "INSERT INTO p VALUES ('b')",
  },
];

describe.each(["cheapest", "alone"] as const)("%s", (ways) => {
  test.each(cases)("nobody else mends a deferred key: $rule", ({ schema, breaks, mends, beside }) => {
    const at = open(schema, ways);
    expect(describeAnswer(at.work(id(1), 1, sql(breaks)))).toBe("ok");
    const other = at.prepare(id(2), sql(mends));
    expect(voteOf(other), describeAnswer(other)).toBe("CONFLICT");
    expect(describeAnswer(at.prepare(id(3), sql(beside)))).toBe("yes");
    at.abort(id(3));
    expect(describeAnswer(at.prepare(id(1), null))).toMatch(/^CONSTRAINT: FOREIGN KEY/);
    expect(describeAnswer(at.prepare(id(4), sql(mends)))).toBe("yes");
  });

  test.each(cases)("who mends it first keeps others from leaning on that: $rule", ({ schema, breaks, mends }) => {
    const at = open(schema, ways);
    expect(describeAnswer(at.prepare(id(1), sql(mends)))).toBe("yes");
    const other = at.work(id(2), 1, sql(breaks));
    expect(voteOf(other), describeAnswer(other)).toBe("CONFLICT");
  });

  test.each(cases)("its own branch mends it, and preparing takes no lock: $rule", ({ schema, breaks, mends }) => {
    const at = open(schema, ways);
    at.work(id(1), 1, sql(breaks));
    expect(describeAnswer(at.work(id(1), 2, sql(mends)))).toBe("ok");
    const locks = at.resource.locks(id(1));
    expect(describeAnswer(at.prepare(id(1), null))).toBe("yes");
    expect(at.resource.locks(id(1))).toEqual(locks);
    expect(at.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
    expect(at.rows("PRAGMA foreign_key_check")).toEqual([]);
  });

  test("a key with a NULL among its values refers to nothing and locks no parent", () => {
    const at = open(composite, ways);
    at.work(id(1), 1, sql("INSERT INTO c VALUES (NULL, 'a')"));
    expect(describeAnswer(at.prepare(id(2), sql("INSERT INTO p VALUES (NULL, 'a', 0), (1, 'a', 0)")))).toBe("yes");
    expect(describeAnswer(at.prepare(id(1), null))).toBe("yes");
  });

  test("a parent is locked by the key that compares as its column does", () => {
    const at = open(
      `CREATE TABLE p(id INTEGER PRIMARY KEY, a TEXT, UNIQUE (a)); CREATE UNIQUE INDEX loose ON p(a COLLATE NOCASE);
        CREATE TABLE c(a REFERENCES p(a)); INSERT INTO p VALUES (1, 'a')`,
      ways,
    );
    at.prepare(id(1), sql("INSERT INTO c VALUES ('a')"));
    expect(voteOf(at.prepare(id(2), sql("UPDATE p SET a = 'A' WHERE id = 1")))).toBe("CONFLICT");
  });

  test("a parent's key changes in no group, where children of others may have moved", () => {
    const at = open(
      `CREATE TABLE p(id INTEGER PRIMARY KEY, code UNIQUE); INSERT INTO p VALUES (1, 'a'), (2, 'b');
        CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p(code) ${deferred}); INSERT INTO c VALUES (1, 'a')`,
      ways,
    );
    const upsert = "INSERT INTO p VALUES (1, 'q') ON CONFLICT(id) DO UPDATE SET code = 'c'";
    const votes = at.prepareAll([
      { transaction: id(1), operations: sql("UPDATE c SET p = ltrim('b') WHERE id = 1") },
      { transaction: id(2), operations: sql(upsert) },
    ]);
    expect(votes.map(voteOf)).toEqual(["yes", "CONFLICT"]);
  });

  test.each<[what: string, fails: Sql, undoes: Sql]>([
    ["a child", "DELETE FROM p WHERE id = 1", "DELETE FROM c"],
    ["no parent", "INSERT INTO c VALUES (5)", "INSERT INTO p VALUES (5)"],
  ])("a call that failed because there is %s keeps it so for its branch", (_what, fails, undoes) => {
    const at = open(
      "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p); INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)",
      ways,
    );
    expect(at.work(id(1), 1, sql(fails))).toMatchObject({ reason: "CONSTRAINT", usable: true });
    expect(voteOf(at.prepare(id(2), sql(undoes)))).toBe("CONFLICT");
  });
});
