/** Which rowids the rows of open branches get, after an outside insert or a copy of their table. */

import { describe, expect, test } from "vitest";
import {
  type Lock,
  lockText,
  rowLock,
  tableLock,
  valueLock,
} from "../../../../../participant/resources/sqlite/rows/locks.ts";
import type { RowChange } from "../../../../../participant/resources/sqlite/rows/redo.ts";
import {
  moveBehindOthers,
  newRowsOf,
  Renumbering,
  withMoved,
} from "../../../../../participant/resources/sqlite/rows/renumbering.ts";
import { change, openMemory } from "./memory.ts";

const LAST = 2n ** 63n - 1n;
const TABLES = `CREATE TABLE t (id TEXT PRIMARY KEY, tag UNIQUE); CREATE TABLE numbered (id INTEGER PRIMARY KEY, tag UNIQUE);
  CREATE TABLE other (id TEXT PRIMARY KEY); INSERT INTO numbered VALUES (1, 'x');
  INSERT INTO t (rowid, id, tag) VALUES (1, 'a', 'x'), (2, 'b', 'y'), (5, 'c', 'z');`;
const added = (rowid: number | bigint): RowChange => change("t", rowid, null, [`new ${rowid}`, null]);
const rowidsOf = (rows: Iterable<RowChange>): string => Array.from(rows, ({ key }) => key[0]).join();

test("only new rows with hidden rowids may move", () => {
  const { schema, changesOf } = openMemory(TABLES);
  const kept = [change("other", 1, ["a"], null), change("numbered", 2, null, [2, null]), change("gone", 1, null, [])];
  const found = newRowsOf(schema, changesOf([added(7), change("t", 1, ["a", "x"], null), ...kept]));
  expect(Array.from(found, ([{ id }, rows]) => `${id} ${rowidsOf(rows)}`)).toEqual(["t 7"]);
});

describe("after another program's insert", () => {
  function move(script: string, highestInsert: bigint, ...rowids: number[]): string {
    const { rows, schema } = openMemory(TABLES + script);
    const moved = moveBehindOthers(rows, schema.tables.get("t")!, rowids.map(added), highestInsert);
    return Array.from(moved, ([from, to]) => `${String(from)}>${String(to)}`).join(" ");
  }

  test("new rows move behind the table's rows and those of all branches, in their order", () => {
    expect(move("", 4n, 4, 2, 3)).toBe("2>6 3>7 4>8");
    expect(move("", 9n, 5, 9)).toBe("5>10 9>11");
  });

  test("none moves while all rowids are free, and a rowid above the last one needs no look-up", () => {
    expect([move("", 6n, 3, 6), move("DELETE FROM t", 1n, 1)]).toEqual(["", ""]);
    const { rows, schema, ran } = openMemory(TABLES);
    moveBehindOthers(rows, schema.tables.get("t")!, [6, 7, 8].map(added), 8n);
    expect(ran).toHaveLength(1);
  });

  test("only a new row of that table takes the new rowid", () => {
    const { schema, changesOf } = openMemory(TABLES);
    const rows = [added(2), added(3), change("t", 2, ["b", "y"], null), change("other", 2, null, ["a"])];
    expect(rowidsOf(withMoved(changesOf(rows), schema.tables.get("t")!, new Map([[2n, [9n]]])).rows)).toBe("9,3,2,2");
  });

  test("none moves past SQLite's last rowid", () => {
    expect(move("", LAST - 2n, 1, 2)).toBe(`1>${LAST - 1n} 2>${LAST}`);
    expect(move("", LAST - 1n, 1, 2)).toBe("");
  });

  test("a table that can't be read moves nothing, and any other error is thrown", () => {
    const { db, rows, schema } = openMemory(TABLES);
    const moveFirst = () => moveBehindOthers(rows, schema.tables.get("t")!, [added(1)], 1n);
    db.exec("DROP TABLE t");
    expect(moveFirst().size).toBe(0);
    db.close();
    expect(moveFirst).toThrow("not open");
  });
});

describe("after a copy of the table", () => {
  function follow(script: string, own: RowChange[], others: RowChange[] = []): string {
    const made = openMemory(TABLES).changesOf(own);
    const { rows, schema, changesOf } = openMemory(script);
    return rowidsOf(new Renumbering(schema, rows, [made, changesOf(others)]).follow(made).rows);
  }
  const old = (rowid: number, id: string): RowChange => change("t", rowid, [id, null], null);

  test("a row is found again by its key, and one that is gone keeps its rowid", () => {
    expect(follow(TABLES, [old(9, "c"), old(8, "gone"), change("numbered", 1, null, [1, "q"])])).toBe("5,8,1");
  });

  test("a new row moves only if its rowid is taken, past the table's rows and all that branches name", () => {
    expect(follow(TABLES, [added(3), added(1), added(2)])).toBe("3,6,7");
    expect(follow(TABLES, [added(1)], [added(20), added(8), { ...added(0), key: ["text"] }])).toBe("21");
  });

  test("no row moves past SQLite's last rowid", () => {
    expect(follow(TABLES, [added(1), added(2)], [added(LAST - 1n)])).toBe(`${LAST},2`);
  });

  test.each([
    ["is gone", "CREATE TABLE elsewhere (n)"],
    ["has a renamed column", "CREATE TABLE t (id TEXT PRIMARY KEY, label); INSERT INTO t VALUES ('c', 0)"],
    [
      "has a new column as its key",
      "CREATE TABLE t (id TEXT, tag, code TEXT PRIMARY KEY); INSERT INTO t VALUES ('c', 0, 'c')",
    ],
  ])("rows keep their rowids where the table %s", (_, script) => {
    expect(follow(script, [old(9, "c"), added(1)])).toBe("9,1");
  });

  function locksOfReads(held: Lock[], changes: RowChange[] = []): string[] {
    const { rows, schema, changesOf } = openMemory(TABLES);
    return new Renumbering(schema, rows, []).locksOfReads(changesOf(changes), held).map(lockText);
  }
  const row = rowLock("t", "i9", "share");
  const tag = (key: string, table = "t") =>
    valueLock(table, `sqlite_autoindex_${table}_${table === "t" ? 2 : 1}`, key, "share");

  test.each([
    ["a row that was read by a unique value", [row, tag("tz"), tableLock("t", "change")], ["share: the row 5 of t"]],
    ["a value without a row", [row, tag("tmissing")], []],
    ["a value whose row was not read", [tag("tz"), tableLock("t", "read"), valueLock("t", "any", null, "free")], []],
    ["a value of an index that is gone", [row, valueLock("t", "gone", "tz", "share")], ["share: the table t"]],
    ["a value of an index with other columns", [row, tag("tz,tz")], ["share: the table t"]],
    ["a value that can't be looked up", [row, tag("tz\0")], ["share: the table t"]],
    ["a row whose rowid is its key", [rowLock("numbered", "i1", "share"), tag("tx", "numbered")], []],
  ])("the lock on %s is followed as far as needed", (_, held, locks) => {
    expect(locksOfReads(held)).toEqual(locks);
  });

  test("a row that the branch changes needs no lock of a read", () => {
    expect(locksOfReads([row, tag("tz")], [old(9, "c")])).toEqual([]);
  });
});
