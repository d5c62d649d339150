/**
 * A yes can always be kept: branches of random SQL on random schemas, rowids chosen by SQLite included, prepared side
 * by side and committed in any order, some after a restart. Every commit is applied, and the file stays sound, also
 * where another program writes random SQL to the same tables meanwhile. A commit writes the rows of its vote, and an
 * idempotency key has one commit at most.
 */

import { expect, onTestFinished, test } from "vitest";
import { unpackRedo } from "../../../participant/resources/sqlite/rows/redo.ts";
import { Bench, describeAnswer, id, redoOf, resultsOf, sql, voteOf } from "../../participant/resources/sqlite/bench.ts";
import { Dice, randomShape, randomStatement, type Shape } from "../../participant/resources/sqlite/generate.ts";
import { isSchema, show } from "../../participant/resources/sqlite/plain.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

const runs = Number(process.env["NEMCON_PROMISE_RUNS"] ?? byTier({ quick: 10, ci: 10, soak: 200 }));
const first = Number(process.env["NEMCON_PROMISE_SEED"] ?? firstSeed);

interface Counts {
  committed: number;
  together: number;
  /** What the other program wrote, and what it was refused. */
  written: number;
  refused: number;
}

/** A statement of another program, in a transaction of its own. */
function writeOutside(dice: Dice, shape: Shape, bench: Bench, story: string[], counts: Counts): void {
  const { statement, parameters } = randomStatement(dice, shape);
  const refusal = bench.outsideRun(statement, parameters);
  story.push(`outside, ${refusal ?? "done"}: ${statement} -- ${parameters.map(show).join()}`);
  if (refusal === null) counts.written += 1;
  else if (refusal.startsWith("Refused by nemcon")) counts.refused += 1;
}

/** Without the numbers that refer to a text: SQLite itself finds that parent for a child, and not the child for the parent. */
function orphansIn(bench: Bench): unknown[] {
  const orphans = bench.rows(`
    SELECT orphan."table", orphan.rowid, key."from", parent.type FROM pragma_foreign_key_check AS orphan
    JOIN pragma_foreign_key_list(orphan."table") AS key ON key.id = orphan.fkid AND key.seq = 0
    LEFT JOIN pragma_table_xinfo(orphan.parent) AS parent ON parent.name = key."to"`);
  return orphans.filter(([table, rowid, column, type]) => {
    if (typeof rowid !== "bigint" || !/CHAR|CLOB|TEXT/i.test(String(type))) return true;
    const kind = bench.rows(`SELECT typeof("${String(column)}") FROM "${String(table)}" WHERE rowid = ${rowid}`).flat();
    return !["integer", "real"].includes(String(kind[0]));
  });
}

function oneRun(dice: Dice, shape: Shape, isAlone: boolean, counts: Counts): void {
  const bench = new Bench(shape.script);
  const promised = new Map<string, Uint8Array>();
  const story: string[] = [shape.script];
  const keys = new Map<string, string>();
  const usedKeys: string[] = [];
  const end = (): void =>
    void usedKeys.push(...keep(dice, bench, promised, story, counts).flatMap((each) => keys.get(each) ?? []));
  try {
    for (let number = 1; number <= 60; number += 1) {
      const transaction = id(number);
      const statements = Array.from({ length: 1 + dice.below(2) }, () => randomStatement(dice, shape));
      const operations = sql(...statements.map(({ statement, parameters }) => [statement, parameters] as const));
      const isOneShot = dice.chance(0.7);
      const worked = isOneShot ? null : bench.work(transaction, 1, operations);
      if (!isAlone && dice.chance(0.3)) writeOutside(dice, shape, bench, story, counts);
      const key = { caller: "shop", key: `key ${dice.below(8)}`, payload: Buffer.from("order") };
      if (isOneShot && dice.chance(0.2)) keys.set(transaction, key.key);
      const answer = keys.has(transaction)
        ? bench.prepareAll([{ transaction, operations, key }])[0]!
        : bench.prepare(transaction, isOneShot ? operations : null);
      story.push(
        `${transaction} ${worked === null ? "" : voteOf(worked)} ${describeAnswer(answer)}: ${statements.map(({ statement, parameters }) => `${statement} -- ${parameters.map(show).join()}`).join("; ")}`,
      );
      if (!isAlone) writeOutside(dice, shape, bench, story, counts);
      if (voteOf(answer) === "yes") promised.set(transaction, redoOf(answer));
      if (dice.chance(0.08)) {
        story.push("restart");
        bench.restart(Object.fromEntries(promised));
      }
      if (promised.size > 0 && (promised.size > 5 || dice.chance(0.3))) end();
    }
    while (promised.size > 0) end();
    expect(usedKeys).toEqual([...new Set(usedKeys)]);
    expect(bench.rows("PRAGMA integrity_check")).toEqual([["ok"]]);
    // SQLite's own cascades miss children whose column has another type than the parent's.
    if (isAlone) expect(orphansIn(bench)).toEqual([]);
    expect(bench.resource.openBranches).toEqual([]);
    expect(bench.alarms).toEqual([]);
  } catch (error) {
    throw new Error(story.join("\n"), { cause: error });
  } finally {
    bench.close();
  }
}

