/** A caller's SAVEPOINT, RELEASE and ROLLBACK TO do what they do in plain SQLite, or are refused. */

import SqliteDatabase from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import type { BranchOperation } from "../../../../runtime/base/values/index.ts";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { Bench, describeAnswer, id, redoOf, resultsOf, sql, voteOf } from "./bench.ts";
import { Dice } from "./generate.ts";
import { contents, openPlain, runPlain, showResult } from "./plain.ts";

const schema = `CREATE TABLE p(id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE, n DEFAULT 0); INSERT INTO p(v) VALUES (1), (2);
  CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p DEFERRABLE INITIALLY DEFERRED);
  CREATE TRIGGER stamp AFTER UPDATE ON p BEGIN UPDATE p SET n = n + 1 WHERE id = NEW.id; END`;

function open(): Bench {
  const bench = new Bench(schema);
  onTestFinished(() => bench.close());
  return bench;
}

/** Each in a call of its own. @returns the answer to the last one */
function calls(bench: Bench, ...steps: readonly (string | BranchOperation)[]): string {
  const answers = steps.map((step, at) => describeAnswer(bench.work(id(1), at + 1, operationsOf(step))));
  expect(answers.slice(0, -1)).toEqual(steps.slice(1).map(() => "ok"));
  return answers.at(-1)!;
}

function operationsOf(step: string | BranchOperation): BranchOperation[] {
  return typeof step === "string" ? sql(step) : [step];
}

function randomStatement(dice: Dice): string {
  const [name, number] = [dice.one(["a", "A", '"a"', "b", "'b'"]), 1 + dice.below(4)];
  return dice.one([
    `SAVEPOINT ${name}`,
    dice.one([`RELEASE ${name}`, `/* done */ release savepoint ${name};`]),
    `ROLLBACK TO ${name}`,
    `ROLLBACK TRANSACTION TO SAVEPOINT ${name}`,
    `REPLACE INTO p(v) VALUES (${number}) RETURNING id`,
    `UPDATE p SET n = n + 1 WHERE id = ${number}`,
    `DELETE FROM p WHERE id = ${number}`,
    `INSERT INTO c(p) VALUES (${number})`,
    "DELETE FROM c",
    "SELECT *, last_insert_rowid() FROM p",
  ]);
}

test.each([1, 3, 100])("random statements and savepoints do what plain SQLite does, %i in a call", (size) => {
  const bench = open();
  const plain = openPlain(schema);
  const file = new SqliteDatabase(bench.file, { readonly: true });
  onTestFinished(() => [plain, file].forEach((db) => db.close()));
  for (let seed = firstSeed; seed < firstSeed + byTier({ quick: 30, ci: 30, soak: 1000 }); seed += 1) {
    const dice = new Dice(seed);
    const texts = ["SAVEPOINT a", "SAVEPOINT b", ...Array.from({ length: 8 }, () => randomStatement(dice))];
    const at = `seed ${seed}: ${texts.join("; ")}`;
    const expected = runPlain(
      plain,
      texts.map((statement) => ({ statement, parameters: [] })),
    );
    const answers = [];
    for (let from = 0; from < texts.length; from += size)
      answers.push(bench.work(id(seed), from + 1, sql(...texts.slice(from, from + size))));
    const last = answers.find((answer) => voteOf(answer) !== "ok") ?? bench.prepare(id(seed), null);
    expect(!["yes", "read-only"].includes(voteOf(last)), `${at}\n${describeAnswer(last)}`).toBe(expected.failed);
    if (!expected.failed)
      expect(answers.flatMap(resultsOf).map(showResult), at).toEqual(expected.results.map(showResult));
    if (voteOf(last) === "yes") bench.commit(id(seed));
    else bench.abort(id(seed));
    expect(contents(file), at).toEqual(contents(plain));
  }
});

