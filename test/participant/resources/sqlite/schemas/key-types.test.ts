/** A child refers to its parent by the parent's affinity and collation, whatever its own column has. */

import { describe, expect, onTestFinished, test } from "vitest";
import { Bench, describeAnswer, id, sql, voteOf } from "../bench.ts";

describe.each([
  ["REAL", "3", "TEXT", "'3'"],
  ["INTEGER", "3", "TEXT", "'03'"],
  ["NUMERIC", "3", "", "'3.0'"],
  ["INTEGER", "'a'", "TEXT", "'a'"],
  ["TEXT", "'3'", "INTEGER", "3"],
  ["TEXT", "'3'", "", "3"],
  ["TEXT", "'3.0'", "", "3.0"],
  ["TEXT", "'-3.0'", "REAL", "-3.0"],
  ["TEXT COLLATE RTRIM", "'-30  '", "", "-30"],
  ["TEXT", "'9007199254740993'", "", "9007199254740993"],
  ["TEXT COLLATE NOCASE", "'ann'", "TEXT", "'Ann'"],
  ["TEXT COLLATE RTRIM", "'a'", "", "'a '"],
])("a parent of %j with %s, and a child of %j with %s", (parentType, key, childType, reference) => {
  const addChild = `INSERT INTO c VALUES (1, ${reference})`;
  const other = childType === "REAL" ? "0.0" : "0";

  function open(more = ""): Bench {
    const bench = new Bench(`CREATE TABLE p(id INTEGER PRIMARY KEY, k ${parentType} UNIQUE);
      CREATE TABLE c(id INTEGER PRIMARY KEY, k ${childType} REFERENCES p(k) DEFERRABLE INITIALLY DEFERRED);
      INSERT INTO p VALUES (1, ${key}), (2, ${other}); ${more}`);
    onTestFinished(() => bench.close());
    return bench;
  }

  test("a branch can't take the child's parent away, but another parent", () => {
    const bench = open(addChild);
    for (const [at, change] of ["DELETE FROM p", "UPDATE p SET k = 7"].entries())
      expect(describeAnswer(bench.prepare(id(at), sql(`${change} WHERE id = 1`)))).toContain("FOREIGN KEY");
    expect(voteOf(bench.prepare(id(2), sql("DELETE FROM p WHERE id = 2")))).toBe("yes");
  });

  test.each([
    [addChild, "DELETE FROM p WHERE id = 1"],
    ["DELETE FROM p WHERE id = 1", addChild],
  ])("while %s is prepared, another program can't %s", (prepared, outside) => {
    const bench = open();
    expect(voteOf(bench.prepare(id(1), sql(prepared)))).toBe("yes");
    expect(() => bench.outside(outside)).toThrow("Refused by nemcon");
    expect(() => bench.outside(`INSERT INTO c VALUES (2, ${other})`)).not.toThrow();
  });
});
