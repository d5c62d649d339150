/** What the resource answers to a call, and what is left of the branch afterwards. */

import SqliteDatabase from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { unpackRedo } from "../../../../../participant/resources/sqlite/rows/redo.ts";
import { openSqliteResource } from "../../../../../participant/resources/sqlite/index.ts";
import type { ResourceHost } from "../../../../../runtime/engine/index.ts";
import { type BranchOperation, limits } from "../../../../../runtime/base/values/index.ts";
import { Bench, describeAnswer, id, redoOf, resultsOf, sql, voteOf } from "../bench.ts";
import { openBench } from "../open-bench.ts";
import { add, callOf, duringTurn, keyed, native, openIn, openShop, prepare, read, send, SHOP, work } from "./shop.ts";

const stock = (bench: Bench): string => bench.rows("SELECT n FROM stock").join();
const CALL: BranchOperation[] = [{ kind: "call", name: "nothing", arguments: {} }];

describe("a vote", () => {
  test("without any work is read-only, and leaves no branch", () => {
    const bench = openShop();
    expect(voteOf(prepare(bench, 1, null))).toBe("read-only");
    work(bench, 2, read(1));
    expect([openIn(bench), voteOf(prepare(bench, 2, null)), openIn(bench)]).toEqual([["2 active 0"], "read-only", []]);
  });

  test.each([
    ["holds its reads", read(1), { holds: true }],
    ["only sends a message", send(1), {}],
    ["has a whole request's key", read(1), { heading: keyed("a") }],
    ["only moves a mark", sql("INSERT INTO counted DEFAULT VALUES", "DELETE FROM counted"), {}],
  ])("is yes for a branch without rows that %s", (_, operations, options) => {
    const bench = openShop(`${SHOP}; CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT)`);
    expect([voteOf(prepare(bench, 1, operations, options)), openIn(bench)]).toEqual(["yes", ["1 prepared 0"]]);
  });

  test.each([add(1), add(1, "checked")])("is no on a full disk, unless it only reads: $statement", (operation) => {
    const bench = openShop();
    bench.shortage = "no room";
    expect(describeAnswer(prepare(bench, 1, [operation]))).toBe("DISK_FULL: no room");
    expect([voteOf(prepare(bench, 2, read(1))), openIn(bench)]).toEqual(["read-only", []]);
  });

  test.each([
    ["a deferred key", sql("INSERT INTO late VALUES (1, 9)"), "CONSTRAINT"],
    ["a statement", sql("UPDATE checked SET n = 100"), "CONSTRAINT"],
    ["a conflict", add(2), "CONFLICT"],
    ["an unknown operation", CALL, "STATEMENT_REFUSED"],
    ["a lock", [{ kind: "lease", lock: "l", holder: "h", keepMs: 1, token: 5 }] as BranchOperation[], "LOCK_LOST"],
  ])("that is no for %s releases the locks of earlier calls", (_, operations, reason) => {
    const bench = openShop();
    work(bench, 1, add(2));
    work(bench, 2, add(1));
    expect(prepare(bench, 2, operations)).toMatchObject({ kind: "prepared", vote: "no", reason });
    expect(openIn(bench)).toEqual(["1 active 1"]);
  });

  test.each([add(1), add(1, "checked")])(
    "keeps its start time and its settings over a restart: $statement",
    (operation) => {
      const flagsOf = (bench: Bench, number: number) => {
        const { began, votedAtOnce, ignoresForeignKeys, mayRenumber } = unpackRedo(
          redoOf(prepare(bench, number, [operation])),
        );
        return [began, votedAtOnce, ignoresForeignKeys, mayRenumber];
      };
      expect(flagsOf(openShop(), 5)).toEqual([5, true, undefined, undefined]);
      expect(flagsOf(openShop(SHOP, { foreignKeys: "off" }), 6)).toEqual([6, true, true, undefined]);
    },
  );
});

