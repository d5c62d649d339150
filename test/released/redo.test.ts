/**
 * Redos as releases wrote them. Version 8 of 0.21.0 has two searches in one table, prepared under `foreignKeys: off`.
 * Version 9 of 0.21.1 has a replaced row, and a new one whose hidden rowid may move. The prepared part of 0.22.0 comes
 * with the tables and triggers of its file. The updates of one row of 0.22.1 list no locks, and the second has a key.
 */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { id, sql, voteOf } from "../participant/resources/sqlite/bench.ts";
import { openBench } from "../participant/resources/sqlite/open-bench.ts";
import { application } from "../participant/resources/sqlite/parts/application.ts";

function fixtureOf(version: number | "of-part" | "of-update") {
  const text = readFileSync(new URL(`data/redo-${version}.json`, import.meta.url), "utf8");
  return JSON.parse(text) as { schema: string; objects?: string[]; branches: { redo: string }[] };
}

const redosOf = (branches: readonly { redo: string }[]) =>
  Object.fromEntries(branches.map(({ redo }, at) => [id(at + 1), Buffer.from(redo, "hex")]));

test("branches whose stored locks clash, and whose rows have no parents, keep their locks and commit", () => {
  const { schema, branches } = fixtureOf(8);
  const bench = openBench(schema);
  bench.restart(redosOf(branches));
  expect(voteOf(bench.prepare(id(3), sql("INSERT INTO t VALUES (3, NULL, 1)")))).toBe("CONFLICT");
  bench.commit(id(1), id(2));
  expect(bench.rows("SELECT up FROM t ORDER BY id")).toEqual([[8n], [9n]]);
});

test("a branch of version 9 moves its new row past another program's, and replaces a row in its index", () => {
  const { schema, branches } = fixtureOf(9);
  const bench = openBench(schema);
  bench.outside("INSERT INTO page VALUES ('own', 'outside')");
  bench.restart(redosOf(branches));
  expect(bench.outsideRun("INSERT INTO page VALUES ('later', 'outside')", [])).toBeNull();
  bench.commit(id(1));
  expect(bench.rows("SELECT slug FROM page ORDER BY rowid").join()).toBe("home,news,own,later,about");
  expect(bench.rows("SELECT slug FROM search ORDER BY slug").join()).toBe("about,home,later,news,own");
});

test("a prepared part keeps its file's turn and its table, commits, and is followed by the next part", () => {
  const { schema, objects = [], branches } = fixtureOf("of-part");
  const { bench, open, request, commit } = application([schema, ...objects].join(";"));
  bench.restart(redosOf(branches));
  expect([open(2), bench.outsideRun("INSERT INTO t (v) VALUES ('x')", [])]).toEqual([
    expect.stringMatching(/^CONFLICT/),
    expect.stringMatching(/^Refused by nemcon/),
  ]);
  bench.commit(id(1));
  expect(request(3, "INSERT INTO t (v) VALUES ('c')")).toBe("ok");
  commit(3);
  expect(bench.rows("SELECT id, v FROM t ORDER BY id").join(" ")).toBe("2,b 3,c");
});

test("updates of one row whose redos list no locks keep their rows and their key, and commit", () => {
  const { schema, branches } = fixtureOf("of-update");
  const bench = openBench(schema);
  bench.restart(redosOf(branches));
  const key = { caller: "shop", key: "a", payload: Buffer.from("r") };
  const others = bench.prepareAll([
    { transaction: id(3), operations: sql("DELETE FROM t WHERE id = 1") },
    { transaction: id(4), operations: sql("SELECT sum(n) FROM t") },
    { transaction: id(5), operations: sql("DELETE FROM t WHERE id = 3"), key },
  ]);
  expect(others.map(voteOf)).toEqual(["CONFLICT", "CONFLICT", "KEY_IN_PROGRESS"]);
  bench.commit(id(1), id(2));
  expect(bench.rows("SELECT n FROM t UNION ALL SELECT key FROM nemcon_keys").join()).toBe("1,7,0,a");
});
