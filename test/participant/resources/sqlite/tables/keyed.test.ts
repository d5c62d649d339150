/** Branches with an idempotency key that update one row: a planned one does what one that is tried out does. */

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { ResourceAnswer } from "../../../../../runtime/engine/index.ts";
import { Bench, id, redoOf, sql, voteOf } from "../bench.ts";

const SCHEMA = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER); INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)";
const key = (name: string, request = "r") => ({ caller: "c", key: name, payload: Buffer.from(request) });
const add = (row: number) => sql(["UPDATE t SET n = n + 1 WHERE id = ?", [BigInt(row)]]);

describe.each(["cheapest", "alone"] as const)("%s", (ways) => {
  let bench: Bench;
  beforeEach(() => (bench = new Bench(SCHEMA, ways)));
  afterEach(() => bench.close());

  const prepare = (number: number, row: number, used: ReturnType<typeof key>): ResourceAnswer =>
    bench.prepareAll([{ transaction: id(number), operations: add(row), key: used }])[0]!;
  const kept = () =>
    bench.rows(`SELECT key, "transaction", hex(payload), hex(results), age FROM nemcon_keys ORDER BY key`);

  test("a commit uses the key up, and stores the request and its results", () => {
    bench.nowMs = 1234.5;
    expect(voteOf(prepare(1, 1, key("a")))).toBe("yes");
    bench.commit(id(1));
    expect(kept()).toEqual([["a", id(1), "72", expect.stringMatching(/^01/), 1234n]]);
    expect(voteOf(prepare(2, 2, key("a")))).toBe("KEY_USED");
    expect(voteOf(prepare(3, 2, key("a", "another")))).toBe("KEY_REUSED");
    expect(bench.rows("SELECT n FROM t")).toEqual([[1n], [0n], [0n]]);
  });

  test("a request that only reads keeps its key, too; an interactive transaction does not", () => {
    const read = sql(["SELECT n FROM t WHERE id = 1", []]);
    const [request, interactive] = [key("a"), { ...key("b"), payload: Buffer.alloc(0) }];
    const answers = [request, interactive].map((used, at) =>
      bench.prepareAll([{ transaction: id(at + 1), operations: read, key: used }]),
    );
    expect(answers.map(([answer]) => voteOf(answer!))).toEqual(["yes", "read-only"]);
    bench.commit(id(1));
    expect(kept().map(([name]) => name)).toEqual(["a"]);
  });

  test("nobody else gets the key of a branch that is under way, and an abort frees it", () => {
    prepare(1, 1, key("a"));
    expect(voteOf(prepare(2, 2, key("a")))).toBe("KEY_IN_PROGRESS");
    expect(voteOf(prepare(3, 2, key("b")))).toBe("yes");
    bench.abort(id(1));
    expect(voteOf(prepare(4, 1, key("a")))).toBe("yes");
    bench.commit(id(3), id(4));
    expect(kept().map(([name, transaction]) => [name, transaction])).toEqual([
      ["a", id(4)],
      ["b", id(3)],
    ]);
  });

  test("a branch that was prepared before a restart keeps its key, and uses it up", () => {
    const redo = redoOf(prepare(1, 1, key("a")));
    bench.restart({ [id(1)]: redo });
    expect(voteOf(prepare(2, 2, key("a")))).toBe("KEY_IN_PROGRESS");
    bench.commit(id(1));
    expect(voteOf(prepare(3, 2, key("a")))).toBe("KEY_USED");
  });

  test("a write from outside to other rows changes nothing for the key", () => {
    prepare(1, 1, key("a"));
    bench.outside("UPDATE t SET n = 7 WHERE id = 3");
    expect(voteOf(prepare(2, 2, key("a")))).toBe("KEY_IN_PROGRESS");
    bench.commit(id(1));
    expect(voteOf(prepare(3, 2, key("a")))).toBe("KEY_USED");
  });

  test("a key of a time whose keys are deleted is refused, and so is any while there is no room", () => {
    const made = (atMs: number) => key(`key-00000000-${atMs.toString(16).padStart(4, "0")}-7000-8000-000000000000`);
    prepare(1, 1, made(5_000));
    bench.commit(id(1));
    bench.resource.tables.keys.deleteOld(1_000, 86_400_000);
    expect(kept()).toEqual([]);
    expect(voteOf(prepare(2, 1, made(5_000)))).toBe("KEY_EXPIRED");
    expect(voteOf(prepare(3, 1, made(4_000)))).toBe("KEY_EXPIRED");
    bench.full = "no room";
    expect(voteOf(prepare(4, 1, made(6_000)))).toBe("STORE_FULL");
    bench.full = null;
    expect(voteOf(prepare(5, 1, made(6_000)))).toBe("yes");
  });

  test("a turn that the full disk repeats stores each key once, and counts its bytes once", () => {
    const names = Array.from({ length: 50 }, (_, at) => `key ${at}`);
    const rows = names.map((_, at) => `(${at + 10}, 0)`).join();
    bench.outside(`INSERT INTO t VALUES ${rows}`);
    bench.prepareAll(names.map((name, at) => ({ transaction: id(at + 1), operations: add(at + 10), key: key(name) })));
    bench.isFull = true;
    bench.commit(...names.map((_, at) => id(at + 1)));
    expect(kept().map(([name]) => name)).toEqual(names.toSorted());
    const [[bytes]] = bench.rows(
      `SELECT sum(length(caller) + length(key) + length("transaction") + length(payload) + length(results) + 64) FROM nemcon_keys`,
    ) as [[bigint]];
    expect(BigInt(bench.resource.tables.keys.bytes)).toBe(bytes);
  });
});

test("an update of one row by its rowid is planned with a key, too", () => {
  const bench = new Bench(SCHEMA);
  bench.prepareAll([{ transaction: id(1), operations: add(1), key: key("a") }]);
  expect(bench.resource.ways).toEqual({ planned: 1, alone: 0 });
  expect(bench.resource.locks(id(1))).toHaveLength(4);
  bench.close();
});
