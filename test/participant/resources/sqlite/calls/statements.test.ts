/** What a statement that is tried out sees of its own branch, and what the resource asserts about it. */

import { expect, onTestFinished, test } from "vitest";
import { WorkConnection } from "../../../../../participant/resources/sqlite/prepare/connection.ts";
import { LockTable } from "../../../../../participant/resources/sqlite/rows/locks.ts";
import { limits } from "../../../../../runtime/base/values/index.ts";
import { type Bench, describeAnswer, id, resultsOf, type Sql, sql, voteOf } from "../bench.ts";
import { add, callOf, native, openShop, prepare, read, SHOP, work } from "./shop.ts";

const MORE = `${SHOP}; CREATE TABLE clustered (id PRIMARY KEY) WITHOUT ROWID; CREATE TABLE logged (id INTEGER PRIMARY KEY, seen);
  CREATE TABLE turned (n); CREATE TRIGGER turns BEFORE INSERT ON turned BEGIN INSERT INTO logged VALUES (71, 0); SELECT RAISE(IGNORE); END;
  CREATE VIEW entry AS SELECT 1 AS n; CREATE TRIGGER enters INSTEAD OF INSERT ON entry BEGIN INSERT INTO logged VALUES (70, 0); END`;

function lastOf(bench: Bench, number: number, ...statements: Sql[]): string {
  return resultsOf(work(bench, number, sql(...statements)))
    .at(-1)!
    .rows.join();
}

test.each([
  ["an ignored INSERT", "INSERT OR IGNORE INTO checked VALUES (1, 0, NULL)"],
  ["an upsert that updates", "INSERT INTO checked VALUES (1, 0, NULL) ON CONFLICT DO UPDATE SET n = 1"],
  ["an INSERT without rows", "INSERT INTO checked SELECT 9, 0, NULL WHERE 0"],
  ["an INSERT into a table without rowids", "INSERT INTO clustered SELECT 1"],
  ["an INSERT into a view", "INSERT INTO entry VALUES (1)"],
  ["an INSERT into a view whose trigger has an upsert", "INSERT OR IGNORE INTO entry VALUES (1)"],
  ["an INSERT that a trigger has turned into another", "INSERT INTO turned SELECT 1"],
  ["a DELETE", "DELETE FROM checked WHERE id = 2"],
  ["an UPDATE", "UPDATE checked SET n = 1 WHERE id = 1"],
])("%s leaves the branch's last rowid, and does not take another branch's", (_, statement) => {
  const bench = openShop(MORE);
  work(bench, 1, sql("INSERT INTO sale VALUES (7, NULL)"));
  work(bench, 2, sql("INSERT INTO late SELECT 8, NULL"));
  expect(voteOf(work(bench, 1, sql(statement)))).toBe("ok");
  work(bench, 2, sql("INSERT INTO late SELECT 9, NULL"));
  expect(lastOf(bench, 1, "SELECT last_insert_rowid()")).toBe("7");
});

test("changes() starts at 0, and total_changes() is refused once an earlier call has written", () => {
  const bench = openShop();
  work(bench, 2, sql("UPDATE checked SET n = 1"));
  expect(lastOf(bench, 1, "SELECT changes(), total_changes() >= 0")).toBe("0,1");
  work(bench, 1, add(1));
  expect(describeAnswer(work(bench, 1, sql("SELECT total_changes()")))).toMatch(/^STATEMENT_REFUSED: total_changes/);
});

test("a statement that is tried out has the rowids and the head of a planned one", () => {
  const bench = openShop();
  const insert = "INSERT INTO checked (n) VALUES (0) RETURNING id";
  expect([1, 2].map((number) => lastOf(bench, number, insert))).toEqual(["3", "4"]);
  const [plain, enlisted] = [sql, native].map((form) => resultsOf(work(bench, 3, form("SELECT 5 AS n")))[0]!);
  expect([plain!.columns, enlisted!.columns]).toEqual([["n"], expect.not.arrayContaining(["n"])]);
});

test("an expectation and a read for an update hold in a statement that is tried out", () => {
  const bench = openShop();
  expect(voteOf(work(bench, 1, sql(["UPDATE checked SET n = 1", [], 1])))).toBe("EXPECTATION_FAILED");
  bench.abort(id(1));
  const scan = sql("SELECT n FROM stock WHERE id = 1 OR id = 2");
  work(bench, 2, scan);
  expect(voteOf(work(bench, 3, scan))).toBe("ok");
  expect(voteOf(work(bench, 4, [{ ...scan[0]!, forUpdate: true }]))).toBe("CONFLICT");
});

