/** Locks that end by themselves, in a real file: who gets them when, over restarts, and what fences keep out. */

import * as fc from "fast-check";
import { afterEach, expect, test } from "vitest";
import { skipWhatWasUsed } from "../../../../../participant/tables/sqlite/tables.ts";
import type { ResourceAnswer } from "../../../../../runtime/engine/index.ts";
import type { FenceOperation, LeaseOperation } from "../../../../../runtime/base/values/index.ts";
import { Bench, id, redoOf, resultsOf, sql, voteOf } from "../bench.ts";
import { byTier } from "../../../../support/counts.ts";

const benches: Bench[] = [];
afterEach(() => {
  for (const bench of benches.splice(0)) bench.close();
});
function open(): Bench {
  const bench = new Bench("CREATE TABLE t (a)");
  benches.push(bench);
  return bench;
}

let last = 0;
const next = (): string => id((last += 1));

const lease = (holder: string, keepMs: number, token = 0): LeaseOperation[] => [
  { kind: "lease", lock: "nightly", holder, keepMs, token },
];
const fence = (token: number, at = ""): FenceOperation[] => [{ kind: "fence", lock: "nightly", at, token }];

/** The lock's token, or why it was refused. */
function ask(bench: Bench, operations: readonly LeaseOperation[]): number | string {
  const transaction = next();
  const answer = bench.prepare(transaction, operations);
  if (voteOf(answer) === "yes") bench.commit(transaction);
  return tokenIn(answer);
}

function tokenIn(answer: ResourceAnswer): number | string {
  const vote = voteOf(answer);
  return vote === "yes" || vote === "read-only" ? Number(resultsOf(answer)[0]?.rows[0]?.[0]) : vote;
}

function writes(bench: Bench, token: number, at = ""): string {
  const transaction = next();
  const vote = voteOf(bench.prepare(transaction, [...fence(token, at), ...sql("INSERT INTO t VALUES (1)")]));
  if (vote === "yes") bench.commit(transaction);
  return vote;
}

test("a lock is taken until its time is over, and renewed as long as nobody else has had it", () => {
  const bench = open();
  expect(ask(bench, lease("a", 1_000))).toBe(1);
  bench.nowMs = 999;
  expect(ask(bench, lease("b", 1_000))).toBe("LOCK_HELD");
  expect(ask(bench, lease("a", 1_000, 1))).toBe(1);
  bench.nowMs = 1_998;
  expect(ask(bench, lease("b", 1_000))).toBe("LOCK_HELD");
  bench.nowMs = 5_000;
  expect(ask(bench, lease("a", 1_000, 1))).toBe(1);
  bench.nowMs = 6_000;
  expect(ask(bench, lease("b", 1_000))).toBe(2);
  bench.nowMs = 9_000;
  expect(ask(bench, lease("a", 1_000, 1))).toBe("LOCK_LOST");
  expect(ask(bench, lease("a", 1_000))).toBe(3);
});

test("a lock that is given back is free at once, and no late renewal revives it", () => {
  const bench = open();
  expect(ask(bench, lease("a", 1_000))).toBe(1);
  expect(ask(bench, lease("a", 0, 1))).toBe(1);
  expect(ask(bench, lease("a", 1_000, 1))).toBe("LOCK_LOST");
  expect(ask(bench, lease("b", 1_000))).toBe(2);
  expect(ask(bench, lease("a", 0, 1))).toBe("LOCK_LOST");
  expect(ask(bench, lease("c", 1_000))).toBe("LOCK_HELD");
});

test("a holder that asks again, since it heard no answer, has the same token", () => {
  const bench = open();
  expect([ask(bench, lease("a", 1_000)), ask(bench, lease("a", 1_000))]).toEqual([1, 1]);
});

test("after a restart a lease lasts no longer than its whole time, and tokens go on", () => {
  const bench = open();
  bench.nowMs = 50_000;
  expect(ask(bench, lease("a", 1_000))).toBe(1);
  bench.nowMs = 70_000;
  bench.restart();
  bench.nowMs = 70_999;
  expect(ask(bench, lease("b", 1_000))).toBe("LOCK_HELD");
  bench.nowMs = 71_000;
  expect(ask(bench, lease("b", 1_000))).toBe(2);
});

