/** Neither branches nor the application's writers starve: each side claims the next turn. In virtual time. */

import { realpathSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  LONGEST_POSTPONEMENT_MS,
  LONGEST_RERUN_MS,
  CONTENDED_MS,
  RERUN_DUE_MS,
} from "../../../../participant/resources/sqlite/branches/write-turns.ts";
import type { ResourceHost } from "../../../../runtime/engine/index.ts";
import { packWork } from "../../../../runtime/values/index.ts";
import { WriteClaim } from "../../../../runtime/write-turns/index.ts";
import { Bench, id, sql, voteOf } from "./bench.ts";

function open() {
  vi.useFakeTimers();
  const bench = new Bench("CREATE TABLE t (n); CREATE TABLE sale (id INTEGER PRIMARY KEY)");
  onTestFinished(() => {
    bench.close();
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