describe("a call that is refused", () => {
  const tooMany = Array.from({ length: limits.operationsPerBranch + 1 }, () => read(2)[0]!);

  test.each([
    ["an unknown operation", CALL, "STATEMENT_REFUSED", true],
    ["too many operations", tooMany, "LIMIT_EXCEEDED", true],
    ["a failed statement", sql("UPDATE checked SET n = 100"), "CONSTRAINT", true],
    [
      "a lost lock",
      [{ kind: "lease", lock: "l", holder: "h", keepMs: 1, token: 5 }] as BranchOperation[],
      "LOCK_LOST",
      false,
    ],
  ])("for %s keeps the branch, and says whether it may go on", (_, operations, reason, usable) => {
    const bench = openShop();
    work(bench, 1, add(1));
    expect(work(bench, 1, operations)).toMatchObject({ kind: "worked", item: 7, ok: false, reason, usable });
    expect(openIn(bench)).toEqual(["1 active 1"]);
    expect(work(bench, 1, tooMany.slice(1))).toMatchObject({ kind: "worked", item: 7, ok: true });
  });

  test("for bytes that are no work lets the branch go on, and the other calls of its turn too", () => {
    const bench = openShop();
    const call = callOf("work", 1, []);
    const garbage = { ...call, request: { act: "work", item: 1, work: Buffer.from([255, 255]) } as const };
    expect(bench.resource.execute([garbage, callOf("work", 2, add(1))])).toMatchObject([
      { reason: "STATEMENT_FAILED", usable: true },
      { ok: true },
    ]);
  });

  test("as a branch's first one locks what made it fail, under its own start time", () => {
    const bench = openShop();
    work(bench, 5, sql("UPDATE checked SET n = 100 WHERE id = 1"));
    expect(voteOf(work(bench, 6, add(1, "checked"), { mayWait: true }))).toBe("blocked");
    expect(voteOf(work(bench, 4, add(1, "checked")))).toBe("ok");
    expect(voteOf(prepare(bench, 5, null))).toBe("CONFLICT");
  });

  test("loses to another program that changes what made it fail", () => {
    const bench = openShop();
    work(bench, 1, sql(["SELECT n FROM stock WHERE id = 9", [], 1]));
    bench.outside("INSERT INTO stock VALUES (9, 0)");
    expect(voteOf(prepare(bench, 1, add(1)))).toBe("CONFLICT");
  });

  test("has SQLite's code only for an enlisted service, which waits for the table's writers", () => {
    const bench = openShop();
    const insert = "INSERT INTO checked VALUES (3, 100, NULL)";
    expect(describeAnswer(work(bench, 2, native(insert)))).toMatch(/SQLITE_CONSTRAINT_CHECK/);
    expect(describeAnswer(work(bench, 2, sql(insert)))).not.toMatch(/SQLITE_/);
    expect(describeAnswer(work(bench, 2, native("PRAGMA user_version")))).toMatch(/^STATEMENT_REFUSED: [A-Z]/);
    bench.abort(id(2));
    work(bench, 1, add(1, "checked"));
    expect(voteOf(work(bench, 3, native(insert), { mayWait: true }))).toBe("blocked");
    expect(work(bench, 4, sql(insert), { mayWait: true })).toMatchObject({ reason: "CONSTRAINT", usable: false });
    expect(openIn(bench)).toEqual(["1 active 1"]);
  });

  test("since nothing can be called here says so", () => {
    const bench = openShop();
    const resource = openSqliteResource({
      file: bench.file,
      journalDatabase: bench.journal,
      onOutsideWrite: () => undefined,
    });
    onTestFinished(() => resource.close());
    resource.restored();
    const calls = [
      callOf("work", 1, [...read(1), ...CALL]),
      callOf("prepare", 2, add(1), { heading: keyed("a") }),
      callOf("prepare", 3, send(1)),
    ];
    expect(resource.execute(calls).map((answer) => describeAnswer(answer!))).toEqual([
      "STATEMENT_REFUSED: Nothing can be called here.",
      "yes",
      "yes",
    ]);
  });
});

