/**
 * Locks on parts of tables keep branches serializable, beside outside writers and across restarts. Branches that are open at
 * once may commit in any order, so after each step plain SQLite runs them in several orders, and has to answer as they were told.
 */

import SqliteDatabase from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import type { SqlValue } from "../../../../../runtime/base/values/index.ts";
import { byTier, firstSeed } from "../../../../support/counts.ts";
import { Bench, describeAnswer, id, redoOf, resultsOf, sql, voteOf } from "../bench.ts";
import { Dice, type RandomStatement } from "../generate.ts";
import { showResult } from "../plain.ts";
import {
  AUTOMATIC,
  RARE_SCHEMA,
  RARE_TRAPS,
  randomSchema,
  randomTrap,
  randomWork,
  TRIGGER_TRAP,
} from "./generate-searches.ts";

const seeds = Number(process.env["NEMCON_SERIAL_RUNS"] ?? byTier({ quick: 3, ci: 5, soak: 400 }));
const STEPS = 50;
const DUELS = 14;
const PROBES = 8;
const FAILED = "failed";

interface Open {
  readonly calls: { readonly statements: readonly RandomStatement[]; readonly told: string }[];
  redo: Uint8Array | null;
}

class History {
  readonly lines: string[] = [];
  /** How many calls have succeeded while another branch was open. */
  overlaps = 0;
  private readonly dice: Dice;
  private readonly bench: Bench;
  private readonly model: SqliteDatabase.Database;
  private readonly outside: SqliteDatabase.Database;
  private readonly compiled = new Map<string, SqliteDatabase.Statement<SqlValue[]>>();
  private readonly open = new Map<string, Open>();
  private last = 0;

  constructor(seed: number, moreSchema = "") {
    this.dice = new Dice(seed);
    const schema = randomSchema(this.dice) + moreSchema;
    const recursiveTriggers = this.dice.one(["on", "off"] as const);
    const pragma = `PRAGMA recursive_triggers = ${recursiveTriggers};`;
    this.lines.push(`seed ${seed}`, pragma + schema);
    this.bench = new Bench(schema, "cheapest", "refused", { recursiveTriggers });
    this.model = new SqliteDatabase(":memory:").exec(pragma + schema);
    this.outside = new SqliteDatabase(this.bench.file).exec(pragma);
  }

  close(): void {
    for (const each of [this.outside, this.model, this.bench]) each.close();
  }

  step(): void {
    const { dice, open } = this;
    const names = [...open.keys()];
    if (dice.chance(0.01)) this.restart();
    else if (dice.chance(0.05)) this.writeOutside();
    else if (names.length === 0 || dice.chance(0.5 / names.length)) this.call(id((this.last += 1)), dice.chance(0.3));
    else {
      const transaction = dice.one(names);
      if (open.get(transaction)!.redo !== null) this.end(transaction, dice.chance(0.7));
      else this.call(transaction, dice.chance(0.15));
    }
    this.compareOrders();
  }

  /** One branch, and then one write after another that tries to get past its locks. The last comes from outside, or before a restart. */
  duel(calls = randomTrap(this.dice)): void {
    const { dice, open } = this;
    for (const transaction of open.keys()) this.end(transaction, false);
    const holder = id((this.last += 1));
    for (const statements of calls) this.call(holder, false, statements);
    this.compareOrders();
    for (let probes = 0; probes < PROBES; probes += 1) {
      const probe = id((this.last += 1));
      this.call(probe, false, [randomWork(dice, "write")]);
      if (!open.has(probe)) continue;
      this.compareOrders();
      this.end(probe, false);
    }
    if (dice.chance(0.92)) this.writeOutside();
    else {
      this.call(holder, true, []);
      for (let probes = 0; probes < PROBES; probes += 1)
        this.call(id((this.last += 1)), true, [randomWork(dice, "write")]);
      this.restart();
    }
    this.compareOrders();
  }

  /** One branch with a call for each text, and one write beside it. @returns the count of calls of each branch that stayed open */
  trap(texts: readonly string[], write: string): number[] {
    const holder = id((this.last += 1));
    for (const statement of texts) this.call(holder, false, [{ statement, parameters: [] }]);
    this.call(id((this.last += 1)), false, [{ statement: write, parameters: [] }]);
    this.compareOrders();
    const counts = Array.from(this.open.values(), ({ calls }) => calls.length);
    for (const transaction of this.open.keys()) this.end(transaction, false);
    return counts;
  }

  private compareOrders(): void {
    const { open } = this;
    const states = [[...open.values()], [...open.values()].toReversed()].map((order) =>
      this.serially(order, "ROLLBACK"),
    );
    expect(states[0]).toBe(states[1]);
  }

