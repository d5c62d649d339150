/** Neither branches nor the application's writers starve: each side claims the next turn. In virtual time. */

import { realpathSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  LONGEST_POSTPONEMENT_MS,
  LONGEST_RERUN_MS,
  CONTENDED_MS,
  RERUN_DUE_MS,
  REMEMBERED_LOSERS,
  WriteTurns,
} from "../../../../participant/resources/sqlite/write-turns/write-turns.ts";
import type { ResourceHost } from "../../../../runtime/engine/index.ts";
import { packWork } from "../../../../runtime/base/values/index.ts";
import { WriteClaim, WriteLock } from "../../../../runtime/databases/write-turns/index.ts";
import { Bench, id, sql, voteOf } from "./bench.ts";

function open() {
  vi.useFakeTimers().advanceTimersByTime(60_000);
  const bench = new Bench("CREATE TABLE t (n); CREATE TABLE sale (id INTEGER PRIMARY KEY)");
  onTestFinished(() => {
    bench.close();
    vi.restoreAllMocks();
    vi.useRealTimers();
  });
  const ready: string[] = [];
  bench.resource.attach({ ready: (transaction) => void ready.push(transaction) } as ResourceHost);
  const application = new WriteClaim(realpathSync(bench.file), "application");
  const scan = (number: number, began = number) => {
    const request = { act: "work", item: 1, work: packWork(sql("SELECT * FROM t")) } as const;
    return voteOf(bench.resource.execute([{ transaction: id(number), began, mayWait: true, request }])[0]!);
  };
  const vote = (...numbers: number[]) =>
    bench
      .vote(
        numbers.map((began) => ({
          transaction: id(began),
          began,
          mayWait: true,
          request: { act: "prepare", work: packWork(sql(`INSERT INTO sale VALUES (${began})`)) },
        })),
      )
      .map(voteOf)
      .join();
  const lose = (number: number) => {
    scan(number);
    bench.outside("INSERT INTO t VALUES (1)");
    expect([scan(number), scan(number)]).toEqual(["CONFLICT", "CONFLICT"]);
  };
  const keepClaiming = (durationMs: number) => {
    for (let ms = 0; ms < durationMs; ms += 50) {
      application.extend(100);
      vi.advanceTimersByTime(50);
    }
  };
  return {
    bench,
    ready,
    application,
    participant: new WriteClaim(realpathSync(bench.file), "participant"),
    scan,
    vote,
    lose,
    keepClaiming,
  };
}

test("only a rerun claims the turn, until it ends", () => {
  const { bench, participant, scan, lose } = open();
  lose(1);
  scan(2);
  expect(participant.isActive).toBe(false);
  scan(3, 1);
  expect(participant.isActive).toBe(true);
  bench.abort(id(3));
  expect(participant.isActive).toBe(false);
});

test("a rerun that takes too long stops claiming", () => {
  const { participant, scan, lose } = open();
  lose(1);
  scan(2, 1);
  vi.advanceTimersByTime(LONGEST_RERUN_MS - 10);
  expect(participant.isActive).toBe(true);
  vi.advanceTimersByTime(20);
  expect([scan(2, 1), participant.isActive]).toEqual(["ok", false]);
});

test("after a loser that has not run again, new transactions claim the turn for a while", () => {
  const { bench, participant, scan, lose } = open();
  const claims = (number: number, afterMs: number, began = number) => {
    vi.advanceTimersByTime(afterMs);
    scan(number, began);
    const { isActive } = participant;
    bench.abort(id(number));
    return isActive;
  };
  lose(1);
  expect([claims(2, 0, 1), claims(3, RERUN_DUE_MS)]).toEqual([true, false]);
  lose(4);
  expect([claims(5, RERUN_DUE_MS), claims(6, CONTENDED_MS)]).toEqual([true, false]);
});

test("a claim lapses unless it is renewed, and when the clock is set back", () => {
  const { application } = open();
  for (const stepMs of [101, -60_000]) {
    application.extend(100);
    expect(application.isActive).toBe(true);
    vi.setSystemTime(Date.now() + stepMs);
    expect(application.isActive).toBe(false);
  }
});

test("a waiting writer postpones younger votes and reruns, and they pass once its claim has lapsed", () => {
  const { ready, application, scan, vote, lose } = open();
  lose(1);
  vote(5);
  application.extend(100);
  expect([vote(6, 4), scan(7), scan(8, 1)]).toEqual(["later,yes", "ok", "later"]);
  vi.advanceTimersByTime(90);
  expect(ready).toEqual([]);
  vi.advanceTimersByTime(20);
  application.extend(100);
  expect([ready, vote(6), scan(8, 1)]).toEqual([[id(6), id(8)], "yes", "ok"]);
  expect(vote(9), "the rerun may need its locks").toBe("yes");
});

