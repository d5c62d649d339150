/** A branch whose rows would fill the heap is refused, since a full heap would end the process. */

import v8 from "node:v8";
import { beforeEach, expect, test, vi } from "vitest";
import { type Bench, describeAnswer, id, sql } from "./bench.ts";
import { openBench } from "./open-bench.ts";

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