test("a crash soon after a start neither revives a lock that was given back nor lengthens one that is held", () => {
  const bench = open();
  // Too soon for the participant's age to be written.
  bench.nowMs = 900;
  expect([ask(bench, lease("a", 500)), ask(bench, lease("a", 0, 1))]).toEqual([1, 1]);
  bench.restart();
  expect(ask(bench, lease("b", 500))).toBe(2);
  bench.restart();
  bench.nowMs = 1_399;
  expect(ask(bench, lease("c", 500))).toBe("LOCK_HELD");
  bench.nowMs = 1_400;
  expect(ask(bench, lease("c", 500))).toBe(3);
});

test("a lease that was in doubt over a restart lasts for its time after it was decided", () => {
  const bench = open();
  // Much longer than anything in the file tells.
  bench.nowMs = 900_000;
  const doubtful = next();
  bench.restart({ [doubtful]: redoOf(bench.prepare(doubtful, lease("a", 1_000))) });
  expect(voteOf(bench.prepare(next(), lease("b", 1_000)))).toBe("CONFLICT");
  bench.commit(doubtful);
  expect(ask(bench, lease("b", 1_000))).toBe("LOCK_HELD");
  bench.nowMs = 901_000;
  expect(ask(bench, lease("b", 1_000))).toBe(2);
});

test("after the file was restored from a copy, no token of before is given out or let through", () => {
  const bench = open();
  expect(ask(bench, lease("a", 1_000))).toBe(1);
  const later = [ask(bench, lease("a", 0, 1)), ask(bench, lease("b", 90_000))];
  expect(later).toEqual([1, 2]);
  skipWhatWasUsed(bench.journal, 1_000_000);
  bench.restart();
  expect(writes(bench, 2)).toBe("LOCK_LOST");
  expect(ask(bench, lease("b", 1_000, 2))).toBe("LOCK_LOST");
  const token = Number(ask(bench, lease("c", 1_000)));
  expect(token).toBeGreaterThan(1_000_000);
  expect(writes(bench, token)).toBe("yes");
  const other = Number(ask(bench, [{ kind: "lease", lock: "new", holder: "a", keepMs: 1_000, token: 0 }]));
  expect(other).toBeGreaterThan(1_000_000);
});

test("where the lock is kept, a fence lets only the last token through", () => {
  const bench = open();
  expect(writes(bench, 0)).toBe("LOCK_LOST");
  ask(bench, lease("a", 1_000));
  expect([writes(bench, 1), writes(bench, 1, "shop"), writes(bench, 2)]).toEqual(["yes", "yes", "LOCK_LOST"]);
  // Nobody else has had the lock since.
  bench.nowMs = 5_000;
  expect(writes(bench, 1)).toBe("yes");
  ask(bench, lease("b", 1_000));
  expect([writes(bench, 1), writes(bench, 2)]).toEqual(["LOCK_LOST", "yes"]);
});

test("elsewhere a fence lets through what is not below the highest token seen, for each lock apart, over restarts", () => {
  const [bench, other] = [open(), open()];
  expect([writes(bench, 5, "bank"), writes(bench, 4, "bank"), writes(bench, 5, "bank")]).toEqual([
    "yes",
    "LOCK_LOST",
    "yes",
  ]);
  expect([writes(other, 4, "bank"), writes(bench, 4, "post")]).toEqual(["yes", "yes"]);
  // A lock of the same name that is kept here is another one.
  expect(ask(bench, lease("a", 1_000))).toBe(1);
  expect(writes(bench, 1)).toBe("yes");
  bench.restart();
  expect([writes(bench, 4, "bank"), writes(bench, 6, "bank")]).toEqual(["LOCK_LOST", "yes"]);
});

test("an aborted transaction with a fence has told nothing", () => {
  const bench = open();
  const aborted = next();
  bench.prepare(aborted, [...fence(9, "bank"), ...sql("INSERT INTO t VALUES (1)")]);
  bench.abort(aborted);
  expect(writes(bench, 5, "bank")).toBe("yes");
});

