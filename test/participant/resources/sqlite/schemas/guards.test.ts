/** Programs that write to what a prepared branch holds: SQLite itself refuses, whatever the table is like, and every commit is applied. */

import path from "node:path";
import SqliteDatabase from "better-sqlite3";
import { afterEach, describe, expect, test } from "vitest";
import { removeGuards } from "../../../../../participant/index.ts";
import { packWork } from "../../../../../runtime/base/values/index.ts";
import { Bench, describeAnswer, id, redoOf, sql, voteOf, type Sql } from "../bench.ts";
import { openBench } from "../open-bench.ts";

let bench: Bench | null = null;
afterEach(() => {
  bench?.close();
  bench = null;
});
function open(schema: string): Bench {
  bench = new Bench(schema);
  return bench;
}

const refusal = /^Refused by nemcon: a prepared transaction holds .* run it again in a moment/;

interface Case {
  readonly schema: string;
  readonly work: readonly Sql[];
  /** While the work is prepared. */
  readonly refused: readonly string[];
  readonly taken?: readonly string[];
}

const family = `CREATE TABLE p(id INTEGER PRIMARY KEY, code TEXT COLLATE NOCASE UNIQUE, n); INSERT INTO p VALUES (1, 'a', 0), (2, 'b', 0), (3, 'c', 0);
  CREATE TABLE t(id INTEGER PRIMARY KEY, v UNIQUE, p REFERENCES p, code REFERENCES p(code));
  INSERT INTO t VALUES (1, 'one', 1, NULL), (2, 'two', 1, NULL)`;

