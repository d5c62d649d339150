/**
 * Random schemas and SQL as parts, as plain writes and as migrations between them: each leaves the file as it leaves a
 * database without nemcon, or the part is refused for a reason that the manual gives.
 */

import type SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import { byTier, firstSeed } from "../../../../support/counts.ts";
import { id, redoOf, voteOf } from "../bench.ts";
import { Dice, randomShape, randomStatement, type RandomStatement, type Shape } from "../generate.ts";
import { isSchema, openWatched, PART_REFUSALS, show, unsignedContents, withStrictTriggers } from "../plain.ts";
import { application } from "./application.ts";

const runs = Number(process.env["NEMCON_PARTS_RUNS"] ?? byTier({ quick: 8, ci: 12, soak: 300 }));

/** A handler that goes on after each error. @returns which statements have failed */
function runAll(db: SqliteDatabase.Database, statements: readonly RandomStatement[]): boolean[] {
  return statements.map(({ statement, parameters }) => {
    const { inTransaction } = db;
    if (inTransaction) db.exec("SAVEPOINT statement");
    try {
      const prepared = db.prepare(statement);
      if (prepared.reader) prepared.all(...parameters);
      else prepared.run(...parameters);
      return false;
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      // SQLite undoes a statement with a value of the wrong type only if something else in it could abort.
      if (inTransaction && /^cannot store|^datatype mismatch/.test(error.message)) db.exec("ROLLBACK TO statement");
      return true;
    }
  });
}

/** Drops a table's indexes, and then one of its columns. */
function migration(dice: Dice, { tables }: Shape): RandomStatement[] {
  return tables
    .flatMap(({ name, columns }) => [
      ...[0, 1].map((at) => `DROP INDEX IF EXISTS ${name}_index${at}`),
      `ALTER TABLE ${name} DROP COLUMN ${dice.one(columns)}`,
    ])
    .map((statement) => ({ statement, parameters: [] }));
}

function expectSameRun(dice: Dice, shape: Shape, plain: SqliteDatabase.Database, story: string[]): void {
  const { bench, own, request } = application(withStrictTriggers(shape.script));
  const draw = (what: string): RandomStatement[] => {
    const statements = Array.from({ length: 1 + dice.below(4) }, () => randomStatement(dice, shape));
    story.push(
      what,
      ...statements.map(({ statement, parameters }) => `${statement} -- ${parameters.map(show).join()}`),
    );
    return statements;
  };
  for (let number = 1; number <= 8; number += 1) {
    const outside = draw("plain");
    expect(runAll(own, outside)).toEqual(runAll(plain, outside));
    plain.exec("BEGIN");
    let answer = "ok";
    for (let calls = 1 + dice.below(2); calls > 0 && answer === "ok"; calls -= 1) {
      const statements = draw(`part ${number}`);
      answer = request(number, () => expect(runAll(own, statements)).toEqual(runAll(plain, statements)));
    }
    if (answer === "ok") {
      const vote = bench.prepare(id(number), null);
      if (voteOf(vote) !== "read-only") {
        const redo = redoOf(vote);
        if (dice.chance(0.2)) bench.restart({ [id(number)]: redo });
        expect(bench.commit(id(number))).toEqual([{ kind: "applied", outcome: "ok" }]);
      }
      // SQLite refuses a row that refers to itself by a value of another type, and a branch does not.
      if (runAll(plain, [{ statement: "COMMIT", parameters: [] }])[0]) return;
    } else {
      story.push(answer);
      expect(answer).toMatch(PART_REFUSALS);
      bench.abort(id(number));
      plain.exec("ROLLBACK");
    }
    expect(unsignedContents(own)).toEqual(unsignedContents(plain));
    expect(own.pragma("integrity_check")).toEqual(plain.pragma("integrity_check"));
  }
  // A writer that does not wait misses the prepared rows, so only the commit is judged from here on.
  for (let number = 9; number <= 12; number += 1) {
    const statements = draw(`part ${number}`);
    const vote = request(number, () => runAll(own, statements)) === "ok" ? bench.prepare(id(number), null) : null;
    const isPrepared = vote !== null && voteOf(vote) === "yes";
    if (isPrepared) runAll(own, [...draw("plain, before the commit"), ...draw("plain, before the commit")]);
    const ending = bench.end([id(number), isPrepared ? "commit" : "abort"]);
    expect(ending).toEqual([isPrepared ? { kind: "applied", outcome: "ok" } : null]);
  }
  const changes = migration(dice, shape);
  expect(runAll(own, changes)).toEqual(runAll(plain, changes));
}

const seeds = Array.from({ length: runs }, (_, at) => firstSeed + at);

test.for(seeds)("a file with parts ends like a plain database: seed %i", (seed) => {
  const dice = new Dice(seed);
  const shape = randomShape(dice);
  if (!isSchema(shape)) return;
  const plain = openWatched(shape.script);
  plain.pragma("recursive_triggers = OFF");
  const story = [shape.script];
  try {
    expectSameRun(dice, shape, plain, story);
  } catch (error) {
    throw new Error(story.join("\n"), { cause: error });
  } finally {
    plain.close();
  }
});