describe("while another program has the write lock", () => {
  function lock(bench: Bench): void {
    const other = new SqliteDatabase(bench.file).exec("BEGIN IMMEDIATE");
    onTestFinished(() => void other.close());
  }

  test.each(["known", "new"])("work on a %s table fails, and an enlisted service gets a conflict", (table) => {
    const bench = table === "known" ? openShop() : openBench(SHOP);
    lock(bench);
    const calls = [
      callOf("work", 1, add(1, "checked")),
      callOf("work", 2, native("UPDATE checked SET n = 2 WHERE id = 2")),
      callOf("prepare", 3, null),
      callOf("work", 4, add(2, "checked")),
    ];
    const failed = { reason: "RESOURCE_FAILED", usable: true };
    expect(bench.resource.execute(calls)).toMatchObject([
      failed,
      { reason: "CONFLICT", usable: false },
      { vote: "read-only" },
      failed,
    ]);
  });

  test("work waits for an engine, and later work keeps its place behind it", () => {
    const bench = openShop();
    bench.run(id(9), [...add(1, "checked"), ...add(1)]);
    bench.resource.attach({ ready: () => undefined } as unknown as ResourceHost);
    lock(bench);
    expect(voteOf(work(bench, 1, add(1, "checked")))).toBe("later");
    const answers = bench.resource.execute([callOf("work", 2, read(1)), callOf("prepare", 3, null)]);
    expect(answers.map((answer) => voteOf(answer!))).toEqual(["later", "read-only"]);
  });

  test("a call without work needs no lock, also after a change of the schema", () => {
    const bench = openShop();
    work(bench, 1, read(1));
    bench.outside("CREATE TABLE more (n)");
    lock(bench);
    expect(voteOf(prepare(bench, 1, null))).toBe("read-only");
  });

  test("and has changed the schema within the turn, the remaining work fails, and a vote without work stands", () => {
    const bench = openShop();
    duringTurn(bench, () => {
      bench.outside("CREATE TABLE more (n)");
      lock(bench);
    });
    const calls = [
      callOf("prepare", 1, add(1)),
      callOf("work", 2, add(1, "checked")),
      callOf("work", 3, native("SELECT n FROM stock WHERE id = 2")),
      callOf("prepare", 4, null),
    ];
    expect(bench.resource.execute(calls).map((answer) => voteOf(answer!))).toEqual([
      "yes",
      "RESOURCE_FAILED",
      "CONFLICT",
      "read-only",
    ]);
  });

  test("planned work goes on behind work that has failed", () => {
    const bench = openShop();
    lock(bench);
    const answers = bench.resource.execute([callOf("work", 1, add(1, "checked")), callOf("work", 2, add(1))]);
    expect(answers.map((answer) => voteOf(answer!))).toEqual(["RESOURCE_FAILED", "ok"]);
  });

  test("the next turn tries the lock again", () => {
    const bench = openShop();
    bench.run(id(9), add(1, "checked"));
    const other = new SqliteDatabase(bench.file).exec("BEGIN IMMEDIATE");
    expect(voteOf(work(bench, 1, add(1, "checked")))).toBe("RESOURCE_FAILED");
    other.close();
    expect(voteOf(work(bench, 1, add(1, "checked")))).toBe("ok");
  });
});

describe("a branch that has lost to another program", () => {
  test.each([
    ["work", read(2)],
    ["prepare", read(2)],
    ["prepare", add(2)],
    ["prepare", null],
  ] as const)("is refused at its next call, and ends with its vote: %s %j", (act, operations) => {
    const bench = openShop();
    work(bench, 1, read(1));
    bench.outside("UPDATE stock SET n = 5 WHERE id = 1");
    const [answer] = bench.vote([callOf(act, 1, operations)]);
    expect(answer).toMatchObject({ reason: "CONFLICT", ...(act === "work" ? { usable: false } : {}) });
    expect(openIn(bench)).toEqual(act === "work" ? ["1 active 0"] : []);
  });

  test("is one whose row was changed within the turn, before its statement got the write lock", () => {
    const bench = openShop();
    work(bench, 2, read(2));
    duringTurn(bench, () => bench.outside("UPDATE stock SET n = 5 WHERE id = 2"));
    const answers = bench.resource.execute([callOf("prepare", 1, add(1)), callOf("work", 2, add(1, "checked"))]);
    expect(answers.map((answer) => voteOf(answer!))).toEqual(["yes", "CONFLICT"]);
  });

  test("frees its locks as soon as a unique value of its rows is taken", () => {
    const bench = openShop();
    work(bench, 1, sql("INSERT INTO checked VALUES (7, 0, 'new')"));
    bench.outside("INSERT INTO checked VALUES (8, 0, 'new')");
    prepare(bench, 2, null);
    expect(openIn(bench)).toEqual(["1 active 0"]);
  });

  test("runs again under the write lock, and is not planned", () => {
    const bench = openShop();
    work(bench, 1, read(1));
    bench.outside("UPDATE stock SET n = 5 WHERE id = 1");
    prepare(bench, 1, null);
    bench.vote([{ ...callOf("prepare", 2, add(1)), began: 1 }]);
    expect(bench.resource.ways).toMatchObject({ planned: 1, alone: 1 });
  });

  test.each([
    ["has only read", [...read(1), ...add(2)], "CONFLICT"],
    ["has read for an update", [{ ...read(1)[0]!, forUpdate: true }, ...add(2, "checked")], "CONFLICT"],
    ["has scanned", [...sql("SELECT count(*) FROM stock"), ...add(1, "checked")], "CONFLICT"],
    ["has written and rolled back", [...sql("SAVEPOINT s"), ...add(1), ...sql("ROLLBACK TO s"), ...add(2)], "CONFLICT"],
    [
      "has inserted and rolled back",
      sql("SAVEPOINT s", "INSERT INTO stock VALUES (9, 0)", "ROLLBACK TO s", "INSERT INTO late VALUES (1, NULL)"),
      "CONFLICT",
    ],
    ["has not used", [...read(3), ...add(2)], "yes"],
  ])("just before its vote is one that %s the row", (_, operations, vote) => {
    const bench = openShop();
    bench.beforeVote = () => bench.outside("UPDATE stock SET n = 5 WHERE id = 1; INSERT INTO stock VALUES (9, 0)");
    expect(voteOf(prepare(bench, 1, operations))).toBe(vote);
  });

  test("is one whose row was changed after an earlier call wrote it and a later one put it back", () => {
    const bench = openShop();
    work(bench, 1, add(1));
    work(bench, 1, sql("UPDATE stock SET n = n - 1 WHERE id = 1"));
    bench.outside("UPDATE stock SET n = 5 WHERE id = 1");
    expect(voteOf(prepare(bench, 1, add(2)))).toBe("CONFLICT");
  });

  test("is one whose new parent was taken away, although its next call could be planned", () => {
    const bench = openShop();
    work(bench, 1, sql("INSERT INTO sale VALUES (1, 3)"));
    bench.outside("DELETE FROM stock WHERE id = 3");
    expect(work(bench, 1, read(1))).toMatchObject({ reason: "CONFLICT", usable: false });
  });
});