test("an unmet expectation locks only the rows that were searched, and an error of SQLite all rows", () => {
  const bench = openShop();
  work(bench, 1, sql(["SELECT id FROM stock WHERE n = 5", [], 1]));
  expect(voteOf(prepare(bench, 2, add(1)))).toBe("yes");
  bench.commit(id(2));
  work(bench, 1, sql("SELECT abs(-9223372036854775808) FROM stock WHERE n = 1"));
  expect(voteOf(prepare(bench, 3, add(2)))).toBe("CONFLICT");
});

test("a failed call locks the tables that it writes, and not those that it has read by key", () => {
  const bench = openShop();
  work(bench, 1, [...read(1), ...sql("INSERT INTO sale VALUES (1, 1), (1, 1)")]);
  expect(voteOf(prepare(bench, 2, add(2)))).toBe("yes");
  expect(voteOf(prepare(bench, 3, sql("INSERT INTO sale VALUES (6, NULL)")))).toBe("CONFLICT");
});

test("a function runs once, with all earlier rows, and its failure waits for the row that it has changed", () => {
  const bench = openShop();
  let runs = 0;
  bench.define({
    takes: {
      run: (branch) => {
        runs += 1;
        return branch.sql("INSERT OR IGNORE INTO checked VALUES (5, 0, 'c') RETURNING id");
      },
    },
    refuses: {
      run: (branch) => {
        branch.sql("INSERT INTO late SELECT 9, NULL");
        throw new Error("no");
      },
    },
  });
  const call = (name: string) => [{ kind: "call", name, arguments: {} } as const];
  work(bench, 1, sql("UPDATE checked SET tag = 'c' WHERE id = 1"));
  expect([resultsOf(work(bench, 1, [...read(2), ...call("takes")]))[1]!.rows, runs]).toEqual([[], 1]);
  work(bench, 1, sql("INSERT INTO late VALUES (9, NULL)"));
  expect(voteOf(work(bench, 2, call("refuses"), { mayWait: true }))).toBe("blocked");
});

test("the results of one call share one limit", () => {
  const large = `SELECT zeroblob(${Math.floor(limits.resultBytesPerBranch * 0.6)})`;
  expect(voteOf(work(openShop(), 1, sql(large, large)))).toBe("LIMIT_EXCEEDED");
});

test("the results of a run that is repeated count once", () => {
  const bench = openShop();
  work(bench, 1, sql("UPDATE checked SET tag = 'c' WHERE id = 1"));
  const large = `SELECT zeroblob(${Math.floor(limits.resultBytesPerBranch * 0.6)})`;
  expect(voteOf(work(bench, 1, sql(large, "UPDATE checked SET tag = 'a' WHERE id = 2")))).toBe("ok");
});

test("the watch for long statements is told the texts of a call", () => {
  const watched: string[] = [];
  const watch = <Result>(text: string, run: () => Result): Result => {
    watched.push(text);
    return run();
  };
  const bench = openShop(SHOP, { watch } as object);
  bench.define({ nothing: { run: () => undefined } });
  work(bench, 1, [...sql("SELECT 1"), { kind: "call", name: "nothing", arguments: {} }]);
  expect(watched.at(-1)).toBe("SELECT 1; shop.nothing");
});

function plant<Owner, Name extends keyof Owner>(owner: Owner, name: Name, fault: Owner[Name]): void {
  const right = owner[name];
  owner[name] = fault;
  onTestFinished(() => void (owner[name] = right));
}

test.each([
  ["updates", "UPDATE checked SET n = n + 1 WHERE id = 1", "UPDATE checked SET n = n + 1 WHERE id = 1"],
  ["deletes", "UPDATE checked SET n = 5 WHERE id = 1", "DELETE FROM checked WHERE id = 1"],
  ["finds", "INSERT INTO checked VALUES (9, 0, NULL)", "UPDATE checked SET n = 1 WHERE id = 9"],
  ["misses", "DELETE FROM checked WHERE id = 1", "INSERT INTO checked VALUES (1, 7, NULL)"],
])("the process stops if a statement %s a row as another branch has left it", (_, first, second) => {
  const bench = openShop();
  plant(WorkConnection.prototype, "undoing", function (this: WorkConnection, run) {
    this.isInCall = true;
    return run();
  });
  const calls = [first, second].map((statement, at) => callOf("work", at, sql(statement)));
  expect(() => bench.resource.execute(calls)).toThrow("a statement meets the committed row");
});

test("the process stops if a branch would vote for a row that it has not locked", () => {
  const bench = openShop();
  work(bench, 1, add(2, "checked"));
  plant(LockTable.prototype, "take", () => []);
  expect(() => prepare(bench, 1, add(1, "checked"))).toThrow("the locks of a redo cover all its rows");
});
