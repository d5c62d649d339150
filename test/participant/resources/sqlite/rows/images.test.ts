/** How images are written onto rows, and compared with them. */

import { describe, expect, test } from "vitest";
import {
  counted,
  differenceFrom,
  isSameImage,
  writeImages,
} from "../../../../../participant/resources/sqlite/rows/images.ts";
import type { RowChange } from "../../../../../participant/resources/sqlite/rows/redo.ts";
import { HIDING_MARK } from "../../../../../participant/resources/sqlite/rows/rows.ts";
import { change, openMemory } from "./memory.ts";

const TABLES = `CREATE TABLE t (id INTEGER PRIMARY KEY, a, b, c, tag UNIQUE);
  INSERT INTO t VALUES (1, 0, 0, 0, 'x'), (2, 0, 0, 0, 'y'), (3, 0, 0, 0, 'z');
  CREATE TABLE u (id INTEGER PRIMARY KEY, a); INSERT INTO u VALUES (1, 0);
  CREATE TABLE g (id INTEGER PRIMARY KEY, a, b UNIQUE, twice AS (2 * a), UNIQUE (id, twice)); INSERT INTO g VALUES (1, 0, 0);
  CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO counted VALUES (5);`;
const TAGS = ["", "x", "y", "z"];
const set = (row: number, a: number, b: number, c: number, tag = TAGS[row]!): RowChange =>
  change("t", row, [row, 0, 0, 0, TAGS[row]!], [row, a, b, c, tag]);

/** Writes each list as a branch. @returns the verbs of the statements that this took */
function write({ rows, schema, changesOf, ran }: ReturnType<typeof openMemory>, ...branches: RowChange[][]): string {
  writeImages(
    rows,
    schema,
    branches.map((each) => changesOf(each)),
  );
  return ran.map((text) => text.split(" ")[0]).join(" ");
}

describe("updates that change no key", () => {
  test.each([
    ["one column", [set(1, 1, 0, 0), set(2, 2, 0, 0)], "UPDATE", "1,0,0 2,0,0 0,0,0"],
    ["two columns", [set(1, 1, 1, 0), set(2, 2, 2, 0)], "UPDATE", "1,1,0 2,2,0 0,0,0"],
    ["other columns", [set(1, 1, 0, 0), set(2, 0, 2, 0)], "UPDATE UPDATE", "1,0,0 0,2,0 0,0,0"],
    ["other pairs of columns", [set(1, 1, 1, 0), set(2, 2, 0, 2)], "UPDATE UPDATE", "1,1,0 2,0,2 0,0,0"],
    ["another table", [set(1, 1, 0, 0), change("u", 1, [1, 0], [1, 9])], "UPDATE UPDATE", "1,0,0 0,0,0 0,0,0"],
  ])("share a statement only with those of the same columns: %s", (_, changes, verbs, found) => {
    const memory = openMemory(TABLES);
    expect(write(memory, ...changes.map((each) => [each]))).toBe(verbs);
    expect(memory.look("SELECT a, b, c FROM t")).toBe(found);
  });
});

test.each([
  ["a unique value", [set(1, 1, 0, 0, "y"), set(2, 0, 0, 0, "x")], "DELETE DELETE INSERT INSERT"],
  ["a column behind a unique generated one", [change("g", 1, [1, 0, 0], [1, 1, 0])], "DELETE INSERT"],
  ["nothing, as after a dropped column", [set(1, 0, 0, 0)], "DELETE INSERT"],
])("rows in which %s changes all go before any comes", (_, changes, verbs) => {
  expect(write(openMemory(TABLES), changes)).toBe(verbs);
});