describe("the way of a call", () => {
  test.each([
    ["cheapest", { planned: 4, alone: 1 }],
    ["alone", { planned: 0, alone: 5 }],
  ] as const)("under the setting %s is counted", (ways, counts) => {
    const bench = new Bench(SHOP, ways);
    onTestFinished(() => bench.close());
    for (const operations of [add(1), add(2), add(1, "checked")]) work(bench, 1, operations);
    prepare(bench, 1, read(3));
    prepare(bench, 2, add(3));
    expect(bench.resource.ways).toEqual(counts);
  });

  test("after an outside write is the slow one only for a branch that has rows, and only once", () => {
    const bench = openShop();
    work(bench, 1, add(1));
    work(bench, 2, read(2));
    bench.outside("INSERT INTO checked (n) VALUES (1)");
    for (const number of [2, 1, 1]) work(bench, number, read(3));
    expect(bench.resource.ways).toMatchObject({ planned: 4, alone: 1 });
  });

  test("for one update respects the branch's earlier calls, and the locks and keys of others", () => {
    const bench = openShop();
    work(bench, 1, read(2), { heading: keyed("a", "") });
    expect(voteOf(prepare(bench, 2, add(2)))).toBe("CONFLICT");
    expect(voteOf(prepare(bench, 3, add(3), { heading: keyed("a") }))).toBe("KEY_IN_PROGRESS");
    expect(voteOf(prepare(bench, 4, add(3), { heading: keyed("b") }))).toBe("yes");
    expect(voteOf(prepare(bench, 5, add(3)))).toBe("CONFLICT");
    work(bench, 1, add(1));
    expect(resultsOf(prepare(bench, 1, add(1)))).toMatchObject([{ rowsAffected: 1 }]);
    expect([1, 4, 9].map((number) => bench.resource.keyOf(id(number))?.key)).toEqual(["a", "b", undefined]);
    bench.commit(id(1), id(4));
    expect(stock(bench)).toBe("2,0,1");
  });

  test("for one update finds a used key beside new ones in its turn", () => {
    const bench = openShop();
    prepare(bench, 1, add(1), { heading: keyed("a") });
    bench.commit(id(1));
    const calls = [
      callOf("prepare", 2, add(1)),
      callOf("prepare", 3, add(2), { heading: keyed("b") }),
      callOf("prepare", 4, add(3), { heading: keyed("a") }),
    ];
    const votes = bench.vote(calls);
    expect(votes.map(voteOf)).toEqual(["yes", "yes", "KEY_USED"]);
  });
});

