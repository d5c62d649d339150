/**
 * Random schemas and SQL through the resource manager, each way of it, and through plain SQLite: results, errors and
 * contents equal to the bit. A few seconds of seeds here, more with CI=true, any with DIFFERENTIAL_SEED and DIFFERENTIAL_RUNS;
 * a failure names its seed.
 */

import SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import type { OperationFunction } from "../../../participant/index.ts";
import { real, type BranchOperation } from "../../../runtime/base/values/index.ts";
import {
  Bench,
  describeAnswer,
  id,
  resultsOf,
  sql,
  voteOf,
  type Ways,
} from "../../participant/resources/sqlite/bench.ts";
import {
  Dice,
  hasBrokenText,
  randomShape,
  randomStatement,
  type RandomStatement,
  type Shape,
  wideShape,
} from "../../participant/resources/sqlite/generate.ts";
import {
  contents,
  holdsOtherText,
  openPlain,
  openWatched,
  runPlain,
  show,
  showResult,
} from "../../participant/resources/sqlite/plain.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

const runs = Number(process.env["DIFFERENTIAL_RUNS"] ?? byTier({ quick: 4, ci: 4, soak: 300 }));
const first = Number(process.env["DIFFERENTIAL_SEED"] ?? firstSeed);

function compare(bench: Bench, plain: SqliteDatabase.Database, at: string): void {
  const served = new SqliteDatabase(bench.file, { readonly: true });
  try {
    expect(contents(served), at).toEqual(contents(plain));
    expect(served.pragma("integrity_check", { simple: true }), at).toBe("ok");
  } finally {
    served.close();
  }
}

interface Opened {
  readonly shape: Shape;
  readonly bench: Bench;
  readonly plain: SqliteDatabase.Database;
  readonly watched: SqliteDatabase.Database;
}

function openAll(shape: Shape, ways: Ways): Opened | null {
  let plain: SqliteDatabase.Database;
  try {
    plain = openPlain(shape.script);
  } catch {
    // Not every random schema is one (a STRICT column with a DEFAULT of another type); the next seed has another.
    return null;
  }
  return { shape, bench: new Bench(shape.script, ways), plain, watched: openWatched(shape.script) };
}

/** Each statement in a function of the owner. */
function inFunctions(bench: Bench, statements: readonly RandomStatement[]): BranchOperation[] {
  const functions = statements.map(({ statement, parameters }, at): [string, OperationFunction] => {
    const exact = parameters.map((value) => (typeof value === "number" ? real(value) : value));
    return [`statement${at}`, { run: (branch) => branch.sql(statement, exact) }];
  });
  bench.define(Object.fromEntries(functions));
  return functions.map(([name]) => ({ kind: "call", name, arguments: {} }));
}

function oneRun(
  seed: number,
  mode: "one-shot" | "interactive" | "called",
  ways: Ways,
): { branches: number; failures: number } {
  const dice = new Dice(seed);
  const opened = openAll({ ...randomShape(dice), brokenTexts: dice.one([0, 0, 0.05]) }, ways);
  if (opened === null) return { branches: 0, failures: 0 };
  const { shape, bench, plain, watched } = opened;
  let [branches, failures] = [0, 0];
  try {
    for (let number = 1; number <= 12; number += 1) {
      const statements = Array.from({ length: 1 + dice.below(4) }, () => randomStatement(dice, shape));
      const at = `seed ${seed}, branch ${number}: ${shape.script}\n${statements.map(({ statement, parameters }) => `${statement} -- ${parameters.map(show).join(", ")}`).join("\n")}`;
      const expected = runPlain(plain, statements);
      // Where the order in which SQLite visits rows decides, there is nothing to be equal to (see openWatched).
      if (showResult(runPlain(watched, statements)) !== showResult(expected)) break;
      const operations =
        mode === "called"
          ? inFunctions(bench, statements)
          : sql(...statements.map(({ statement, parameters }) => [statement, parameters] as const));
      const transaction = id(number);
      branches += 1;
      // SQLite lets a REPLACE on a WITHOUT ROWID table that refers to itself break its own foreign key, and
      // foreign_key_check then finds it: nothing to be equal to. The resource must have refused it.
      if (!expected.failed && plain.pragma("foreign_key_check", { simple: true }) !== undefined) {
        expect(describeAnswer(bench.prepare(transaction, operations)), at).toMatch(/FOREIGN KEY/);
        break;
      }
      if (!expected.failed && (holdsOtherText(plain) || statements.some(hasBrokenText))) {
        const answer = bench.prepare(transaction, operations);
        // Where only SQLite computes it, from what the row keeps, it is computed anew when the branch is committed.
        if (voteOf(answer) === "yes") bench.commit(transaction);
        else if (voteOf(answer) !== "read-only") {
          expect(describeAnswer(answer), at).toMatch(/not UTF-8/);
          break;
        }
        compare(bench, plain, at);
        continue;
      }
      // Nor where a row refers to itself by a value of another type: SQLite does not see that, and refuses what its own
      // foreign_key_check finds whole.
      if (expected.unfounded) {
        expect(voteOf(bench.prepare(transaction, operations)), at).toBe("yes");
        break;
      }
      if (mode === "interactive") {
        const answers = [];
        for (const [item, operation] of operations.entries()) {
          answers.push(bench.work(transaction, item + 1, [operation]));
          if (voteOf(answers.at(-1)!) !== "ok") break;
        }
        const worked = voteOf(answers.at(-1)!) === "ok";
        const last = worked ? bench.prepare(transaction, null) : answers.at(-1)!;
        const refused = voteOf(last) !== "yes" && voteOf(last) !== "read-only";
        expect(refused, `${at}\n${describeAnswer(last)} / ${expected.results.map(showResult).join()}`).toBe(
          expected.failed,
        );
        if (expected.failed) failures += 1;
        else
          expect(answers.flatMap((answer) => resultsOf(answer)).map(showResult), at).toEqual(
            expected.results.map(showResult),
          );
        if (voteOf(last) === "yes") bench.commit(transaction);
        else if (!worked) bench.abort(transaction);
      } else {
        const answer = bench.prepare(transaction, operations);
        expect(
          voteOf(answer) !== "yes" && voteOf(answer) !== "read-only",
          `${at}\n${describeAnswer(answer)} / ${expected.results.map(showResult).join()}`,
        ).toBe(expected.failed);
        if (expected.failed) failures += 1;
        else expect(resultsOf(answer).map(showResult), at).toEqual(expected.results.map(showResult));
        if (voteOf(answer) === "yes") bench.commit(transaction);
      }
      expect(bench.resource.openBranches, at).toEqual([]);
      compare(bench, plain, at);
    }
  } finally {
    bench.close();
    plain.close();
    watched.close();
  }
  return { branches, failures };
}