describe("beside a search index", () => {
  const INDEXED = `CREATE TABLE t (id INTEGER PRIMARY KEY, a, b, c, tag UNIQUE CHECK (tag <> 'bad'));
    INSERT INTO t VALUES (1, 0, 0, 0, 'x'), (2, 0, 0, 0, 'y'); CREATE VIRTUAL TABLE search USING fts5(event);
    CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO search VALUES ('+' || new.a || new.b); END;
    CREATE TRIGGER removed AFTER DELETE ON t BEGIN INSERT INTO search VALUES ('-' || old.tag); END;
    CREATE TRIGGER changed AFTER UPDATE OF tag ON t BEGIN INSERT INTO search VALUES ('=' || new.tag); END;`;

  test.each([
    ["a unique value is an update", [set(1, 0, 0, 0, "n")], "=n"],
    ["a column that no trigger follows is a delete and an insert", [set(1, 7, 0, 0)], "-x +70"],
    ["a row without a difference is a delete and an insert", [set(1, 0, 0, 0)], "-x +00"],
    ["a swap is both", [set(1, 0, 0, 0, "y"), set(2, 0, 0, 0, "x")], "-x =x +00"],
    [
      "a replaced row goes first",
      [set(1, 0, 0, 0, "y"), { ...set(2, 0, 0, 0, "n"), isReplaced: true as const }],
      "-y =y +00",
    ],
  ])("%s", (_, changes, events) => {
    const memory = openMemory(INDEXED);
    write(memory, changes);
    expect(memory.look("SELECT event FROM search")).toBe(events);
  });

  test("an update that fails for more than a unique value leaves its row", () => {
    const memory = openMemory(INDEXED);
    expect(() => write(memory, [set(1, 0, 0, 0, "bad")])).toThrow("CHECK");
    expect(memory.look("SELECT count(*) FROM t")).toBe("2");
  });

  test("writes count only on a connection whose other triggers are hidden", () => {
    const { db, rows, schema, changesOf } = openMemory(INDEXED);
    const apply = (tag: string) =>
      counted(rows, schema, () => writeImages(rows, schema, [changesOf([set(1, 0, 0, 0, tag)])]));
    expect(() => apply("m")).toThrow("on a connection with triggers");
    db.exec(`CREATE VIEW ${HIDING_MARK} AS SELECT 1`);
    expect(() => apply("n")).not.toThrow();
  });
});

test.each([
  [
    "a trigger has written too",
    "CREATE TRIGGER more AFTER UPDATE ON t BEGIN DELETE FROM u; END",
    "1 row(s) were to change and 2 did",
  ],
  ["a row is missing", "DELETE FROM t", "1 row(s) were to change and 0 did"],
])("the process stops if %s", (_, script, message) => {
  const { rows, schema, changesOf } = openMemory(`${TABLES} ${script}`);
  expect(() => counted(rows, schema, () => writeImages(rows, schema, [changesOf([set(1, 1, 0, 0)])]))).toThrow(message);
});

test("the process stops if a table is missing", () => {
  expect(() => write(openMemory(TABLES), [change("gone", 1, null, [1])])).toThrow("the table of a change is there");
});

test.each([
  ["stays where a row's id lies above it", [change("counted", 9, null, [9])], {}, "5"],
  ["stays above the branch's own", [change("counted", 2, null, [2])], { counted: 2n }, "5"],
  ["rises without a row", [], { counted: 8n }, "8"],
])("a mark %s", (_, changes, highValues, found) => {
  const { rows, schema, changesOf, look } = openMemory(TABLES);
  counted(rows, schema, () => writeImages(rows, schema, [changesOf(changes, highValues)]));
  expect(look("SELECT seq FROM sqlite_sequence")).toBe(found);
});

test("a high value is left out where the file has none any more", () => {
  const { rows, schema, changesOf } = openMemory("CREATE TABLE counted (id INTEGER PRIMARY KEY)");
  expect(writeImages(rows, schema, [changesOf([change("counted", 1, null, [1])], { counted: 1n })])).toBe(1);
});

describe("a comparison with the file", () => {
  const seen = [change("t", 1, [1, "x"], null)];

  test("takes a row whose text is no longer UTF-8 for a changed one", () => {
    const { rows, schema, changesOf } = openMemory(
      "CREATE TABLE t (id INTEGER PRIMARY KEY, a); INSERT INTO t VALUES (1, CAST(x'ff' AS TEXT))",
    );
    expect(differenceFrom(rows, schema, changesOf(seen))).toBe("the row 1 of t was changed");
  });

  test("names a row that can't be computed, and throws any other error", () => {
    const { db, rows, schema, changesOf } =
      openMemory(`CREATE TABLE t (id INTEGER PRIMARY KEY, a); INSERT INTO t VALUES (1, 'x');
      ALTER TABLE t ADD COLUMN parsed AS (json(a))`);
    expect(differenceFrom(rows, schema, changesOf(seen))).toMatch(/can't be computed here \(malformed JSON/);
    db.close();
    expect(() => differenceFrom(rows, schema, changesOf(seen))).toThrow("not open");
  });

  test("tells an image from a longer one", () => {
    expect([isSameImage([1n], [1n, 2n]), isSameImage([1n], [1n])]).toEqual([false, true]);
  });
});