describe("what a branch keeps between its calls", () => {
  test("is its last rowid and its count of changes", () => {
    const bench = openShop();
    work(bench, 1, sql("INSERT INTO sale VALUES (7, 1), (8, 1)"));
    work(bench, 2, sql("INSERT INTO late VALUES (20, 2)"));
    expect(resultsOf(work(bench, 1, sql("SELECT last_insert_rowid(), changes()")))[0]!.rows).toEqual([[8n, 2n]]);
  });

  test("is a deferred key that is broken, also over a call that could be planned", () => {
    const bench = openShop();
    work(bench, 1, sql("INSERT INTO late VALUES (1, 9)"));
    work(bench, 1, read(1));
    expect(voteOf(prepare(bench, 1, null))).toBe("CONSTRAINT");
  });

  test("is its locks after a conflict, until its transaction ends", () => {
    const bench = openShop();
    work(bench, 1, add(1));
    work(bench, 2, add(2));
    expect([voteOf(work(bench, 2, add(1))), openIn(bench)]).toEqual(["CONFLICT", ["1 active 1", "2 active 1"]]);
  });

  test("is its rowids, which others pass over", () => {
    const bench = openShop();
    const insert = sql("INSERT INTO sale (item) VALUES (1) RETURNING id");
    expect([1, 2].map((number) => resultsOf(work(bench, number, insert))[0]!.rows.join())).toEqual(["1", "2"]);
    bench.abort(id(1), id(2));
    expect(resultsOf(work(bench, 3, insert))[0]!.rows.join()).toBe("1");
  });

  test("is its rows, also over a change of the schema", () => {
    const bench = openShop();
    work(bench, 1, add(1));
    bench.outside("CREATE TABLE more (n)");
    prepare(bench, 1, null);
    bench.commit(id(1));
    expect(stock(bench)).toBe("1,0,0");
  });

  test.each([
    ["a message", send(1), {}, "STATEMENT_REFUSED"],
    ["a message beside a statement", [...read(1), ...send(1)], {}, "STATEMENT_REFUSED"],
    ["a key", read(1), { heading: keyed("a", "") }, "ok"],
  ])("is whether %s has passed a savepoint", (_, operations, options, answer) => {
    const bench = openShop();
    work(bench, 1, sql("SAVEPOINT s"));
    work(bench, 1, operations, options);
    expect(voteOf(work(bench, 1, sql("ROLLBACK TO s")))).toBe(answer);
  });

  test("is no result of an interactive transaction, whose key stores its client's value", () => {
    const bench = openShop();
    const kept = (number: number, payload: string, operations: BranchOperation[]) => {
      prepare(bench, number, operations, { heading: keyed(`key ${number}`, payload) });
      bench.commit(id(number));
      return bench.rows(`SELECT length(results) > 0 FROM nemcon_keys WHERE key = 'key ${number}'`).join();
    };
    const operations = [add(1), add(1, "checked")];
    expect(operations.map((each, at) => kept(at + 1, "", each))).toEqual(["0", "0"]);
    expect(operations.map((each, at) => kept(at + 3, "request", each))).toEqual(["1", "1"]);
  });
});

test("results come in the order of the operations, with messages among them", () => {
  const results = resultsOf(prepare(openShop(), 1, [...read(1), ...send(1), ...sql("SELECT 5")]));
  expect(results.map(({ rows }) => rows.join())).toEqual(["0", "", "5"]);
});

test.each(["stock", "checked"])("an operation of several statements on %s gives the last one's result", (table) => {
  const bench = openShop();
  const statements = [{ ...add(1, table)[0]!, isPart: true as const }, ...read(2, table)];
  bench.resolve = ({ heading }) => ({ heading, operations: statements });
  expect(resultsOf(prepare(bench, 1, CALL))).toMatchObject([{ rows: [[0n]] }]);
  statements.splice(0, 1, { ...read(2, table)[0]!, expectRows: 2, isPart: true });
  expect(voteOf(prepare(bench, 2, CALL))).toBe("EXPECTATION_FAILED");
});

test("the limit of the store counts the messages of this branch and of the others apart", () => {
  const bench = openShop();
  work(bench, 1, send(1));
  work(bench, 2, [...send(2), ...send(3)]);
  work(bench, 2, send(4));
  expect([bench.undecided?.before.length, [...bench.undecided!.others()].map(({ length }) => length)]).toEqual([
    2,
    [1],
  ]);
});

test("a fault of the program within a call is thrown, and not answered", () => {
  const fail = (): never => {
    throw new Error("a fault");
  };
  const unresolved = Object.assign(openShop(), { resolve: fail });
  expect(() => work(unresolved, 1, add(1))).toThrow("a fault");
  const short = openShop();
  duringTurn(short, fail);
  expect(() => prepare(short, 1, add(1, "checked"))).toThrow("a fault");
});