describe.each<BranchOperation>([
  { kind: "message", topic: "orders", key: "", body: "1", delayMs: 0 },
  { kind: "lease", lock: "nightly", holder: "a", keepMs: 1000, token: 0 },
])("an operation of the kind $kind", (own) => {
  const refusal = /^STATEMENT_REFUSED: ROLLBACK TO a is refused/;

  test("after a savepoint lets nobody roll back to it", () => {
    const steps = ["SAVEPOINT a", "SAVEPOINT b", own, "RELEASE b", "ROLLBACK TO a"];
    expect(calls(open(), ...steps)).toMatch(refusal);
    expect(describeAnswer(open().prepare(id(1), steps.flatMap(operationsOf)))).toMatch(refusal);
  });

  test("before a savepoint is no obstacle", () => {
    const steps = [own, "SAVEPOINT a", "DELETE FROM p", "ROLLBACK TO a"];
    expect(calls(open(), ...steps)).toBe("ok");
    expect(voteOf(open().prepare(id(1), steps.flatMap(operationsOf)))).toBe("yes");
  });
});

test("what was rolled back stays locked, and is not in the redo", () => {
  const bench = open();
  const work = sql("INSERT INTO c VALUES (1, 1)", "SAVEPOINT a", "DELETE FROM p WHERE id = 2", "ROLLBACK TO a");
  bench.restart({ [id(1)]: redoOf(bench.prepare(id(1), work)) });
  expect(voteOf(bench.prepare(id(2), sql("UPDATE p SET v = 9 WHERE id = 2")))).toBe("CONFLICT");
  bench.commit(id(1));
  expect(bench.rows("SELECT (SELECT count(*) FROM p), (SELECT count(*) FROM c)")).toEqual([[2n, 1n]]);
});

test("a call that fails leaves the savepoints as they were", () => {
  const bench = open();
  calls(bench, "SAVEPOINT a", "DELETE FROM p");
  expect(voteOf(bench.work(id(1), 3, sql("RELEASE a", "SAVEPOINT b", "INSERT INTO nowhere VALUES (1)")))).toBe(
    "STATEMENT_FAILED",
  );
  expect(calls(bench, "ROLLBACK TO b")).toBe("STATEMENT_FAILED: no such savepoint: b");
  expect(calls(bench, "ROLLBACK TO a")).toBe("ok");
  expect(voteOf(bench.prepare(id(1), null))).toBe("read-only");
});

test("ROLLBACK TO brings back no row over one that another program wrote", () => {
  const bench = open();
  calls(bench, "INSERT INTO c VALUES (1, 1)", "SAVEPOINT a", "DELETE FROM c WHERE id = 1");
  bench.outside("INSERT INTO c VALUES (1, 2)");
  expect(calls(bench, "ROLLBACK TO a")).toMatch(/^CONFLICT: Someone outside nemcon/);
});

test("ROLLBACK TO goes on in a table that has a column more", () => {
  const bench = open();
  calls(bench, "INSERT INTO c VALUES (1, 1)", "SAVEPOINT a", "UPDATE c SET p = 2 WHERE id = 1");
  bench.outside("ALTER TABLE c ADD COLUMN more DEFAULT 'x'");
  expect(calls(bench, "ROLLBACK TO a")).toBe("ok");
  bench.prepare(id(1), null);
  bench.commit(id(1));
  expect(bench.rows("SELECT * FROM c")).toEqual([[1n, 1n, "x"]]);
});

test("savepoints at once, and results across them, are limited", () => {
  const bench = open();
  const set = Array.from({ length: 100 }, () => "SAVEPOINT a");
  expect(voteOf(bench.prepare(id(1), sql(...set)))).toBe("read-only");
  expect(voteOf(bench.prepare(id(2), sql(...set, "SAVEPOINT a")))).toBe("LIMIT_EXCEEDED");
  const large = "SELECT zeroblob(600000)";
  expect(voteOf(bench.prepare(id(3), sql(large, "SAVEPOINT a", large)))).toBe("LIMIT_EXCEEDED");
});
