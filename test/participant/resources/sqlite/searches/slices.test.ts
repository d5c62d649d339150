/** A condition finds a row exactly where SQLite does, for every affinity, collation and kind of value. */

import SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import { finds, mayOverlap } from "../../../../../participant/resources/sqlite/rows/slices.ts";
import { asCompared, conditionOn, ROWID } from "../../../../../participant/resources/sqlite/statements/conditions.ts";
import { readSchema } from "../../../../../participant/resources/sqlite/statements/schema.ts";
import type { SqlValue } from "../../../../../runtime/base/values/index.ts";
import { showResult } from "../plain.ts";

const NUMBERS = [-2n, 2n, 10n, 2, 2.5, 2n ** 53n + 1n, 2 ** 53, 1e20, Number.NaN];
const TEXTS = [
  "2",
  "-2",
  "+2",
  "02",
  " 2",
  "2 ",
  "2.0",
  "2.5",
  "10",
  "1e1",
  "1e+20",
  "99999999999999999999",
  "2\0",
  "2x",
  "a",
  "A",
  "a ",
  "B",
  "\uFF5E",
  "😀",
  "\uD800",
];
const VALUES: readonly SqlValue[] = [null, ...NUMBERS, ...TEXTS, Buffer.from("a"), Buffer.from("b")];

function tableOf(columns: string) {
  const db = new SqliteDatabase(":memory:").exec(`CREATE TABLE t (${columns})`);
  return { db, table: readSchema(db).tables.get("t")! };
}

test.each(["INTEGER", "REAL", "NUMERIC", "TEXT", "", "TEXT COLLATE NOCASE", "COLLATE RTRIM"])(
  "a column declared as '%s'",
  (type) => {
    const { db, table } = tableOf(`g AS (1), v ${type}`);
    for (const value of VALUES.filter((each) => each !== "\uD800")) db.prepare("INSERT INTO t VALUES (?)").run(value);
    const wrong: unknown[] = [];
    for (const sign of ["=", "<", "<=", ">", ">="] as const) {
      const query = db.prepare<[SqlValue], [SqlValue, SqlValue]>(`SELECT v, v ${sign} ? FROM t`).raw().safeIntegers();
      for (const bound of VALUES) {
        const conditions = conditionOn(table, 1, sign, [bound]);
        for (const [value, holds] of query.all(bound)) {
          const isWide =
            conditions.length === 0 || (type.includes("COLLATE") && sign !== "=" && typeof value === "string");
          if (finds({ table, conditions }, { key: [1n], before: null, after: [value] }) !== (isWide || holds === 1n))
            wrong.push([value, sign, bound]);
        }
      }
    }
    expect(showResult(wrong)).toBe("[]");
  },
);

test.each([
  ["-12", "integer", -12n],
  ["2027-01-02", "numeric", "2027-01-02"],
  ["x2", "numeric", "x2"],
  ["2.5", "text", "2.5"],
  ["2.5", "blob", "2.5"],
  [2n, "text", "2"],
  [2, "integer", 2n],
  [2.5, "real", 2.5],
  [2n, "real", 2n],
  [2n ** 60n, "integer", 2n ** 60n],
  [2n ** 60n, "real", null],
  ["\uFFFD", "text", null],
  ["\uD800", "text", null],
] as const)("%o is compared with a column of %s affinity as %o", (value, affinity, compared) => {
  expect(asCompared(value, affinity)).toBe(compared);
});

test("slices overlap unless their values show that they can't", () => {
  const { table } = tableOf("v, w, g AS (1)");
  const search = (...given: Parameters<typeof conditionOn> extends [unknown, ...infer Rest] ? Rest : never) => ({
    table,
    conditions: conditionOn(table, ...given),
  });
  const row = { key: [7n], before: ["a", 1n], after: ["b", 1n] };
  const lent = Buffer.from("x");
  const ofBytes = search(0, "=", [lent]);
  lent.fill(0);
  const both = (v: string, w: bigint) => ({
    table,
    conditions: [search(0, "=", [v]), search(1, "=", [w])].flatMap(({ conditions }) => conditions),
  });
  const pairs = [
    [search(0, "=", ["a"]), { table, row }, true],
    [search(0, "=", ["b"]), { table, row }, true],
    [both("b", 2n), { table, row }, false],
    [search(ROWID, "=", ["7"]), { table, row }, true],
    [search(ROWID, "=", [6n, 7n]), { table, row }, true],
    [search(ROWID, ">", [7n]), { table, row }, false],
    [search(2, "=", [5n]), { table, row }, true],
    [search(0, "=", [null]), { table, row }, false],
    [search(0, "=", ["c"], null), { table, row }, true],
    [search(0, "=", ["c"]), { table: tableOf("w, v").table, row }, true],
    [search(0, "=", ["A"], "NOCASE"), search(0, "=", ["a"]), true],
    [search(0, "=", ["a", "b"]), search(0, "=", ["b", "c"]), true],
    [search(0, ">", [1n]), search(0, ">", [5n]), true],
    [both("a", 1n), both("a", 2n), false],
    [ofBytes, search(0, "=", [Buffer.from("x")]), true],
  ] as const;
  expect(pairs.map(([one, other]) => [mayOverlap([one], [other]), mayOverlap([other], [one])])).toEqual(
    pairs.map(([, , overlap]) => [overlap, overlap]),
  );
  const several = [search(0, "=", ["c"]), search(0, "=", ["a"])];
  expect([
    mayOverlap(several, [{ table, row }]),
    mayOverlap([{ table, row }], several),
    mayOverlap(undefined, several),
  ]).toEqual([true, true, true]);
});
