/** A branch whose rows would fill the heap is refused, since a full heap would end the process. */

import v8 from "node:v8";
import { beforeEach, expect, test, vi } from "vitest";
import { type Bench, describeAnswer, id, sql } from "../../participant/resources/sqlite/bench.ts";
import { openBench } from "../../participant/resources/sqlite/open-bench.ts";

const REFUSED = /^LIMIT_EXCEEDED: .*--max-old-space-size/;
const MEGABYTE = "x".repeat(1_000_000);
const SCHEMA = `CREATE TABLE t (id INTEGER PRIMARY KEY, body TEXT); CREATE TABLE u (a UNIQUE, b UNIQUE, c UNIQUE);
  CREATE TABLE checked (n INTEGER);
  CREATE TRIGGER skip BEFORE INSERT ON checked BEGIN SELECT RAISE(IGNORE) FROM u WHERE a = NEW.n; END;
  INSERT INTO u VALUES (1, 1, 1)`;

const rows = (count: number): string => `WITH n AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT ${count})`;
const work = (bench: Bench, text: string, ...parameters: string[]): string =>
  describeAnswer(bench.work(id(1), 1, sql([text, parameters])));

// With so small a heap, a branch may take 32 MiB.
beforeEach(() => {
  const spy = vi.spyOn(v8, "getHeapStatistics").mockReturnValue({ ...v8.getHeapStatistics(), heap_size_limit: 0 });
  return () => spy.mockRestore();
});

test.each([
  ["the writes", "INSERT INTO u (a) SELECT NULL FROM n"],
  ["the searches of ignored rows", "INSERT OR IGNORE INTO u SELECT 1, 1, 1 FROM n"],
  ["the searches of a trigger", "INSERT INTO checked SELECT 1 FROM n"],
])("%s count while a statement runs", (_, insert) => {
  expect(work(openBench(SCHEMA), `${rows(60_000)} ${insert}`)).toMatch(REFUSED);
});

test("the rows of earlier calls count once, and the branch stays usable", () => {
  const bench = openBench(SCHEMA);
  const insert = (count: number) => work(bench, `${rows(count)} INSERT INTO t (body) SELECT ? FROM n`, MEGABYTE);
  expect(insert(20)).toBe("ok");
  expect(insert(20)).toMatch(REFUSED);
  expect(work(bench, "UPDATE t SET body = body || 'y'")).toBe("ok");
  expect(work(bench, "DELETE FROM t WHERE id > 1")).toBe("ok");
  expect(insert(20)).toBe("ok");
});

test("rows that are inserted one by one count too", () => {
  const bench = openBench(SCHEMA);
  const answers = Array.from({ length: 35 }, () => work(bench, "INSERT INTO t (body) VALUES (?)", MEGABYTE));
  expect(answers.at(32)).toBe("ok");
  expect(answers.at(-1)).toMatch(REFUSED);
});

test("a larger heap takes a larger branch", () => {
  vi.mocked(v8.getHeapStatistics).mockReturnValue({ ...v8.getHeapStatistics(), heap_size_limit: 256 * 2 ** 20 });
  expect(work(openBench(SCHEMA), `${rows(40)} INSERT INTO t (body) SELECT ? FROM n`, MEGABYTE)).toBe("ok");
});

test.each([
  ["one statement", ["UPDATE photo SET folder = 2"]],
  [
    "a statement for each row",
    Array.from({ length: 20 }, (_, at) => `UPDATE photo SET folder = 2 WHERE id = ${at + 1}`),
  ],
])("BLOBs count like texts, in a call with %s", (_, statements) => {
  const bench = openBench(`CREATE TABLE photo (id INTEGER PRIMARY KEY, folder INTEGER, body BLOB);
    ${rows(20)} INSERT INTO photo (body) SELECT zeroblob(1000000) FROM n`);
  expect(describeAnswer(bench.work(id(1), 1, sql(...statements)))).toMatch(REFUSED);
});

test.each([
  `${rows(40)} INSERT INTO photo (body) SELECT zeroblob(1000000) FROM n`,
  "UPDATE photo SET body = zeroblob(1000000)",
])("large rows are refused before the statement has written the last one: %s", (statement) => {
  const bench = openBench(`CREATE TABLE photo (id INTEGER PRIMARY KEY, body CHECK (body IS NULL OR id % 40 > 0));
    ${rows(40)} INSERT INTO photo (body) SELECT NULL FROM n`);
  expect(work(bench, statement)).toMatch(REFUSED);
});

test("a large row counts once, however often a statement writes it", () => {
  const upsert = "INSERT INTO t SELECT 1, '' FROM n WHERE true ON CONFLICT DO UPDATE SET body = ?";
  expect(work(openBench(SCHEMA), `${rows(40)} ${upsert}`, MEGABYTE)).toBe("ok");
});

/** A query with more rows than a branch may write, whose last row has this value. */
const endingWith = (value: string): string =>
  `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000002) SELECT iif(i < 2000002, NULL, ${value}) FROM n`;

test("the query of an INSERT ends once it has more rows than a branch may write", () => {
  const insert = `INSERT INTO t (body) ${endingWith("json('malformed' || i)")} RETURNING id; -- the end`;
  expect(work(openBench(SCHEMA), insert)).toMatch(REFUSED);
});

test.each([
  "SELECT a FROM u -- a comment",
  "SELECT a FROM (SELECT a FROM u)RETURNING id",
  "SELECT a FROM u LIMIT 1;",
  "SELECT a FROM u UNION VALUES (2)",
  "SELECT a FROM u WHERE true ON CONFLICT DO NOTHING",
  "SELECT a FROM u WHERE b <> 'it''s'",
])("an INSERT still takes the query %s", (query) => {
  expect(work(openBench(SCHEMA), `INSERT INTO t (body) ${query}`)).toBe("ok");
});