const cases: Readonly<Record<string, Case>> = {
  "a row that is changed": {
    schema: family,
    work: ["UPDATE t SET v = 'x' WHERE id = 1"],
    refused: [
      "UPDATE t SET v = 'y' WHERE id = 1",
      "UPDATE t SET id = 9 WHERE id = 1",
      "DELETE FROM t WHERE id = 1",
      "DELETE FROM t",
      "INSERT OR REPLACE INTO t(id) VALUES (1)",
      "INSERT INTO t(id) VALUES (1) ON CONFLICT DO UPDATE SET p = 2",
      // The old value is still the row's.
      "INSERT OR REPLACE INTO t(id, v) VALUES (9, 'one')",
      "UPDATE OR REPLACE t SET v = 'one' WHERE id = 2",
    ],
    taken: ["UPDATE t SET v = 'y' WHERE id = 2", "INSERT INTO t(v) VALUES ('three')", "DELETE FROM t WHERE id = 2"],
  },
  "a unique value that a changed row keeps": {
    schema: family,
    work: ["UPDATE t SET p = 2 WHERE id = 1"],
    refused: ["INSERT OR REPLACE INTO t(id, v) VALUES (9, 'one')", "UPDATE OR REPLACE t SET v = 'one' WHERE id = 2"],
    taken: ["INSERT OR REPLACE INTO t(id, v) VALUES (9, 'two')"],
  },
  "a row that comes": {
    schema: family,
    work: [["INSERT INTO t(id, v) VALUES (3, 'x')"]],
    refused: [
      "INSERT INTO t(id) VALUES (3)",
      "UPDATE t SET id = 3 WHERE id = 2",
      "INSERT INTO t(id, v) VALUES (9, 'x')",
      "UPDATE t SET v = 'x' WHERE id = 2",
    ],
    taken: ["INSERT INTO t(id, v) VALUES (9, 'X')"],
  },
  "a rowid that SQLite chose for both": {
    schema: "CREATE TABLE t(n); INSERT INTO t VALUES (1)",
    work: ["INSERT INTO t VALUES (2)"],
    refused: ["INSERT INTO t VALUES (3)"],
    taken: ["INSERT INTO t(rowid, n) VALUES (9, 3)", "UPDATE t SET n = 5"],
  },
  "a row that goes": {
    schema: family,
    work: ["DELETE FROM t WHERE id = 1"],
    refused: ["UPDATE t SET p = 2 WHERE id = 1", "DELETE FROM t WHERE v = 'one'"],
    taken: ["DELETE FROM t WHERE v = 'two'"],
  },
  "a parent of a row that comes": {
    schema: family,
    work: [["INSERT INTO t VALUES (9, 'x', 2, 'C')"]],
    refused: [
      "DELETE FROM p WHERE id = 2",
      "UPDATE p SET id = 8 WHERE id = 2",
      "DELETE FROM p WHERE id = 3",
      "UPDATE p SET code = 'z' WHERE id = 3",
    ],
    taken: ["UPDATE p SET n = 1", "UPDATE p SET code = 'z' WHERE id = 2", "INSERT INTO t(p) VALUES (2)"],
  },
  // No trigger tells of a row that REPLACE removes.
  "a parent that another row would replace": {
    schema: family,
    work: [["INSERT INTO t(id, p) VALUES (9, 2)"]],
    refused: [
      "INSERT OR REPLACE INTO p(id, code) VALUES (9, 'B')",
      "REPLACE INTO p(code) VALUES ('b')",
      "UPDATE OR REPLACE p SET code = 'b' WHERE id = 3",
      "INSERT INTO p(code) VALUES ('b') ON CONFLICT DO UPDATE SET n = 1",
    ],
    taken: [
      "INSERT OR REPLACE INTO p(id, code) VALUES (2, 'b')",
      "UPDATE p SET code = 'B', n = 1 WHERE id = 2",
      "REPLACE INTO p(code) VALUES ('c')",
    ],
  },
  "a child that would go, or be changed, with its parent": {
    schema: `CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1), (2), (3);
      CREATE TABLE t(id INTEGER PRIMARY KEY, n, p REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE); INSERT INTO t VALUES (1, 0, 1), (2, 0, 2)`,
    work: ["UPDATE t SET n = 1 WHERE id = 1"],
    refused: ["DELETE FROM p WHERE id = 1", "UPDATE p SET id = 9 WHERE id = 1"],
    taken: ["DELETE FROM p WHERE id = 2"],
  },
  "a parent that only the committed row needs, by a program that checks no foreign keys": {
    schema: family,
    work: ["UPDATE t SET v = 'x' WHERE id = 1"],
    refused: [],
    taken: ["PRAGMA foreign_keys = OFF; DELETE FROM p WHERE id = 1"],
  },
  "statements that pass over what is refused, or undo all": {
    schema: family,
    work: ["UPDATE t SET v = 'x' WHERE id = 1"],
    refused: [
      "UPDATE OR IGNORE t SET v = 'y' WHERE id = 1",
      "UPDATE OR FAIL t SET v = 'y' WHERE id = 1",
      "UPDATE OR ROLLBACK t SET v = 'y' WHERE id = 1",
      "INSERT OR IGNORE INTO t(v) VALUES ('x')",
      "PRAGMA trusted_schema = OFF; UPDATE t SET v = 'y' WHERE id = 1",
    ],
    // Its key is taken already, which IGNORE is for.
    taken: ["INSERT OR IGNORE INTO t(id) VALUES (1)", "PRAGMA trusted_schema = OFF; UPDATE t SET v = 'y' WHERE id = 2"],
  },
  "a parent that goes": {
    schema: family,
    work: ["DELETE FROM p WHERE id = 2"],
    refused: ["INSERT INTO t(p) VALUES (2)", "UPDATE t SET p = 2 WHERE id = 1", "INSERT INTO t(code) VALUES ('B')"],
    taken: ["INSERT INTO t(p) VALUES (1)"],
  },
  "a parent of another type": {
    schema:
      "CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1), (2); CREATE TABLE t(id INTEGER PRIMARY KEY, p TEXT REFERENCES p)",
    work: ["INSERT INTO t VALUES (1, '2')"],
    refused: ["DELETE FROM p WHERE id = 2"],
    taken: ["DELETE FROM p WHERE id = 1"],
  },
  "a key of several columns, without a rowid": {
    schema:
      "CREATE TABLE t(a TEXT COLLATE NOCASE, b INTEGER, c BLOB, n, PRIMARY KEY (a, b, c)) WITHOUT ROWID; INSERT INTO t VALUES ('x''', 1, x'00ff', 0), ('y', 1, x'00', 0)",
    work: ["UPDATE t SET n = 1 WHERE a = 'X''' AND b = 1 AND c = x'00ff'"],
    refused: ["UPDATE t SET n = 2 WHERE a = 'x'''", "DELETE FROM t WHERE a = 'x'''"],
    taken: ["UPDATE t SET n = 2 WHERE a = 'y'", "INSERT INTO t VALUES ('x''', 2, x'00ff', 0)"],
  },
  "values that JSON does not keep": {
    schema: "CREATE TABLE t(k PRIMARY KEY, n) WITHOUT ROWID; INSERT INTO t VALUES (0.1, 0), ('a' || char(0) || 'b', 0)",
    work: ["UPDATE t SET n = 1 WHERE k = 0.1"],
    refused: ["UPDATE t SET n = 2 WHERE k = 0.1"],
  },
  "a unique index on an expression, and a partial one": {
    schema:
      "CREATE TABLE t(id INTEGER PRIMARY KEY, v, w, n); CREATE UNIQUE INDEX e ON t(lower(v)); CREATE UNIQUE INDEX w ON t(w) WHERE n > 0; INSERT INTO t VALUES (1, 'a', 1, 0), (2, 'b', 2, 0)",
    work: ["UPDATE t SET v = 'C', n = 1 WHERE id = 1"],
    refused: [
      "INSERT INTO t(v) VALUES ('c')",
      "INSERT INTO t(w, n) VALUES (1, 1)",
      "UPDATE t SET v = 'c' WHERE id = 2",
    ],
    taken: ["DELETE FROM t WHERE id = 2"],
  },
  "by way of a view and of a trigger of the user's": {
    schema: `CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0); CREATE TABLE s(id);
      CREATE VIEW v AS SELECT * FROM t; CREATE TRIGGER i INSTEAD OF UPDATE ON v BEGIN UPDATE t SET n = NEW.n WHERE id = NEW.id; END;
      CREATE TRIGGER a AFTER INSERT ON s BEGIN UPDATE t SET n = n + 1 WHERE id = NEW.id; END`,
    work: ["UPDATE t SET n = 1 WHERE id = 1"],
    refused: ["UPDATE v SET n = 2 WHERE id = 1", "INSERT INTO s VALUES (1)"],
    taken: ["UPDATE v SET n = 2 WHERE id = 2", "INSERT INTO s VALUES (2)"],
  },
  // Without foreign_keys such tables can be written.
  "foreign keys to what is not there": {
    schema: `PRAGMA foreign_keys = OFF; CREATE TABLE p(id INTEGER PRIMARY KEY, n, u UNIQUE);
      CREATE TABLE keyless(n, u UNIQUE);
      CREATE TABLE t(id INTEGER PRIMARY KEY, a REFERENCES p(missing), b REFERENCES nowhere, c REFERENCES p(u), d REFERENCES keyless); INSERT INTO p VALUES (1, 0, 1), (2, 0, 2)`,
    work: ["UPDATE p SET n = 1 WHERE id = 1"],
    refused: ["PRAGMA foreign_keys = OFF; DELETE FROM p WHERE id = 1"],
    taken: [
      "PRAGMA foreign_keys = OFF; INSERT INTO keyless VALUES (1, 1); INSERT INTO t VALUES (1, 1, 1, 2, 1); UPDATE t SET a = 2; DELETE FROM p WHERE id = 2; DELETE FROM t",
    ],
  },
  "names that need quotes": {
    schema: `CREATE TABLE "a 'b' ""c""."("the ""key""" TEXT PRIMARY KEY, "n'" UNIQUE); INSERT INTO "a 'b' ""c""." VALUES ('x', 1), ('y', 2)`,
    work: [`UPDATE "a 'b' ""c""." SET "n'" = 3 WHERE "the ""key""" = 'x'`],
    refused: [`DELETE FROM "a 'b' ""c""." WHERE "n'" = 1`, `UPDATE "a 'b' ""c""." SET "n'" = 3 WHERE "n'" = 2`],
    taken: [`DELETE FROM "a 'b' ""c""." WHERE "n'" = 2`],
  },
};

