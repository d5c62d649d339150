/** Programs that write to the file behind nemcon's back, where no triggers refuse it: noticed, alarmed, never overwritten. */

import { afterEach, expect, onTestFinished, test } from "vitest";
import { Bench, id, redoOf, sql, voteOf, describeAnswer } from "../bench.ts";

let bench: Bench | null = null;
afterEach(() => {
  bench?.close();
  bench = null;
});
function open(schema: string): Bench {
  bench = new Bench(schema, "cheapest", "detected");
  return bench;
}

const schema = `CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1), (2);
  CREATE TABLE t(id INTEGER PRIMARY KEY, v UNIQUE, p REFERENCES p); INSERT INTO t VALUES (1, 'one', 1), (2, 'two', 1), (3, 'three', 1)`;

/** While `work` is prepared, `script` is run by another program. */
const damages: readonly (readonly [what: string, work: string, script: string])[] = [
  ["a changed row", "UPDATE t SET v = 'x' WHERE id = 1", "UPDATE t SET v = 'y' WHERE id = 1"],
  ["a deleted row", "UPDATE t SET v = 'x' WHERE id = 1", "DELETE FROM t WHERE id = 1"],
  ["a row under an inserted key", "INSERT INTO t VALUES (9, 'x', 1)", "INSERT INTO t VALUES (9, 'y', 1)"],
  ["a unique value that was taken", "UPDATE t SET v = 'x' WHERE id = 1", "INSERT INTO t VALUES (9, 'x', 1)"],
  ["a parent that is gone", "INSERT INTO t VALUES (9, 'x', 2)", "DELETE FROM p WHERE id = 2"],
  ["a renamed column", "UPDATE t SET v = 'x' WHERE id = 1", "ALTER TABLE t RENAME COLUMN p TO q"],
  ["a table that is gone", "UPDATE t SET v = 'x' WHERE id = 1", "DROP TABLE t"],
];

test.each(damages)("%s: nothing is applied, locks stay, the alarm says why", (_what, work, script) => {
  const at = open(schema);
  expect(voteOf(at.prepare(id(1), sql(work)))).toBe("yes");
  at.outside(script);
  const before = at.rows("SELECT * FROM sqlite_schema") && script.includes("DROP") ? [] : at.rows("SELECT * FROM t");
  const [result] = at.commit(id(1));
  expect(result).toMatchObject({
    kind: "applied",
    outcome: "damaged",
    detail: expect.stringMatching(/outside nemcon.*\bt\b|outside nemcon.*UNIQUE/) as string,
  });
  if (!script.includes("DROP")) expect(at.rows("SELECT * FROM t")).toEqual(before);
  expect(at.alarms).toHaveLength(1);
  expect(at.resource.locks(id(1)).length).toBeGreaterThan(0);
});

test.each(damages)("%s, while the participant was down", (_what, work, script) => {
  const at = open(schema);
  const redo = redoOf(at.prepare(id(1), sql(work)));
  at.resource.close();
  at.outside(script);
  at.restart({ [id(1)]: redo });
  expect(at.commit(id(1))).toMatchObject([{ kind: "applied", outcome: "damaged" }]);
  expect(at.alarms).toHaveLength(1);
});

test("a branch that can't be applied sends no message and uses up no key; the one beside it does", () => {
  const at = open(schema);
  const branches = [1, 2].map((row) => ({
    transaction: id(row),
    operations: [
      ...sql(`UPDATE t SET v = 'x${row}' WHERE id = ${row}`),
      { kind: "message", topic: `topic-${row}`, key: "", body: "1", delayMs: 0 } as const,
    ],
    key: { caller: "c", key: `key ${row}`, payload: Buffer.from("r") },
  }));
  expect(at.prepareAll(branches).map(voteOf)).toEqual(["yes", "yes"]);
  at.outside("UPDATE t SET v = 'y' WHERE id = 1");
  expect(at.commit(id(1), id(2))).toMatchObject([{ outcome: "damaged" }, { outcome: "ok" }]);
  expect(at.rows("SELECT key FROM nemcon_keys")).toEqual([["key 2"]]);
  expect(at.rows("SELECT topic FROM nemcon_messages")).toEqual([["topic-2"]]);
});

