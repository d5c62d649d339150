import { expect, test } from "vitest";
import { RecentTransactions } from "../../../coordinator/transactions/recent.ts";

const idOf = (number: number): string => `c.0001.${number.toString(36).padStart(8, "0")}`;

test("the oldest finished transactions give way, and an open one stays until it has ended", () => {
  const open = new Set([idOf(1)]);
  const recent = new RecentTransactions({ capacity: 3, calendarMs: () => 7, hasToStay: (id) => open.has(id) });
  const known = (last: number): number[] =>
    Array.from({ length: last + 1 }, (_, at) => at).filter((at) => recent.get(idOf(at)));
  for (let at = 0; at <= 10; at += 1) recent.begun(idOf(at), "shop", `key-${at}`);
  expect(known(10)).toEqual([1, 9, 10]);
  expect(recent.get(idOf(1))).toMatchObject({ startedMs: 7, caller: "shop", key: "key-1" });
  expect([recent.foundBy("key-1"), recent.foundBy("key-2")]).toEqual([[idOf(1)], []]);
  open.clear();
  for (let at = 11; at <= 13; at += 1) recent.begun(idOf(at), "", "");
  expect(known(13)).toEqual([11, 12, 13]);
});

test("more open transactions than its capacity are all remembered", () => {
  const recent = new RecentTransactions({ capacity: 1, calendarMs: () => 0, hasToStay: () => true });
  for (let at = 0; at < 5; at += 1) recent.begun(idOf(at), "", "same");
  expect(recent.foundBy("same")).toHaveLength(5);
});

test("a participant's first vote counts, and a record that is used again has none", () => {
  const recent = new RecentTransactions({ capacity: 1, calendarMs: () => 0, hasToStay: () => false });
  recent.begun(idOf(1), "", "");
  recent.voted(idOf(1), "a", "yes", 1);
  recent.voted(idOf(1), "a", "no", 2);
  recent.voted(idOf(1), "b", "no", 3);
  const votes = recent.votesOf(idOf(1));
  recent.begun(idOf(2), "", "");
  expect(recent.votesOf(idOf(2))).toEqual([]);
  recent.voted(idOf(2), "b", "read-only", 4);
  expect(recent.votesOf(idOf(2))).toEqual([{ participant: "b", vote: "read-only", atMs: 4 }]);
  expect(votes).toEqual([
    { participant: "a", vote: "yes", atMs: 1 },
    { participant: "b", vote: "no", atMs: 3 },
  ]);
});
