/** On random schemas of applications, a branch returns and commits what a plain connection with the same pragmas does. */

import SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import { byTier, firstSeed } from "../../../../support/counts.ts";
import { Bench, id, redoOf, resultsOf, sql, voteOf } from "../bench.ts";
import { Dice } from "../generate.ts";
import { runPlain } from "../plain.ts";
import { randomApplication } from "./generate-applications.ts";

const seeds = byTier({ quick: 3, ci: 3, soak: 300 });
const BRANCHES = 20;

/** @returns the results; null: the branch has failed */
function runBranch(bench: Bench, dice: Dice, transaction: string, texts: readonly string[]) {
  const isOpen = dice.chance(0.6);
  const answers = isOpen ? texts.map((text, at) => bench.work(transaction, at + 1, sql(text))) : [];
  const vote = bench.prepare(transaction, isOpen ? null : sql(...texts));
  answers.push(vote);
  if (!answers.every((answer) => "result" in answer)) {
    bench.abort(transaction);
    return null;
  }
  if (voteOf(vote) === "yes") {
    if (dice.chance(0.15)) bench.restart({ [transaction]: redoOf(vote) });
    expect(bench.commit(transaction)).toEqual([{ kind: "applied", outcome: "ok" }]);
  }
  return answers.flatMap(resultsOf);
}

test.each([
  ["SQLite's own defaults", "off", "off"],
  ["foreign keys", "off", "on"],
  ["foreign keys and recursive triggers", "on", "on"],
] as const)("results, rows and indexes equal those of a connection with %s", (_, recursiveTriggers, foreignKeys) => {
  let committed = 0;
  for (let seed = firstSeed; seed < firstSeed + seeds; seed += 1) {
    const dice = new Dice(seed);
    const application = randomApplication(dice, recursiveTriggers === "on");
    const plain = new SqliteDatabase(":memory:").exec(application.script);
    plain.exec(`PRAGMA foreign_keys = ${foreignKeys}; PRAGMA recursive_triggers = ${recursiveTriggers}`);
    const bench = new Bench(application.script, "cheapest", "refused", { recursiveTriggers, foreignKeys });
    const served = new SqliteDatabase(bench.file);
    const stateOf = (db: SqliteDatabase.Database) => application.looks.map((look) => db.prepare(look).raw().all());
    let story = `seed ${seed}\n${application.script}`;
    try {
      for (let number = 1; number <= BRANCHES; number += 1) {
        // The first statement gives changes() the same start on both sides.
        const statements = [
          { statement: "DELETE FROM card WHERE id = 0", parameters: [] },
          ...Array.from({ length: 1 + dice.below(4) }, () => application.statement()),
        ];
        const texts = statements.map(({ statement }) => statement);
        story += `\n${texts.join("; ")}`;
        const { failed, results } = runPlain(plain, statements);
        expect(runBranch(bench, dice, id(number), texts), story).toEqual(failed ? null : results);
        expect(stateOf(served), story).toEqual(stateOf(plain));
        if (!failed) committed += 1;
      }
      if (application.hasIndexes) served.exec("INSERT INTO search (search, rank) VALUES ('integrity-check', 1)");
      expect(served.pragma("integrity_check", { simple: true }), story).toBe("ok");
    } finally {
      for (const each of [served, plain, bench]) each.close();
    }
  }
  expect(committed).toBeGreaterThan((seeds * BRANCHES) / 2);
});