const MODES = [
  ["one-shot", "cheapest"],
  ["interactive", "cheapest"],
  ["one-shot", "alone"],
  ["interactive", "alone"],
  ["called", "cheapest"],
] as const;

test.each(MODES)("%s branches do what plain SQLite does, %s way", (mode, ways) => {
  let [branches, failures] = [0, 0];
  // Each mode has schemas of its own.
  const start = first + runs * MODES.findIndex((each) => each[0] === mode && each[1] === ways);
  for (let seed = start; seed < start + runs; seed += 1) {
    try {
      const run = oneRun(seed, mode, ways);
      branches += run.branches;
      failures += run.failures;
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
  // Both kinds of outcome must be common, or the test shows little.
  if (runs >= 40) {
    expect(branches).toBeGreaterThan(runs * 6);
    expect(failures / branches).toBeGreaterThan(0.15);
    expect(failures / branches).toBeLessThan(0.8);
  }
});

/** One statement in one branch. @returns false: plain SQLite and the file have gone apart for a known reason */
function expectSameOutcome({ bench, plain, watched }: Opened, transaction: string, drawn: RandomStatement): boolean {
  const answer = bench.prepare(transaction, sql([drawn.statement, drawn.parameters]));
  if (hasBrokenText(drawn) && describeAnswer(answer).includes("not UTF-8")) return true;
  const expected = runPlain(plain, [drawn]);
  if (showResult(runPlain(watched, [drawn])) !== showResult(expected) || expected.unfounded) return false;
  if (!expected.failed && /not UTF-8|FOREIGN KEY/.test(describeAnswer(answer))) {
    expect(holdsOtherText(plain) || plain.pragma("foreign_key_check", { simple: true }) !== undefined).toBe(true);
    return false;
  }
  const told = "result" in answer ? resultsOf(answer).map(showResult) : "a failure";
  expect(told, describeAnswer(answer)).toEqual(expected.failed ? "a failure" : expected.results.map(showResult));
  if (voteOf(answer) === "yes") expect(bench.commit(transaction)).toEqual([{ kind: "applied", outcome: "ok" }]);
  return true;
}

const wideSeeds = Array.from({ length: runs }, (_, at) => first + at);

test.for(wideSeeds)("single rows of many tables are written as plain SQLite writes them: seed %i", (seed) => {
  const dice = new Dice(seed);
  const shape = wideShape(dice, 10);
  const opened = openAll(shape, "cheapest");
  if (opened === null) return;
  const { bench, plain, watched } = opened;
  const story = [shape.script];
  try {
    for (let number = 1; number <= 120; number += 1) {
      const drawn = randomStatement(dice, shape);
      story.push(`${drawn.statement} -- ${drawn.parameters.map(show).join(", ")}`);
      if (!expectSameOutcome(opened, id(number), drawn)) return;
      expect(bench.resource.openBranches).toEqual([]);
    }
    compare(bench, plain, "at the end");
  } catch (error) {
    throw new Error(story.join("\n"), { cause: error });
  } finally {
    bench.close();
    plain.close();
    watched.close();
  }
});