test("while a transaction with a fence is open its holder can renew the lock, and nobody can take it", () => {
  const bench = open();
  ask(bench, lease("a", 1_000));
  const open1 = next();
  expect(voteOf(bench.prepare(open1, [...fence(1), ...sql("INSERT INTO t VALUES (1)")]))).toBe("yes");
  bench.nowMs = 900;
  expect(ask(bench, lease("a", 1_000, 1))).toBe(1);
  bench.nowMs = 9_000;
  expect(ask(bench, lease("b", 1_000))).toBe("CONFLICT");
  bench.commit(open1);
  expect(ask(bench, lease("b", 1_000))).toBe(2);
});

test("of two that take a free lock in one turn, one gets it", () => {
  const bench = open();
  const [one, two] = [next(), next()];
  const answers = bench.prepareAll([
    { transaction: one, operations: lease("a", 1_000) },
    { transaction: two, operations: lease("b", 1_000) },
  ]);
  expect(answers.map(voteOf)).toEqual(["yes", "CONFLICT"]);
});

const KEEP_MS = 1_000;
const act = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constantFrom("take", "renew", "give back"), who: fc.nat(2), doubt: fc.boolean() }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("wait"), ms: fc.nat(1_200) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("decide") }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("restart") }) },
);

interface Sure {
  readonly name: string;
  readonly token: number;
  readonly untilMs: number;
}

/** Holders that count their time from before they asked, as the library does. */
class Holders {
  readonly bench = open();
  /** By holder: its token, and until when it can be sure of the lock. */
  private readonly sure = new Map<string, Sure>();
  private readonly doubtful = new Map<string, { readonly redo: Uint8Array; readonly told: () => void }>();
  private highest = 0;

  ask(kind: "take" | "renew" | "give back", who: string, isInDoubt: boolean): void {
    const { bench, sure } = this;
    const known = sure.get(who);
    if ((kind === "take") !== (known === undefined)) return;
    if (kind === "give back") sure.delete(who);
    const sentMs = bench.nowMs;
    const transaction = next();
    const name = known?.name ?? `${who} ${transaction}`;
    const answer = bench.prepare(transaction, lease(name, kind === "give back" ? 0 : KEEP_MS, known?.token));
    if (voteOf(answer) !== "yes") {
      if (voteOf(answer) === "LOCK_LOST") sure.delete(who);
      return;
    }
    const told = (): void => {
      if (kind === "give back") return;
      this.told(who, { name, token: Number(tokenIn(answer)), untilMs: sentMs + KEEP_MS }, kind === "take");
    };
    this.doubtful.set(transaction, { redo: redoOf(answer), told });
    if (!isInDoubt) this.decide();
  }

  private told(who: string, given: Sure, isNew: boolean): void {
    const { token, untilMs } = given;
    const { nowMs } = this.bench;
    if (isNew) expect(token).toBeGreaterThan(this.highest);
    this.highest = Math.max(this.highest, token);
    if (untilMs <= nowMs) return;
    const others = [...this.sure].filter(([holder, other]) => holder !== who && other.untilMs > nowMs);
    expect(others).toEqual([]);
    this.sure.set(who, given);
  }

  decide(): void {
    const { doubtful } = this;
    if (doubtful.size > 0) this.bench.commit(...doubtful.keys());
    for (const { told } of doubtful.values()) told();
    doubtful.clear();
  }

  wait(ms: number): void {
    this.bench.nowMs += ms;
    for (const [holder, { untilMs }] of this.sure) if (untilMs <= this.bench.nowMs) this.sure.delete(holder);
  }

  restart(): void {
    this.bench.restart(Object.fromEntries([...this.doubtful].map(([transaction, { redo }]) => [transaction, redo])));
  }
}

test("nobody gets the lock while another one can be sure of it, and tokens rise, over restarts and branches in doubt", async () => {
  await fc.assert(
    fc.property(fc.array(act, { maxLength: 200, size: "max" }), (acts) => {
      const holders = new Holders();
      for (const each of acts)
        if (each.kind === "wait") holders.wait(each.ms);
        else if (each.kind === "decide") holders.decide();
        else if (each.kind === "restart") holders.restart();
        else holders.ask(each.kind, `holder ${each.who}`, each.doubt);
      for (const bench of benches.splice(0)) bench.close();
    }),
    { numRuns: byTier({ quick: 6, ci: 6, soak: 80 }) },
  );
});