  private call(transaction: string, votes: boolean, given?: readonly RandomStatement[]): void {
    const { bench, dice } = this;
    const branch = this.open.get(transaction) ?? { calls: [], redo: null };
    const drawn = given ?? Array.from({ length: dice.one([1, 1, 1, 2, 3]) }, () => randomWork(dice));
    const forUpdate = dice.chance(0.1);
    const operations = sql(...drawn.map(({ statement, parameters }) => [statement, parameters] as const)).map(
      (operation) => ({ ...operation, forUpdate }),
    );
    const answer = votes ? bench.prepareHolding(transaction, operations) : bench.work(transaction, 1, operations);
    this.lines.push(`${transaction} ${showResult(drawn)}: ${describeAnswer(answer)}`);
    this.open.set(transaction, branch);
    if ("result" in answer) {
      const results = resultsOf(answer);
      const statements = drawn.map(({ statement, parameters }, at) => ({
        statement: statement.replace(AUTOMATIC, String(results[at]!.rows[0]?.[0])),
        parameters,
      }));
      branch.calls.push({
        statements,
        told: showResult(results.map(({ rows, rowsAffected }) => [rowsAffected, rows])),
      });
      if (votes) branch.redo = redoOf(answer);
      if (this.open.size > 1) this.overlaps += 1;
    } else if (!("usable" in answer && answer.usable)) this.end(transaction, false);
    // A failed call has not told which id it had.
    else if (drawn.every(({ statement }) => !statement.includes(AUTOMATIC)))
      branch.calls.push({ statements: drawn, told: FAILED });
    this.dropLosers();
  }

  /** Those that have lost their locks to an older branch or to an outside write. */
  private dropLosers(): void {
    for (const [transaction, { redo }] of this.open)
      if (redo === null && voteOf(this.bench.work(transaction, 1, [])) !== "ok") this.end(transaction, false);
  }

  private end(transaction: string, commits: boolean): void {
    const branch = this.open.get(transaction)!;
    this.open.delete(transaction);
    this.lines.push(`${transaction} ${commits ? "commits" : "aborts"}`);
    if (!commits) return this.bench.abort(transaction);
    expect(this.bench.commit(transaction)).toEqual([{ kind: "applied", outcome: "ok" }]);
    expect(stateOf(this.outside)).toBe(this.serially([branch], "COMMIT"));
  }

  private restart(): void {
    this.lines.push("restart");
    for (const [transaction, { redo }] of this.open) if (redo === null) this.open.delete(transaction);
    this.bench.restart(Object.fromEntries([...this.open].map(([transaction, { redo }]) => [transaction, redo!])));
  }

  /** The writer takes its turn: it waits until no branch is prepared. */
  private writeOutside(): void {
    for (const [transaction, { redo }] of this.open) if (redo !== null) this.end(transaction, true);
    const { statement, parameters } = randomWork(this.dice, "write");
    this.lines.push(`outside ${showResult([statement, parameters])}`);
    for (const db of [this.outside, this.model])
      try {
        db.prepare(statement).run(...parameters);
      } catch (error) {
        if (!(error instanceof SqliteDatabase.SqliteError)) throw error;
      }
    this.dropLosers();
  }

  private serially(branches: readonly Open[], ending: string): string {
    this.model.exec("BEGIN");
    for (const { statements, told } of branches.flatMap(({ calls }) => calls)) {
      const now = this.answerTo(statements);
      if (now !== told) throw new Error(`${showResult(statements)} was told ${told}, and serially gets ${now}`);
    }
    const state = stateOf(this.model);
    this.model.exec(ending);
    return state;
  }

  private answerTo(statements: readonly RandomStatement[]): string {
    const run = ({ statement, parameters }: RandomStatement) => {
      const prepared = this.compiled.get(statement) ?? this.model.prepare<SqlValue[]>(statement).safeIntegers(true);
      this.compiled.set(statement, prepared);
      const rows = prepared.reader ? prepared.raw(true).all(...parameters) : [];
      return [prepared.reader ? rows.length : prepared.run(...parameters).changes, rows];
    };
    try {
      return showResult(this.model.transaction(() => statements.map(run))());
    } catch (error) {
      if (!(error instanceof SqliteDatabase.SqliteError)) throw error;
      return FAILED;
    }
  }
}

function stateOf(db: SqliteDatabase.Database): string {
  const rowsOf = (table: string) =>
    `SELECT concat_ws(' ', id, quote(up), quote(a), quote(b), n) FROM ${table} ORDER BY id`;
  return ["p", "c"].map((table) => db.prepare(rowsOf(table)).pluck().all().join()).join("\n");
}

test("branches that are open at once give the same answers and rows in any serial order", () => {
  let overlaps = 0;
  for (let seed = firstSeed; seed < firstSeed + seeds; seed += 1) {
    const history = new History(seed);
    try {
      for (let duel = 0; duel < DUELS; duel += 1) history.duel();
      for (let step = 0; step < STEPS; step += 1) history.step();
      history.duel(TRIGGER_TRAP);
      overlaps += history.overlaps;
    } catch (error) {
      throw new Error([...history.lines.slice(0, 2), "…", ...history.lines.slice(2).slice(-25)].join("\n"), {
        cause: error,
      });
    } finally {
      history.close();
    }
  }
  expect(overlaps).toBeGreaterThan((seeds * DUELS * PROBES) / 4);
});

test("a rare search keeps away the write that would change its answer", () => {
  const history = new History(firstSeed, RARE_SCHEMA);
  onTestFinished(() => history.close());
  for (const [calls, write] of RARE_TRAPS) expect([calls, history.trap(calls, write)]).toEqual([calls, [calls.length]]);
});
