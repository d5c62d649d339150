/**
 * The same history through every way of preparing a branch: votes, reasons, results, redo, locks and contents are equal
 * to the bit. On random schemas, and on plain ones where most statements can be planned.
 */

import SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import type { ResourceAnswer } from "../../../runtime/engine/index.ts";
import { unpackRedo } from "../../../participant/resources/sqlite/rows/redo.ts";
import { Bench, describeAnswer, id, sql, voteOf } from "../../participant/resources/sqlite/bench.ts";
import {
  Dice,
  randomShape,
  type RandomStatement,
  randomStatement,
  type Shape,
} from "../../participant/resources/sqlite/generate.ts";
import { plainShape, plainStatement } from "../../participant/resources/sqlite/generate-points.ts";
import { contents, isSchema, show } from "../../participant/resources/sqlite/plain.ts";
import { byTier, firstSeed } from "../../support/counts.ts";

const runs = Number(process.env["NEMCON_WAYS_RUNS"] ?? byTier({ quick: 5, ci: 6, soak: 50 }));
const first = Number(process.env["NEMCON_WAYS_SEED"] ?? firstSeed);

/**
 * All that an answer says, with every bit of its values. Locks are a set,
 * which the ways may take in another order.
 */
function bytesOf(answer: unknown): string {
  return JSON.stringify(answer, (name, value: unknown) => {
    if (typeof value === "bigint") return `${value}n`;
    if (value instanceof Map) return [...value];
    if (name === "locks" && Array.isArray(value)) return value.map((lock) => JSON.stringify(lock)).toSorted();
    if (typeof value !== "object" || value === null || !("type" in value) || value.type !== "Buffer") return value;
    const bytes = Buffer.from((value as unknown as { readonly data: readonly number[] }).data);
    return name === "redo" ? unpackRedo(bytes) : bytes.toString("latin1");
  });
}

interface Counts {
  planned: number;
  all: number;
}

/** One history, at once through benches of every way. */
class Histories {
  private readonly dice: Dice;
  private readonly statementOf: () => RandomStatement;
  private readonly benches: readonly [Bench, Bench];
  private readonly story: string[];
  /** Whether it is prepared. */
  private readonly open = new Map<string, boolean>();
  private last = 0;

  constructor(dice: Dice, { script }: Shape, statementOf: () => RandomStatement) {
    this.dice = dice;
    this.statementOf = statementOf;
    this.benches = [new Bench(script, "alone"), new Bench(script)];
    this.story = [script];
  }

  close(): void {
    for (const bench of this.benches) bench.close();
  }

  step(): void {
    const { dice } = this;
    const names = [...this.open.keys()];
    const one = names.length > 0 && dice.chance(0.5) ? dice.one(names) : null;
    if (one !== null && this.open.get(one) === true) this.finish(one);
    else if (one !== null && dice.chance(0.4))
      this.note(
        one,
        this.each((bench) => bench.prepare(one, null)),
      );
    else if (one !== null || dice.chance(0.2)) this.work(one ?? this.next());
    else this.turn();
    this.compare();
  }

  private next(): string {
    this.last += 1;
    return id(this.last);
  }

  private operations(what: string): ReturnType<typeof sql> {
    const statements = Array.from({ length: 1 + this.dice.below(2) }, this.statementOf);
    const list = statements.map(({ statement, parameters }) => `${statement} -- ${parameters.map(show).join(", ")}`);
    this.story.push(`${what} ${list.join("; ")}`);
    const expects = this.dice.chance(0.15);
    return sql(
      ...statements.map(({ statement, parameters }) =>
        expects ? ([statement, parameters, this.dice.below(2)] as const) : ([statement, parameters] as const),
      ),
    );
  }

  /** Several one-shot branches at once. */
  private turn(): void {
    const branches = Array.from({ length: 1 + this.dice.below(5) }, () => {
      const transaction = this.next();
      return { transaction, operations: this.operations(transaction) };
    });
    const mayWait = this.dice.chance(0.5);
    const answers = this.each((bench) => bench.prepareAll(branches, mayWait));
    for (const [at, { transaction }] of branches.entries()) this.note(transaction, answers[at]!);
  }

  private work(transaction: string): void {
    const operations = this.operations(`${transaction} works`);
    const mayWait = this.dice.chance(0.5);
    this.note(
      transaction,
      this.each((bench) => bench.work(transaction, 1, operations, mayWait)),
    );
  }

  private note(transaction: string, answer: ResourceAnswer): void {
    this.story.push(`${transaction}: ${describeAnswer(answer)}`);
    const vote = voteOf(answer);
    if (vote === "yes") this.open.set(transaction, true);
    else if (vote === "ok" || ("usable" in answer && answer.usable)) this.open.set(transaction, false);
    else if (vote === "blocked") return;
    else {
      for (const bench of this.benches) if (answer.kind === "worked") bench.abort(transaction);
      this.open.delete(transaction);
    }
  }

  private finish(transaction: string): void {
    this.open.delete(transaction);
    const act = this.dice.chance(0.8) ? "commit" : "abort";
    this.story.push(`${transaction} ${act}`);
    for (const bench of this.benches)
      if (act === "abort") bench.abort(transaction);
      else expect(bench.commit(transaction), this.text).toEqual([{ kind: "applied", outcome: "ok" }]);
  }

  private get text(): string {
    return this.story.join("\n");
  }

  private each<T>(call: (bench: Bench) => T): T {
    const [alone, cheapest] = this.benches.map(call);
    expect(bytesOf(cheapest), `${this.text}\ncheapest`).toBe(bytesOf(alone));
    return alone!;
  }

  private compare(): void {
    for (const transaction of this.open.keys())
      this.each((bench) => ({ open: bench.resource.openBranches, locks: bench.resource.locks(transaction) }));
    const found = this.benches.map(({ file }) => {
      const db = new SqliteDatabase(file, { readonly: true });
      try {
        return contents(db);
      } finally {
        db.close();
      }
    });
    expect(found[1], this.text).toEqual(found[0]);
  }

  /** Ways that were forbidden were not taken. */
  count(counts: Counts): void {
    const [alone, cheapest] = this.benches.map(({ resource }) => resource.ways);
    expect(alone!.planned).toBe(0);
    counts.planned += cheapest!.planned;
    counts.all += alone!.alone;
  }
}

test.each([
  ["random schemas", 0],
  ["plain schemas and statements on one row", 0.1],
] as const)("every way gives the same: %s", (what, least) => {
  const counts: Counts = { planned: 0, all: 0 };
  for (let seed = first; seed < first + runs; seed += 1) {
    const dice = new Dice(seed);
    const plain = what.startsWith("plain") ? plainShape(dice) : null;
    const shape = plain?.shape ?? randomShape(dice);
    if (!isSchema(shape)) continue;
    const histories = new Histories(dice, shape, () =>
      plain === null ? randomStatement(dice, shape) : plainStatement(dice, plain),
    );
    try {
      for (let step = 0; step < 40; step += 1) histories.step();
      histories.count(counts);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    } finally {
      histories.close();
    }
  }
  const enough = runs >= 12 ? least : 0;
  expect(counts.planned / counts.all, JSON.stringify(counts)).toBeGreaterThanOrEqual(enough);
});