test("the alarm comes with the next call, before any decision, and once", () => {
  const at = open(schema);
  at.prepare(id(1), sql("UPDATE t SET v = 'x' WHERE id = 1"));
  at.outside("UPDATE t SET v = 'y' WHERE id = 1");
  at.prepare(id(2), sql("SELECT * FROM p"));
  at.outside("UPDATE t SET v = 'z' WHERE id = 1");
  at.prepare(id(3), sql("SELECT * FROM p"));
  expect(at.alarms).toEqual([
    { transaction: id(1), detail: expect.stringContaining("the row 1 of t was changed") as string },
  ]);
});

test("writes to other rows harm nobody", () => {
  const at = open(schema);
  at.prepare(id(1), sql("UPDATE t SET v = 'x' WHERE id = 1", "INSERT INTO t VALUES (9, 'nine', 1)"));
  at.outside("UPDATE t SET v = 'y' WHERE id = 2; CREATE INDEX more ON t(p)");
  expect(at.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
  expect(at.rows("SELECT v FROM t ORDER BY id")).toEqual([["x"], ["y"], ["three"], ["nine"]]);
  expect(at.alarms).toEqual([]);
});

test("a damaged branch can be aborted; another in the same turn is applied", () => {
  const at = open(schema);
  at.prepare(id(1), sql("UPDATE t SET v = 'x' WHERE id = 1"));
  at.prepare(id(2), sql("UPDATE t SET v = 'z' WHERE id = 2"));
  at.outside("UPDATE t SET v = 'y' WHERE id = 1");
  expect(at.commit(id(1), id(2))).toMatchObject([{ outcome: "damaged" }, { outcome: "ok" }]);
  at.abort(id(1));
  expect(at.resource.openBranches).toEqual([]);
  expect(at.rows("SELECT v FROM t ORDER BY id")).toEqual([["y"], ["z"], ["three"]]);
});

test("a row put back as it was is not damage", () => {
  const at = open(schema);
  at.prepare(id(1), sql("UPDATE t SET v = 'x' WHERE id = 1"));
  at.outside("UPDATE t SET v = 'y' WHERE id = 1; UPDATE t SET v = 'one' WHERE id = 1");
  expect(at.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
});

test("an open branch whose rows were overtaken says no", () => {
  const at = open(schema);
  at.work(id(1), 1, sql("UPDATE t SET v = 'x' WHERE id = 1"));
  at.outside("UPDATE t SET v = 'y' WHERE id = 1");
  const answer = at.work(id(1), 2, sql("UPDATE t SET v = 'z' WHERE id = 2"));
  expect(describeAnswer(answer)).toMatch(/^CONFLICT: .*row 1 of t/);
  expect(voteOf(at.prepare(id(1), null))).toBe("CONFLICT");
  expect(at.resource.locks(id(1))).toEqual([]);
  expect(at.alarms).toEqual([]);
});

test("a writer that holds the file longer than the wait is a no, not a crash", () => {
  const at = open(schema);
  const holder = at.journal;
  holder.exec("BEGIN IMMEDIATE");
  expect(describeAnswer(at.prepare(id(1), sql("DELETE FROM t")))).toMatch(/^RESOURCE_FAILED: Another program/);
  holder.exec("ROLLBACK");
  expect(voteOf(at.prepare(id(1), sql("DELETE FROM t")))).toBe("yes");
});

test("a parent with a generated key is not deleted once another program has given it a child", () => {
  const schema = `CREATE TABLE room (code AS (floor * 10) UNIQUE, id INTEGER PRIMARY KEY, floor);
    CREATE TABLE guest (room REFERENCES room (code)); INSERT INTO room VALUES (7, 1)`;
  const bench = new Bench(schema, "cheapest", "detected");
  onTestFinished(() => bench.close());
  expect(voteOf(bench.prepare(id(1), sql("DELETE FROM room")))).toBe("yes");
  bench.outside("INSERT INTO guest VALUES (10)");
  expect(bench.commit(id(1))).toMatchObject([{ outcome: "damaged" }]);
  expect(bench.rows("SELECT code FROM room")).toEqual([[10n]]);
});