test("nothing is postponed for a writer that waits for a branch in doubt", () => {
  const { bench, ready, vote, keepClaiming } = open();
  vote(1);
  keepClaiming(50);
  expect(vote(2)).toBe("later");
  keepClaiming(LONGEST_POSTPONEMENT_MS + 50);
  expect([ready, vote(2, 3)]).toEqual([[id(2)], "yes,yes"]);
  bench.abort(id(1));
  expect(vote(4)).toBe("later");
});

/** Without a resource. Each sleep of `begin` advances the clock, and then calls `onSleep`. */
function alone() {
  const { bench, ...claims } = open();
  const turns = new WriteTurns(bench.file, () => id(99));
  const own = new Database(bench.file, { timeout: 1_000 });
  const other = new Database(bench.file);
  onTestFinished(() => [own, other, turns].forEach((each) => void each.close()));
  const begin = (onSleep: (ms: number) => unknown) => {
    vi.spyOn(Atomics, "wait").mockImplementation((_array, _index, _value, ms = 0) => {
      vi.advanceTimersByTime(ms);
      onSleep(ms);
      return "timed-out";
    });
    turns.begin(new WriteLock(own));
  };
  const admits = (number: number, began = number, act = "work") =>
    turns.admit([{ transaction: id(number), began, mayWait: true, request: { act } as never }]).length === 1;
  return { ...claims, turns, own, other, begin, admits };
}

test.for([false, true])(
  "the participant claims the turn while it waits for the lock; beside a rerun: %s",
  (hasRerun) => {
    const { turns, own, other, begin, admits, participant } = alone();
    if (hasRerun) turns.noteLoser(1);
    admits(1);
    other.exec("BEGIN IMMEDIATE");
    const claims: boolean[] = [];
    begin(() => claims.push(participant.isActive) === 2 && other.exec("COMMIT"));
    expect([claims, own.inTransaction, participant.isActive]).toEqual([[true, true], true, hasRerun]);
    expect(() => begin(() => expect.unreachable())).toThrow("within a transaction");
  },
);

test("the wait for the lock ends with the busy timeout, and its pauses grow slowly", () => {
  const { other, begin, participant } = alone();
  other.exec("BEGIN IMMEDIATE");
  const pauses: number[] = [];
  expect(() => begin((ms) => pauses.push(ms))).toThrow("database is locked");
  expect(pauses.reduce((sum, ms) => sum + ms)).toBeCloseTo(1_000, -2);
  expect([pauses[2]! < 1, pauses.at(-1), participant.isActive]).toEqual([true, 20, false]);
});

test("the claim lasts until the last rerun ends, or until the participant stops", () => {
  const { turns, admits, participant } = alone();
  const timers = vi.getTimerCount();
  turns.noteLoser(1);
  admits(1);
  admits(2, 1);
  turns.noteSpent(id(1));
  expect(participant.isActive).toBe(true);
  turns.noteEnd(id(2));
  vi.advanceTimersByTime(10);
  expect([participant.isActive, vi.getTimerCount()]).toEqual([false, timers]);
  turns.noteEnd(id(1));
  expect([admits(1), participant.isActive]).toEqual([true, true]);
  turns.close();
  expect([participant.isActive, vi.getTimerCount()]).toEqual([false, timers]);
});

test("only the latest losers with a start time are remembered, and no submit is taken for a late rerun", () => {
  const { turns, admits } = alone();
  for (let began = 1; began <= REMEMBERED_LOSERS + 1; began += 1) turns.noteLoser(began);
  turns.noteLoser(0);
  const claims = (number: number, act?: string) => admits(number, number, act) && turns.isRerun(id(number));
  expect([claims(0), claims(1), claims(2)]).toEqual([false, false, true]);
  vi.advanceTimersByTime(RERUN_DUE_MS);
  expect([claims(5_000, "prepare"), claims(5_001)]).toEqual([false, true]);
});

test("a postponement needs an engine, counts from its first vote, and is not repeated for the same branch in doubt", () => {
  const { turns, admits, keepClaiming, application } = alone();
  const votes = (number: number, began = number) => admits(number, began, "prepare");
  const ready: string[] = [];
  application.extend(100);
  expect(votes(1)).toBe(true);
  turns.host = { ready: (transaction) => void ready.push(transaction) };
  expect([admits(9), votes(2, 1), votes(3)]).toEqual([true, true, false]);
  keepClaiming(LONGEST_POSTPONEMENT_MS - 50);
  expect([votes(4), ready]).toEqual([false, []]);
  keepClaiming(50);
  turns.noteEnd(id(1));
  expect([ready, votes(5)]).toEqual([[id(3), id(4)], true]);
});

test("a shorter claim does not cut a longer one short", () => {
  const { application } = open();
  application.extend(500);
  application.extend(10);
  vi.advanceTimersByTime(100);
  expect(application.isActive).toBe(true);
});