test.each(Object.entries(cases))("%s", (_name, { schema, work, refused, taken = [] }) => {
  const at = open(schema);
  const answer = at.prepare(id(1), sql(...work));
  expect(describeAnswer(answer)).toBe("yes");
  for (const script of refused) expect(() => at.outside(script), script).toThrow(refusal);
  for (const script of taken) at.outside(script);
  expect(at.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
  expect(at.alarms).toEqual([]);
  expect(at.rows("SELECT * FROM nemcon_held")).toEqual([]);
});

const plain =
  "CREATE TABLE t(id INTEGER PRIMARY KEY, n, u UNIQUE); INSERT INTO t VALUES (1, 0, 'a'), (2, 0, 'b'); CREATE TABLE other(n)";
const change = sql("UPDATE t SET n = 1 WHERE id = 1");

test("what a vote holds is held, and what a commit held is free, where the disk was full at the first try", () => {
  const at = open(plain);
  at.isFull = true;
  expect(voteOf(at.prepare(id(1), change))).toBe("yes");
  expect(() => at.outside("UPDATE t SET n = 5 WHERE id = 1")).toThrow(refusal);
  at.isFull = true;
  expect(at.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
  at.outside("UPDATE t SET n = 5 WHERE id = 1");
});

test("what one branch of a turn held is free when it ends, not when the last one does", () => {
  const at = open(plain);
  at.prepareAll([
    { transaction: id(1), operations: change },
    { transaction: id(2), operations: sql("UPDATE t SET n = 1 WHERE id = 2") },
  ]);
  at.commit(id(1));
  at.outside("UPDATE t SET n = 5 WHERE id = 1");
  expect(() => at.outside("UPDATE t SET n = 5 WHERE id = 2")).toThrow(refusal);
  at.abort(id(2));
  at.outside("UPDATE t SET n = 5 WHERE id = 2");
});

test("it holds while the participant is down, and after its restart", () => {
  const at = open(plain);
  const redo = redoOf(at.prepare(id(1), change));
  at.resource.close();
  expect(() => at.outside("UPDATE t SET n = 5 WHERE id = 1")).toThrow(refusal);
  at.restart({ [id(1)]: redo });
  expect(() => at.outside("UPDATE t SET n = 5 WHERE id = 1")).toThrow(refusal);
  expect(at.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
});

test("what a branch holds is in the transaction with its vote: a crash before it leaves nothing held", () => {
  const at = open(plain);
  at.beforeVote = () => {
    throw new Error("killed");
  };
  expect(() => at.prepare(id(1), change)).toThrow("killed");
  at.outside("UPDATE t SET n = 5 WHERE id = 1");
  at.restart();
  at.outside("UPDATE t SET n = 6 WHERE id = 1");
});

test("a copy that was put back holds what its journal says, whatever it held when it was made", () => {
  const at = open(plain);
  at.prepare(id(1), change);
  at.restart();
  at.outside("UPDATE t SET n = 5 WHERE id = 1");
  expect(at.rows("SELECT n FROM t ORDER BY id")).toEqual([[5n], [0n]]);
});

describe.each([
  ["its row", "UPDATE t SET n = 5 WHERE id = 1"],
  ["its unique value", "INSERT INTO t(u) VALUES ('x')"],
  ["another name for a column", "ALTER TABLE t RENAME COLUMN n TO m"],
])("the vote is no, and nobody is alarmed, where another program wrote %s", (_what, script) => {
  const work = sql("UPDATE t SET n = 1, u = 'x' WHERE id = 1");

  test("between an open branch's work and its vote", () => {
    const at = open(plain);
    at.work(id(1), 1, work);
    at.outside(script);
    expect(voteOf(at.prepare(id(1), null))).toBe("CONFLICT");
    expect(at.resource.openBranches).toEqual([]);
    expect(at.alarms).toEqual([]);
  });

  test("before a later call of the branch that could be planned", () => {
    const at = open(plain);
    at.work(id(1), 1, work);
    at.outside(script);
    at.work(id(1), 2, sql("SELECT * FROM t WHERE id = 2"));
    expect(voteOf(at.prepare(id(1), null))).toBe("CONFLICT");
    expect(at.alarms).toEqual([]);
  });

  test("between the work of a turn and the transaction with its votes", () => {
    const at = open(plain);
    at.beforeVote = () => at.outside(script);
    const both = [
      { transaction: id(1), operations: work },
      { transaction: id(2), operations: sql("INSERT INTO other VALUES (1)") },
    ];
    const answers = at.prepareAll(both);
    expect(answers.map(voteOf)).toEqual(["CONFLICT", "yes"]);
    expect(at.resource.openBranches.map(({ transaction }) => transaction)).toEqual([id(2)]);
    expect(at.commit(id(2))).toEqual([{ kind: "applied", outcome: "ok" }]);
    expect(at.alarms).toEqual([]);
  });
});

test("a branch that a turn answered with a yes raises no alarm while it can still say no", () => {
  const at = open(plain);
  const call = { transaction: id(1), mayWait: false, began: 0 };
  at.resource.execute([{ ...call, request: { act: "prepare", work: packWork(change) } }]);
  at.outside("UPDATE t SET n = 5 WHERE id = 1");
  at.prepare(id(2), sql("SELECT * FROM other"));
  expect(at.alarms).toEqual([]);
});

test("a branch meets locks, never guards, also after its earlier calls were put back", () => {
  const at = open(`${plain}; CREATE TRIGGER looks AFTER UPDATE ON t BEGIN SELECT NEW.id; END`);
  at.prepare(id(1), change);
  expect(voteOf(at.work(id(2), 1, sql("UPDATE t SET n = 2 WHERE id = 2")))).toBe("ok");
  expect(voteOf(at.work(id(2), 2, sql("UPDATE t SET n = 3 WHERE id = 2")))).toBe("ok");
  expect(voteOf(at.work(id(3), 1, sql("UPDATE t SET n = n + 1"), true))).toBe("blocked");
  expect(voteOf(at.work(id(2), 3, sql("UPDATE t SET n = 4 WHERE id = 1"), true))).toBe("blocked");
  at.commit(id(1));
  expect(voteOf(at.work(id(2), 4, sql("UPDATE t SET n = 4 WHERE id = 1")))).toBe("ok");
  expect(voteOf(at.prepare(id(2), null))).toBe("yes");
  expect(at.commit(id(2))).toEqual([{ kind: "applied", outcome: "ok" }]);
  expect(at.rows("SELECT n FROM t ORDER BY id")).toEqual([[4n], [3n]]);
});

test("a branch that goes on is not refused what another one only seems to hold", () => {
  const at = open(`CREATE TABLE t(k PRIMARY KEY, n) WITHOUT ROWID; INSERT INTO t VALUES (0.1, 0), (0.2, 0);
    CREATE TRIGGER looks AFTER UPDATE ON t BEGIN SELECT NEW.k; END`);
  at.prepare(id(1), sql("UPDATE t SET n = 1 WHERE k = 0.1"));
  expect(() => at.outside("UPDATE t SET n = 2 WHERE k = 0.2")).toThrow(refusal);
  for (const item of [1, 2, 3])
    expect(describeAnswer(at.work(id(2), item, sql("UPDATE t SET n = n + 1 WHERE k = 0.2")))).toBe("ok");
});

test("a row that was written while there were no guards can be put back after a restart, and the commit is applied", () => {
  const at = open(plain);
  const redo = redoOf(at.prepare(id(1), change));
  at.resource.close();
  removeGuards(at.file, 0);
  at.outside("UPDATE t SET n = 5 WHERE id = 1");
  at.restart({ [id(1)]: redo });
  expect(at.alarms).toHaveLength(1);
  at.outside("UPDATE t SET n = 0 WHERE id = 1");
  expect(at.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
});

test("what is held is written anew where another program emptied the table, or took it away before a start", () => {
  const at = open(plain);
  const redo = redoOf(at.prepare(id(1), change));
  at.outside("DELETE FROM nemcon_held; CREATE TABLE more(n)");
  at.prepare(id(2), sql("UPDATE t SET n = 1 WHERE id = 2"));
  for (const row of [1, 2]) expect(() => at.outside(`UPDATE t SET n = 5 WHERE id = ${row}`)).toThrow(refusal);
  at.resource.close();
  at.outside("DROP TABLE nemcon_held");
  at.restart({ [id(1)]: redo });
  expect(() => at.outside("UPDATE t SET n = 5 WHERE id = 1")).toThrow(refusal);
  at.outside("UPDATE t SET n = 5 WHERE id = 2");
});

test("a setting takes the guards away from a file that has them, and gives them back", () => {
  const at = open(plain);
  const redo = { [id(1)]: redoOf(at.prepare(id(1), change)) };
  const names = "SELECT name FROM sqlite_schema WHERE name LIKE 'nemcon_guard%' OR name = 'nemcon_held'";
  expect(at.rows(names)).toHaveLength(7);
  at.outsideWrites = "detected";
  at.restart(redo);
  expect(at.rows(names)).toEqual([]);
  at.outside("UPDATE t SET n = 0 WHERE id = 1");
  at.outsideWrites = "refused";
  at.restart(redo);
  expect(() => at.outside("UPDATE t SET n = 5 WHERE id = 1")).toThrow(refusal);
  expect(at.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
});

test("tables that are new, renamed, or built anew have their triggers at the next vote", () => {
  const at = open(plain);
  at.run(id(1), change);
  at.outside(`CREATE TABLE fresh(id INTEGER PRIMARY KEY, n); INSERT INTO fresh VALUES (1, 0);
    BEGIN; CREATE TABLE t2(id INTEGER PRIMARY KEY, n, more); INSERT INTO t2 SELECT id, n, 0 FROM t; DROP TABLE t; ALTER TABLE t2 RENAME TO t; COMMIT;
    CREATE TABLE old(id INTEGER PRIMARY KEY, n); ALTER TABLE old RENAME TO new; INSERT INTO new VALUES (1, 0)`);
  const tables = ["fresh", "t", "new"];
  at.prepare(id(2), sql(...tables.map((table) => `UPDATE ${table} SET n = 2 WHERE id = 1`)));
  for (const table of tables) expect(() => at.outside(`DELETE FROM ${table}`)).toThrow(refusal);
  expect(at.commit(id(2))).toEqual([{ kind: "applied", outcome: "ok" }]);
  at.outside("ALTER TABLE t RENAME TO third; ALTER TABLE third RENAME COLUMN n TO m");
  at.prepare(id(3), sql("UPDATE third SET m = 3 WHERE id = 1"));
  expect(() => at.outside("DELETE FROM third")).toThrow(refusal);
});

test("a copy is written like any database when its triggers are removed", () => {
  const at = open(plain);
  at.prepare(id(1), change);
  const file = path.join(at.folder, "copy.db");
  at.outside(`VACUUM INTO '${file}'`);
  const copy = new SqliteDatabase(file);
  expect(() => copy.exec("UPDATE t SET n = 5")).toThrow(refusal);
  expect(removeGuards(file, 0)).toBe(6);
  copy.exec("UPDATE t SET n = 5");
  expect(
    copy.prepare("SELECT name FROM sqlite_schema WHERE name LIKE 'nemcon_guard%' OR name = 'nemcon_held'").all(),
  ).toEqual([]);
  copy.close();
});

test("a prepared update of one row keeps a REPLACE by the row's unique value away", () => {
  const bench = openBench("CREATE TABLE t (id INTEGER PRIMARY KEY, u UNIQUE, n); INSERT INTO t VALUES (1, 'a', 0)");
  bench.run(id(1), sql("SELECT * FROM t"));
  expect(voteOf(bench.prepare(id(2), sql(["UPDATE t SET n = ? WHERE id = ?", [1n, 1n]])))).toBe("yes");
  expect(bench.outsideRun("REPLACE INTO t VALUES (2, 'a', 0)", [])).toMatch(/^Refused by nemcon/);
});
