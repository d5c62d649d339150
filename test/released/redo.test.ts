/** Redos of version 8, as 0.21.0 wrote them: two searches in one table, prepared under `foreignKeys: off`. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { id, sql, voteOf } from "../participant/resources/sqlite/bench.ts";
import { openBench } from "../participant/resources/sqlite/open-bench.ts";

test("branches whose stored locks clash, and whose rows have no parents, keep their locks and commit", () => {
  const text = readFileSync(new URL("data/redo-8.json", import.meta.url), "utf8");
  const { schema, branches } = JSON.parse(text) as { schema: string; branches: { redo: string }[] };
  const bench = openBench(schema);
  bench.restart(Object.fromEntries(branches.map(({ redo }, at) => [id(at + 1), Buffer.from(redo, "hex")])));
  expect(voteOf(bench.prepare(id(3), sql("INSERT INTO t VALUES (3, NULL, 1)")))).toBe("CONFLICT");
  bench.commit(id(1), id(2));
  expect(bench.rows("SELECT up FROM t ORDER BY id")).toEqual([[8n], [9n]]);
});