/** Any one of the promised, or several in one turn, in any order; now and then an abort. @returns those that have committed */
function keep(dice: Dice, bench: Bench, promised: Map<string, Uint8Array>, story: string[], counts: Counts): string[] {
  const chosen = [...promised.keys()].filter(() => dice.chance(0.5)).toReversed();
  if (promised.size > 1) counts.together += 1;
  const redos = chosen.map((transaction) => promised.get(transaction)!);
  for (const transaction of chosen) promised.delete(transaction);
  if (dice.chance(0.15)) {
    story.push(`abort ${chosen.join(", ")}`);
    bench.abort(...chosen);
    return [];
  }
  story.push(`commit ${chosen.join(", ")}`);
  expect(bench.commit(...chosen)).toEqual(chosen.map(() => ({ kind: "applied", outcome: "ok" })));
  counts.committed += chosen.length;
  for (const redo of redos) expectRows(bench, redo);
  return chosen;
}

/** Each row of the vote is in the file, and under the rowid of the vote if the branch may have told that. */
function expectRows(bench: Bench, redo: Uint8Array): void {
  const { rows, mayRenumber = false } = unpackRedo(redo);
  for (const [table, own] of Map.groupBy(rows, (row) => row.table)) {
    const [[columns, isWithoutRowid] = []] = bench.rows(
      "SELECT group_concat(c.name), t.wr FROM pragma_table_list(?) t, pragma_table_info(t.name) c",
      table,
    );
    const hasRowid = isWithoutRowid === 0n && !mayRenumber;
    const found = bench.rows(`SELECT ${hasRowid ? "rowid," : ""} ${String(columns)} FROM ${table}`);
    const wanted = own.flatMap(({ key, after }) => (after === null ? [] : [hasRowid ? [...key, ...after] : after]));
    const textOf = (row: readonly unknown[]): string => row.map(show).join("|");
    expect(found.map(textOf)).toEqual(expect.arrayContaining(wanted.map(textOf)));
  }
}

test.each([true, false])("a yes can always be kept; nobody else writes: %s", (isAlone) => {
  const counts: Counts = { committed: 0, together: 0, written: 0, refused: 0 };
  const start = isAlone ? first : first + runs;
  for (let seed = start; seed < start + runs; seed += 1) {
    const dice = new Dice(seed);
    const shape = { ...randomShape(dice), brokenTexts: dice.one([0, 0, 0.05]) };
    if (!isSchema(shape)) continue;
    try {
      oneRun(dice, shape, isAlone, counts);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
  // Of a few runs nothing can be said.
  const least = runs >= 25 ? 2 : 0;
  const { committed, together, written, refused } = counts;
  const told = isAlone ? [committed, together] : [committed, together, written, refused];
  expect(Math.min(...told) / runs, JSON.stringify(counts)).toBeGreaterThanOrEqual(least);
});

const seeds = Array.from({ length: Math.ceil(runs / 3) }, (_, at) => first + at);

test.for(seeds)("new keys never conflict by their hidden rowids, and a rowid that was told stays: seed %i", (seed) => {
  const dice = new Dice(seed);
  const bench = new Bench(`CREATE TABLE t (${dice.one(["name TEXT PRIMARY KEY", "name, n, PRIMARY KEY (name, n)"])})`);
  onTestFinished(() => bench.close());
  const promised = new Map<string, Uint8Array>();
  const told = new Map<string, unknown>();
  const commit = (transaction: string): void => {
    promised.delete(transaction);
    expect(bench.commit(transaction)).toEqual([{ kind: "applied", outcome: "ok" }]);
    const rowid = told.get(transaction) ?? expect.any(BigInt);
    expect(bench.rows("SELECT rowid FROM t WHERE name = ?", transaction)).toEqual([[rowid]]);
  };
  for (let number = 1; number <= 30; number += 1) {
    const transaction = id(number);
    const tells = dice.chance(0.3);
    const answer = bench.prepare(
      transaction,
      sql([`INSERT INTO t (name) VALUES (?)${tells ? " RETURNING rowid" : ""}`, [transaction]]),
    );
    promised.set(transaction, redoOf(answer));
    if (tells) told.set(transaction, resultsOf(answer)[0]?.rows[0]?.[0]);
    if (dice.chance(0.25)) bench.restart(Object.fromEntries(promised));
    if (dice.chance(0.5)) bench.outsideRun("INSERT INTO t (name) VALUES (?)", [`outside ${number}`]);
    while (promised.size > 0 && dice.chance(0.5)) commit(dice.one([...promised.keys()]));
  }
  for (const transaction of promised.keys()) commit(transaction);
  expect(bench.alarms).toEqual([]);
});

test("on a full disk nothing new is promised, what only reads is served, and what was promised is kept", () => {
  const bench = new Bench("CREATE TABLE t (id INTEGER PRIMARY KEY, x)");
  onTestFinished(() => bench.close());
  expect(voteOf(bench.prepare(id(1), sql("INSERT INTO t VALUES (1, 1)")))).toBe("yes");
  bench.shortage = "The disk of bank-a is full.";
  expect(bench.prepare(id(2), sql("INSERT INTO t VALUES (2, 2)"))).toEqual({
    kind: "prepared",
    vote: "no",
    reason: "DISK_FULL",
    detail: bench.shortage,
  });
  expect(voteOf(bench.prepare(id(3), sql("SELECT * FROM t WHERE id = 3")))).toBe("read-only");
  expect(bench.commit(id(1))).toEqual([{ kind: "applied", outcome: "ok" }]);
  bench.shortage = null;
  expect(voteOf(bench.prepare(id(4), sql("INSERT INTO t VALUES (2, 2)")))).toBe("yes");
});
