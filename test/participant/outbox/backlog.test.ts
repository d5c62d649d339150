/** How long an outbox's oldest row is known to have waited. */

import { expect, test } from "vitest";
import { Backlog } from "../../../participant/outbox/backlog.ts";

test("a row has waited since the first look that saw its id or a higher one", () => {
  const backlog = new Backlog(0);
  backlog.noteRow(5n, 10);
  backlog.noteRow(9n, 20);
  const lagWith = (lowest: bigint | null, nowMs: number): number => {
    backlog.noteLowest(lowest, nowMs);
    return backlog.lagMs(nowMs);
  };
  expect([lagWith(1n, 100), lagWith(5n, 100), lagWith(6n, 100)]).toEqual([90, 90, 80]);
  expect([lagWith(10n, 100), lagWith(10n, 130), lagWith(null, 140), lagWith(3n, 150)]).toEqual([0, 30, 0, 0]);
});

test("an empty table ends all sightings", () => {
  const backlog = new Backlog(0);
  for (const id of [1, 2, 9]) backlog.noteRow(BigInt(id), id);
  backlog.noteLowest(null, 100);
  expect(backlog.lagMs(100)).toBe(0);
});

test("while the table can't be read, a row may have waited since the last look", () => {
  const backlog = new Backlog(10);
  expect(backlog.lagMs(30)).toBe(20);
  backlog.noteLowest(null, 40);
  expect(backlog.lagMs(45)).toBe(5);
});

test("the survey of an empty table is no sighting of a row", () => {
  const backlog = new Backlog(100);
  backlog.noteRow(0n, 10);
  expect(backlog.lagMs(100)).toBe(0);
});

test("beyond a thousand sightings, later rows count as old as the last sighting", () => {
  const backlog = new Backlog(0);
  for (let id = 1; id <= 1_500; id += 1) backlog.noteRow(BigInt(id), id);
  backlog.noteLowest(1_500n, 2_000);
  expect(backlog.lagMs(2_000)).toBe(1_000);
});
